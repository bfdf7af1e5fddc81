/**
 * The shipped failure detector must leave a leader alone that is only busy. This file runs while no
 * other test does, so the load is the one that it creates.
 */
import { test } from 'tap';
import { runFullLoad } from '../../../bench/peers/needless-elections.js';
import { startCluster } from '../../../bench/systems/deployments.js';
import { Sandbox } from '../../../bench/systems/sandbox.js';

const SECONDS = 10;
const BUSY_LOOPS = 12;
/**
 * A sudden load can cause an election before the followers have seen any delay. Each phase starts
 * suddenly, and a split vote takes two terms. A detector that does not learn elects again and
 * again.
 */
const ELECTIONS_ALLOWED = 3;

test(`cluster: full load and ${BUSY_LOOPS} busy loops cause at most ${ELECTIONS_ALLOWED} elections`, async (t) => {
  const { signal } = new AbortController();
  await Sandbox.run(signal, async (sandbox) => {
    const cluster = await startCluster(sandbox, { replicas: 3 });
    const loaded = await runFullLoad(cluster, SECONDS, signal);
    for (let loop = 0; loop < BUSY_LOOPS; loop++)
      sandbox.spawn([process.execPath, '-e', 'for(;;);']);
    const starved = await runFullLoad(cluster, SECONDS, signal);
    const outcomes = JSON.stringify({ loaded, starved });
    t.comment(`note: ${outcomes}`);
    t.ok(loaded.writes > 0 && starved.writes > 0, outcomes);
    t.ok(loaded.elections + starved.elections <= ELECTIONS_ALLOWED, outcomes);
  });
});
