/**
 * A checkout. An order holds items of the stock for 15 minutes, and its customer pays meanwhile.
 * The search plays the customers and the payment provider, so the machines are those that ship.
 * All actors persist, so each message between them arrives exactly once, without any retry.
 *
 *     conclave sim examples/checkout.ts
 *     conclave playground examples/checkout.ts
 *
 * To break it, let `onError` return to `holding`, or add `lossy: true`.
 */
import { defineSystem, keyOf, peer, sender, senderOf } from 'conclave/system';
import { assign, fromPromise, sendTo, setup } from 'xstate';

const ITEMS = 2;
const sum = (numbers: number[]): number => numbers.reduce((a, b) => a + b, 0);

type StockEvent = { type: 'hold'; count: number } | { type: 'release'; count: number };

const stock = setup({
  types: { context: {} as { left: number }, events: {} as StockEvent },
}).createMachine({
  id: 'stock',
  context: { left: ITEMS },
  on: {
    hold: [
      {
        guard: ({ context, event }) => event.count <= context.left,
        actions: [
          assign({ left: ({ context, event }) => context.left - event.count }),
          sendTo(sender, { type: 'held' }),
        ],
      },
      { actions: sendTo(sender, { type: 'notHeld' }) },
    ],
    release: { actions: assign({ left: ({ context, event }) => context.left + event.count }) },
  },
});

const order = setup({
  types: {
    context: {} as { count: number; caller: string },
    events: {} as { type: 'order'; count: number } | { type: 'pay' | 'held' | 'notHeld' },
  },
  // Call your payment provider here, and pass it `idempotencyKeyOf(self)`. The provider charges
  // once for each key, and repeats its first result.
  actors: { charge: fromPromise<'paid' | 'declined', { count: number }>(async () => 'paid') },
  actions: {
    noteCaller: assign({ caller: ({ event }) => senderOf(event) }),
    reply: sendTo(
      ({ context }) => peer(context.caller),
      (_, type: string) => ({ type }),
    ),
  },
}).createMachine({
  id: 'order',
  context: { count: 0, caller: '' },
  initial: 'new',
  states: {
    new: {
      on: {
        order: {
          guard: ({ event }) => event.count > 0,
          target: 'reserving',
          actions: ['noteCaller', assign({ count: ({ event }) => event.count })],
        },
      },
    },
    reserving: {
      entry: sendTo(peer('stock'), ({ context }) => ({ type: 'hold', count: context.count })),
      on: {
        held: { target: 'holding', actions: { type: 'reply', params: 'held' } },
        notHeld: { target: 'soldOut', actions: { type: 'reply', params: 'soldOut' } },
      },
    },
    holding: {
      after: { 900000: 'released' },
      on: { pay: { target: 'charging', actions: 'noteCaller' } },
    },
    charging: {
      invoke: {
        src: 'charge',
        input: ({ context }) => ({ count: context.count }),
        // Each entry into this state is a new payment, so only a decline allows another `pay`.
        onDone: [
          { guard: ({ event }) => event.output === 'paid', target: 'paid' },
          { target: 'holding', actions: { type: 'reply', params: 'declined' } },
        ],
        // All attempts have failed, but the card may have been charged. A person must check that.
        onError: { target: 'unconfirmed', actions: { type: 'reply', params: 'unconfirmed' } },
      },
    },
    unconfirmed: { type: 'final' },
    released: {
      type: 'final',
      entry: sendTo(peer('stock'), ({ context }) => ({ type: 'release', count: context.count })),
    },
    paid: { type: 'final', entry: { type: 'reply', params: 'paid' } },
    soldOut: { type: 'final' },
  },
});

export default defineSystem({
  actors: { stock: { machine: stock, persist: true } },
  families: { order: { machine: order, persist: true, retries: { charge: { maxAttempts: 2 } } } },
  requests: {
    order: {
      keys: ['A', 'B'],
      events: [
        { send: { type: 'order', count: 1 }, as: 'ask' },
        { send: { type: 'order', count: 2 }, as: 'ask' },
        { send: 'pay', as: 'ask', times: 2 },
      ],
    },
  },
  // The payment provider's records: the result for each key, and the items charged to each order.
  memory: () => ({
    results: new Map<string, 'paid' | 'declined'>(),
    charged: { A: 0, B: 0 } as Record<string, number>,
    declined: new Set<string>(),
  }),
  stubs: {
    charge: ({ input, idempotencyKey, actor, memory: { results, charged, declined }, choose }) => {
      if (!results.has(idempotencyKey)) {
        const result = choose(['paid', 'declined']);
        results.set(idempotencyKey, result);
        if (result === 'paid') charged[keyOf(actor)] = (charged[keyOf(actor)] ?? 0) + input.count;
        else declined.add(keyOf(actor));
      }
      if (choose(['answers', 'times out']) === 'times out') throw new Error('timeout');
      return results.get(idempotencyKey);
    },
  },
  invariant: (_, { families, memory: { charged } }) => {
    for (const [key, { context }] of families.order) {
      if ((charged[key] ?? 0) > context.count) return `order ${key} was charged twice`;
    }
    return sum(Object.values(charged)) <= ITEMS || 'oversold';
  },
  eventually: ({ stock }, { families }) => {
    const sold = [...families.order.values()].filter(
      (it) => it.matches('paid') || it.matches('unconfirmed'),
    );
    return (
      ITEMS - stock.context.left === sum(sold.map((it) => it.context.count)) || 'a hold is unpaid'
    );
  },
  sometimes: {
    'both orders are paid': (_, { memory }) => Object.values(memory.charged).every((it) => it > 0),
    'paid after a decline': (_, { families, memory }) =>
      memory.declined.has('A') && families.order.get('A')?.matches('paid'),
  },
});
