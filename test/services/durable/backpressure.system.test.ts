/** The limits on undelivered messages and notices. They take tens of megabytes to reach. */

import { type AnyEventObject, assign, createMachine, sendTo } from 'xstate';
import { shardOf } from '../../../actors/durable/protocol.js';
import { instanceRef } from '../../../src/entry/durable.js';
import { repeatTest, test } from '../../repeats.js';
import { TestCluster } from './test-cluster.js';

const LEASE_MS = 5_000;
const PAYLOAD = 'x'.repeat(200_000);
const SENDS_MAX = 1_000;

/** Forwards numbered messages, and records the numbers that it receives. */
function relay(isBroken: boolean) {
  return createMachine({
    types: { events: {} as AnyEventObject },
    context: { received: [] as number[] },
    on: {
      forward: {
        actions: sendTo(
          ({ event }) => instanceRef('m', event['to']),
          ({ event }) => ({ type: 'message', number: event['number'], payload: PAYLOAD }),
        ),
      },
      message: {
        actions: assign(({ context, event, self }) => {
          if (isBroken && self.id === 'recipient') throw new Error('a bug');
          return { received: [...context.received, event['number']] };
        }),
      },
    },
  });
}

test('a recipient that keeps failing causes backpressure, and a fix loses no message', async (t) => {
  const cluster = new TestCluster();
  const broken = cluster.start(relay(true));
  const [sender] = [await broken.create('sender'), await broken.create('recipient')];
  const accepted: number[] = [];
  let refusal: unknown;
  while (refusal === undefined && accepted.length < SENDS_MAX) {
    const number = accepted.length;
    await sender.send({ type: 'forward', to: 'recipient', number }).then(
      () => accepted.push(number),
      (error) => {
        refusal = error;
      },
    );
  }
  t.match(refusal, { code: 'LIMIT', message: /undelivered/ });
  t.match(cluster.errors[0], { code: 'STEP_FAILED', message: /m\/recipient/ });
  await t.resolves(broken.create('other'), 'calls that send no message still work');
  await sender.send({ type: 'forward', to: 'other', number: 7 });
  await cluster.advance();
  t.same((await broken.get('other').getSnapshot()).context.received, [7], 'so do other messages');

  await broken.close();
  const fixed = cluster.start(relay(false));
  await cluster.advance(10 * LEASE_MS);
  t.same((await fixed.get('recipient').getSnapshot()).context.received, accepted);
  await t.resolves(fixed.get('sender').send({ type: 'forward', to: 'other', number: 0 }));
});

for (const isFull of [false, true]) {
  const claim = isFull ? 'stops its senders in a full store' : 'does not delay its senders';
  repeatTest(`a full inbox ${claim}, and loses nothing`, async (t) => {
    const cluster = new TestCluster(5);
    cluster.isFull = isFull;
    t.not(shardOf('s/sender', 5), shardOf('m/recipient', 5));
    let sent = 0;
    const message = { type: 'message', payload: PAYLOAD };
    const actions = [() => sent++, sendTo(instanceRef('m', 'recipient'), message)];
    const next = { guard: () => sent < 150, target: 'a', reenter: true, actions };
    const s = createMachine({ initial: 'a', states: { a: { after: { 10: next } } } } as never);
    const broken = cluster.start(s, { machines: { s, m: relay(true) }, maxAttempts: 1 });
    await broken.create('recipient');
    const sender = await broken.create('sender', undefined, 's');
    await cluster.advance(4 * LEASE_MS);
    t.ok(isFull ? sent < 100 : sent === 150, `${sent} messages`);
    t.equal(await sender.suspension(), undefined);
    await broken.close();
    const recipient = cluster.start(s, { machines: { s, m: relay(false) } }).get('recipient');
    await recipient.retry();
    await cluster.advance(3 * LEASE_MS);
    t.equal((await recipient.getSnapshot()).context.received.length, 150);
  });
}

test('a subscriber whose process misses too many changes gets the latest snapshot', async (t) => {
  const counter = createMachine({
    context: { count: 0, payload: PAYLOAD },
    on: { add: { actions: assign({ count: ({ context }) => context.count + 1 }) } },
  });
  const cluster = new TestCluster();
  const writer = await cluster.start(counter).create('1');
  const counts: number[] = [];
  const watched = cluster.start(counter).get('1');
  watched.subscribe(({ context }) => counts.push(context.count));
  await cluster.advance();
  cluster.dropsHints = true;
  const changes = 30;
  for (let at = 0; at < changes; at++) await writer.send({ type: 'add' });
  await cluster.advance(LEASE_MS);
  t.ok(counts.length < changes, 'the shard did not keep every change');
  t.equal(counts.at(-1), changes);
  t.same(
    counts,
    [...new Set(counts)].sort((a, b) => a - b),
  );
});
