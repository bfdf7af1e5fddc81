/**
 * A checkout. An order holds items of the stock for 15 minutes, and its customer pays meanwhile.
 * The search plays the customers and the payment provider, so the machines are those that ship.
 *
 *     conclave sim examples/checkout.ts
 *     conclave playground examples/checkout.ts
 *
 * To break it, make the idempotency key `crypto.randomUUID()`, or remove the timer of `releasing`.
 */
import { defineSystem, keyOf, peer, sender, senderOf } from 'conclave/system';
import { assign, fromPromise, sendTo, setup } from 'xstate';

const ITEMS = 2;
const sum = (numbers: number[]): number => numbers.reduce((a, b) => a + b, 0);

type StockEvent = { type: 'hold'; count: number } | { type: 'release' };
const orderOf = (event: StockEvent): string => keyOf(senderOf(event));

// A hold that was refused or released stays as 0, so that a late duplicate cannot renew it.
const stock = setup({
  types: { context: {} as { holds: Record<string, number> }, events: {} as StockEvent },
  actions: {
    update: assign(({ context: { holds }, event }) => {
      if (event.type === 'release') return { holds: { ...holds, [orderOf(event)]: 0 } };
      const isAvailable = sum(Object.values(holds)) + event.count <= ITEMS;
      return { holds: { [orderOf(event)]: isAvailable ? event.count : 0, ...holds } };
    }),
    answer: sendTo(sender, ({ context, event }) => ({
      type: context.holds[orderOf(event)] ? 'held' : 'notHeld',
    })),
  },
}).createMachine({
  id: 'stock',
  context: { holds: {} },
  on: { hold: { actions: ['update', 'answer'] }, release: { actions: ['update', 'answer'] } },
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
      after: { 1000: { target: 'reserving', reenter: true } },
      on: {
        held: { target: 'holding', actions: { type: 'reply', params: 'held' } },
        notHeld: { target: 'closed', actions: { type: 'reply', params: 'soldOut' } },
      },
    },
    holding: {
      after: { 900000: 'releasing' },
      on: { pay: { target: 'charging', actions: 'noteCaller' } },
    },
    charging: {
      invoke: {
        src: 'charge',
        input: ({ context, self }) => ({ idempotencyKey: keyOf(self), count: context.count }),
        onDone: [
          { guard: ({ event }) => event.output === 'paid', target: 'paid' },
          { target: 'releasing', actions: { type: 'reply', params: 'declined' } },
        ],
        // The card may have been charged, so the order keeps its hold and asks again.
        onError: 'retrying',
      },
    },
    retrying: { after: { 1000: 'charging' } },
    releasing: {
      entry: sendTo(peer('stock'), { type: 'release' }),
      after: { 1000: { target: 'releasing', reenter: true } },
      on: { notHeld: 'closed' },
    },
    paid: { type: 'final', entry: { type: 'reply', params: 'paid' } },
    closed: { type: 'final' },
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
    sum(Object.values(stock.context.holds)) <= sum(Object.values(charged)) || 'a hold is unpaid',
  sometimes: {
    'both orders are paid': (_, { memory }) => Object.keys(memory.charged).length === 2,
  },
});
