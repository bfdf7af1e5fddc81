import { test } from 'tap';
import { ReplicaThreads } from '../../../src/store/topology/replica-threads.js';

const module = new URL('../../../src/services/kv/kv-replica.js', import.meta.url);

test('replica threads: only a thread with sockets has a large young generation', async (t) => {
  for (const [options, replicaMb, socketsMb] of [
    [{ threads: 1, member: {} }, 48, 48],
    [{ threads: 2, member: {} }, 12, undefined],
    [{ threads: 1 }, 12, undefined],
  ] as const) {
    const threads = new ReplicaThreads({ name: 'kv', module }, options);
    t.equal(threads.place('g1n1', 1).sharedThread?.limits?.maxYoungGenerationSizeMb, replicaMb);
    t.equal(threads.forSockets?.limits?.maxYoungGenerationSizeMb, socketsMb);
  }
});
