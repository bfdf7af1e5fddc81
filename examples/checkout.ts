/**
 * A checkout. An order holds items of the stock for 15 minutes, and its customer pays meanwhile.
 * The search plays the customers and the payment provider, so the machines are those that ship.
 * All actors persist, so each message between them arrives exactly once, without any retry.
 *
 *     conclave sim examples/checkout.ts
 *     conclave playground examples/checkout.ts
 *
 * To break it, make the idempotency key `crypto.randomUUID()`, or add `lossy: true`.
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

type Payment = { idempotencyKey: string; count: number };

const order = setup({
  types: {
    context: {} as { count: number; caller: string },
    events: {} as { type: 'order'; count: number } | { type: 'pay' | 'held' | 'notHeld' },
  },
  // Call your payment provider here. It charges once for each key, and repeats its first result.
  actors: { charge: fromPromise<'paid' | 'declined', Payment>(async () => 'paid') },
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
        input: ({ context, self }) => ({ idempotencyKey: keyOf(self), count: context.count }),
        onDone: [
          { guard: ({ event }) => event.output === 'paid', target: 'paid' },
          { target: 'released', actions: { type: 'reply', params: 'declined' } },
        ],
        // The card may have been charged, so the order keeps its hold and asks again.
        onError: 'retrying',
      },
    },
    retrying: { after: { 1000: 'charging' } },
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
  families: { order: { machine: order, persist: true } },
  requests: {
    order: {
      keys: ['A', 'B'],
      events: [{ type: 'order', count: 1 }, { type: 'order', count: 2 }, 'pay'],
    },
  },
  // The payment provider's records: the result for each key, and the items charged to each order.
  memory: () => ({ results: {} as Record<string, string>, charged: {} as Record<string, number> }),
  stubs: {
    charge: ({ input: { idempotencyKey, count }, actor, memory: { results, charged }, choose }) => {
      if (results[idempotencyKey]) return results[idempotencyKey];
      const outcome = choose(['paid', 'declined', 'charged but timed out']);
      results[idempotencyKey] = outcome === 'declined' ? 'declined' : 'paid';
      if (outcome !== 'declined') charged[keyOf(actor)] = (charged[keyOf(actor)] ?? 0) + count;
      if (outcome === 'charged but timed out') throw new Error('timeout');
      return outcome;
    },
  },
  invariant: (_, { families, memory: { charged } }) => {
    for (const [key, { context }] of families.order) {
      if ((charged[key] ?? 0) > context.count) return `order ${key} was charged twice`;
    }
    return sum(Object.values(charged)) <= ITEMS || 'oversold';
  },
  eventually: ({ stock }, { memory: { charged } }) =>
    ITEMS - stock.context.left <= sum(Object.values(charged)) || 'a hold is unpaid',
  sometimes: {
    'both orders are paid': (_, { memory }) => Object.keys(memory.charged).length === 2,
  },
});
