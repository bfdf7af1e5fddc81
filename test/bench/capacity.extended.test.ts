import { t as file, test } from 'tap';
import { Sandbox } from '../../bench/systems/sandbox.js';
import { ShardedCluster } from '../../bench/systems/sharded-cluster.js';

file.setTimeout(0);

test('bench capacity: five servers spread their leaders and take the writes', async (t) => {
  await Sandbox.run(new AbortController().signal, async (sandbox) => {
    const cluster = await ShardedCluster.start(sandbox, { servers: 5, groups: 5 });
    await cluster.connect();
    const { writes, cpuMs } = await cluster.write(16, 500);
    t.equal(writes, 2500);
    t.equal(cpuMs.filter((ms) => ms > 0).length, 5);
  });
});
