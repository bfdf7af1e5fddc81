/** A backup that is taken right after a deploy must open with any later version. */
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { checkDeploy } from '../../../../src/services/system/index.js';
import { freePorts } from '../../../store/bootstrap/fleet.js';
import { clusterOf } from './processes.js';

file.setTimeout(0);

/** On the drivers' threads, `migrate` is slow, so the backup begins during the pass. */
const bank = (version: number) => `import { isMainThread } from 'node:worker_threads';
const machine = createMachine({ version: '${version}', context: { n: 0 } });
const migrate = ({ value, context }) => {
  if (!isMainThread) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  return { value, context };
};
export default defineSystem({ families: { account: { machine, persist: true, migrate } } });`;

test('a backup waits for the conversion pass of a deploy', async (t) => {
  const cluster = await clusterOf(t, { v1: bank(1), v2: bank(2), v3: bank(3) });
  const [peerPort] = await freePorts(1);
  const alone = { peerPort, join: [`127.0.0.1:${peerPort}`] };
  const first = cluster.start('a', 'v1', alone);
  await first.run(async ({ system, FOREVER }) => {
    const accounts = Array.from({ length: 100 }, (_, key) => system.families.account.get(`${key}`));
    await Promise.all(accounts.map((it) => it.send({ type: 'open' }, FOREVER)));
  });
  await first.close();
  const second = cluster.start('a', 'v2', alone);
  await second.run(({ system, FOREVER }) => system.backup('backup', FOREVER));
  const { folder } = cluster;
  const report = await checkDeploy({
    module: join(folder, 'v3.mjs'),
    backup: join(folder, 'backup'),
  });
  t.has(report, { total: 100, broken: 0 });
});
