/** An expired lock applies no event twice. */
import { test } from 'tap';
import { assign, createMachine, sendTo } from 'xstate';
import { instanceRef } from '../../src/entry/durable.js';
import { TestCluster } from './test-cluster.js';

test('an event that a lost lock has stored is applied once', async (t) => {
  const cluster = new TestCluster();
  let runs = 0;
  const disconnect = (): void => {
    if (++runs === 1) first.disconnect();
  };
  const large = { type: 'large', text: 'x'.repeat(600_000) };
  const machine = createMachine({
    context: { n: 0 },
    on: {
      fill: { actions: [disconnect, sendTo(instanceRef('m', '2'), large)] },
      add: { actions: assign({ n: ({ context }) => context.n + 1 }) },
    },
  });
  const first = cluster.start(machine, { repeatActions: true });
  const ref = await first.create('1');
  const sent = Promise.allSettled(['fill', 'fill', 'add'].map((type) => ref.send({ type })));
  cluster.start(machine, { repeatActions: true });
  await cluster.advance(10_000);
  first.reconnect();
  await sent;
  t.equal((await ref.getSnapshot()).context.n, 1);
});
