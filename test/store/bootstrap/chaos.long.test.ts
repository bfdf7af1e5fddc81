/**
 * Four real servers under random partitions, kills, pauses and concurrent admin commands. No
 * acknowledged write may be lost, no lock may have two holders, and after each round of faults
 * every server must serve every shard again. The test stops at the first violation.
 *
 * Environment variables:
 * - `CHAOS_SECONDS`: how long new rounds of faults start. Default 1200.
 * - `SEED`: selects the faults and commands. Real timing still differs between runs.
 * - `CHAOS_BUILD`: the root folder of another built checkout to test instead of this one.
 */
import { resolve } from 'node:path';
import { t as file, test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { enterOwnNetwork } from '../../own-network.js';
import { NO_OPENSSL } from '../../runtime/gateway/certificates.js';
import { Cluster } from './chaos/cluster.js';
import { Faults } from './chaos/faults.js';
import { Locks } from './chaos/locks.js';
import { Operator } from './chaos/operator.js';
import { Run } from './chaos/run.js';
import { Writes } from './chaos/writes.js';
import { Machines, NAMES_WITH_SPARE } from './machines.js';

const skip = enterOwnNetwork() || NO_OPENSSL;
file.setTimeout(0);

const SECONDS = Number(process.env['CHAOS_SECONDS'] ?? 1200);
const SEED = Number(process.env['SEED'] ?? Date.now());
const BUILD = process.env['CHAOS_BUILD'];
const ROUND_MS = 40_000;

test('servers: faults and admin commands lose no write and share no lock', { skip }, async (t) => {
  if (!(SECONDS > 0)) throw new Error('CHAOS_SECONDS must be a positive number');
  const run = new Run((line) => t.comment(line));
  run.log(`SEED=${SEED} CHAOS_SECONDS=${SECONDS}`);
  const main = BUILD === undefined ? undefined : resolve(BUILD, 'dist/src/cli/main.js');
  const machines = new Machines(t, { names: NAMES_WITH_SPARE, words: ['--groups', '2'], main });
  const cluster = new Cluster(run, machines);
  const writes = new Writes(run, stream(SEED, 'writes'));
  const locks = new Locks(run, stream(SEED, 'locks'));
  const operators = ['first', 'second'].map((it) => new Operator(run, stream(SEED, it)));
  const faults = new Faults(run, cluster, stream(SEED, 'faults'));

  const violation = await run.execute(async () => {
    await cluster.bootstrap();
    await writes.start();
    locks.start();
    const endMs = performance.now() + 1000 * SECONDS;
    while (performance.now() < endMs) {
      const roundEndMs = Math.min(endMs, performance.now() + ROUND_MS);
      const injecting = faults.injectUntil(roundEndMs);
      await Promise.all([injecting, ...operators.map((it) => it.workUntil(roundEndMs))]);
      await cluster.recover();
      await writes.verifyNew();
      await faults.maybeRemoveServer();
      run.log(`recovered: ${writes.count} writes and ${locks.count} lock grants so far`);
    }
    await cluster.recover();
    await writes.verifyAll();
  });

  if (violation !== undefined) t.comment(cluster.lastOutput());
  t.equal(violation, undefined, `SEED=${SEED}: ${violation ?? 'no violation'}`);
  t.ok(writes.count > 0, `${writes.count} acknowledged writes`);
  t.ok(locks.count > 0, `${locks.count} lock grants`);
  t.comment(`admin commands: ${JSON.stringify(run.adminOutcomes)}`);
});
