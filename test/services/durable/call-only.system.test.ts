/** The limit on the events that wait for a worker. */
import { test } from 'tap';
import { CALLER, machineOf } from './call-only-machine.js';
import { TestCluster } from './test-cluster.js';

test('call-only: too many waiting events refuse a call, and none is dropped', async (t) => {
  const [cluster, log] = [new TestCluster(), [] as string[]];
  const caller = cluster.start(machineOf('caller', log), {}, CALLER);
  const event = { type: 'say', n: 1, text: 'x'.repeat(600_000) };
  for (const id of 'abcde') {
    const ref = await caller.create(id);
    await ref.send(event);
    await ref.send(event);
  }
  cluster.store.move(0);
  await t.rejects(caller.get('a').send(event), { code: 'LIMIT', message: /worker/ });
  cluster.start(machineOf('worker', log));
  await cluster.advance();
  t.equal(log.filter((it) => it === 'worker gets 1').length, 10);
  await t.resolves(caller.get('a').send(event));
});
