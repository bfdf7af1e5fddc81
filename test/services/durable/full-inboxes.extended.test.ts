/** The limit on the inboxes of a shard. */
import { test } from 'tap';
import { createMachine, sendTo } from 'xstate';
import { withEnvelope } from '../../../actors/durable/messages.js';
import { COMMIT, DELIVER, PLAIN_COMMIT, READ } from '../../../actors/durable/protocol.js';
import { instanceRef } from '../../../src/entry/durable.js';
import { TestCluster } from './test-cluster.js';

const PAY = { type: 'pay' };
const STUCK = { host: '', key: 'absent/1' };
const order = createMachine({
  initial: 'unpaid',
  states: { unpaid: { after: { 3000: 'late' }, on: { pay: 'paid' } }, paid: {}, late: {} },
});
const payer = createMachine({ on: { pay: { actions: sendTo(instanceRef('m', '1'), PAY) } } });

/** Fills the inbox of an instance whose machine no worker has, and then pays an order. */
async function payAfterFilling(cluster: TestCluster, mebibytes: number) {
  const worker = cluster.start(order, { machines: { m: order, payer } });
  const [ref, sender] = [await worker.create('1'), await worker.create('1', 0, 'payer')];
  const body = withEnvelope('x'.repeat(2 ** 20), 1, true);
  const messages = Array.from({ length: mebibytes }, () => ({ shard: 0, key: STUCK.key, body }));
  cluster.store.ask(0, DELIVER, { from: 1, to: 0, first: 0, messages });
  await sender.send(PAY);
  await cluster.advance();
  return { ref, sender };
}

function deleteStuck({ store }: TestCluster): void {
  const expected = store.ask(0, READ, STUCK).version;
  store.ask(0, COMMIT, { ...PLAIN_COMMIT, ...STUCK, expected, record: '' });
}

test('creating messages without a worker delay no others, and can be deleted', async (t) => {
  const cluster = new TestCluster();
  const { ref } = await payAfterFilling(cluster, 64);
  t.equal((await ref.getSnapshot()).value, 'paid');
  deleteStuck(cluster);
  t.equal(cluster.store.ask(0, READ, STUCK).record, '');
});

test('in a full shard, timers overtake no message, and callers get backpressure', async (t) => {
  const cluster = new TestCluster();
  cluster.store.ask(0, COMMIT, { ...PLAIN_COMMIT, ...STUCK, expected: 0, record: 'a state' });
  const { ref, sender } = await payAfterFilling(cluster, 80);
  t.equal((await ref.getSnapshot()).value, 'unpaid');
  await cluster.advance(4_000);
  t.equal((await ref.getSnapshot()).value, 'paid');
  await t.rejects(sender.send(PAY), { code: 'LIMIT', message: /shard of m\/1/ });
  deleteStuck(cluster);
  await cluster.advance(1_000);
  await t.resolves(sender.send(PAY));
});
