/**
 * A fulfilment workflow. An order has a child for each item, which reserves that item at the
 * warehouse. Once all items are reserved, the order charges the customer. If an item is sold out,
 * the card is declined or the customer cancels, the children compensate: they release their items.
 *
 *     conclave sim examples/fulfilment.ts
 *     conclave playground examples/fulfilment.ts
 *
 * To break it, let `cancel` take an item from `reserving` straight to `released`.
 */
import { defineSystem, keyOf } from 'conclave/system';
import {
  type ActorRefFrom,
  assign,
  enqueueActions,
  fromPromise,
  type SnapshotFrom,
  sendParent,
  setup,
} from 'xstate';

type Line = { order: string; sku: string };

// Call your warehouse and your payment provider here, and pass them `idempotencyKeyOf(self)`. A
// call may repeat after a crash, and its key stays the same.
const reserve = fromPromise<'reserved' | 'soldOut', Line>(async () => 'reserved');
const release = fromPromise<void, Line>(async () => {});
const charge = fromPromise<'paid' | 'declined', { order: string }>(async () => 'paid');

export const item = setup({
  types: {
    input: {} as Line,
    context: {} as { line: Line; isCancelled: boolean },
    events: {} as { type: 'cancel' },
  },
  actors: { reserve, release },
}).createMachine({
  id: 'item',
  context: ({ input }) => ({ line: input, isCancelled: false }),
  initial: 'reserving',
  states: {
    reserving: {
      invoke: {
        src: 'reserve',
        input: ({ context }) => context.line,
        onDone: [
          { guard: ({ event }) => event.output === 'soldOut', target: 'soldOut' },
          { guard: ({ context }) => context.isCancelled, target: 'releasing' },
          { target: 'reserved' },
        ],
      },
      // The request may already be at the warehouse, so the item must wait for the answer.
      on: { cancel: { actions: assign({ isCancelled: true }) } },
    },
    reserved: { entry: sendParent({ type: 'item.reserved' }), on: { cancel: 'releasing' } },
    releasing: {
      invoke: { src: 'release', input: ({ context }) => context.line, onDone: 'released' },
    },
    released: { type: 'final', entry: sendParent({ type: 'item.ended' }) },
    soldOut: { type: 'final', entry: sendParent({ type: 'item.ended' }) },
  },
});

type OrderEvent =
  { type: 'place'; skus: string[] } | { type: 'cancel' | 'item.reserved' | 'item.ended' };

export const order = setup({
  types: { context: {} as { items: ActorRefFrom<typeof item>[] }, events: {} as OrderEvent },
  actors: { item, charge },
  guards: {
    allReserved: ({ context }) => context.items.every((it) => it.getSnapshot().matches('reserved')),
    allEnded: ({ context }) => context.items.every((it) => it.getSnapshot().status === 'done'),
  },
}).createMachine({
  id: 'order',
  context: { items: [] },
  initial: 'new',
  states: {
    new: {
      on: {
        place: {
          guard: ({ event }) => event.skus.length > 0,
          target: 'reserving',
          actions: assign({
            items: ({ event, self, spawn }) =>
              [...new Set(event.skus)].map((sku) =>
                spawn('item', { id: sku, input: { order: keyOf(self), sku } }),
              ),
          }),
        },
      },
    },
    reserving: {
      on: {
        'item.reserved': { guard: 'allReserved', target: 'charging' },
        'item.ended': 'compensating',
        cancel: 'compensating',
      },
    },
    charging: {
      invoke: {
        src: 'charge',
        input: ({ self }) => ({ order: keyOf(self) }),
        onDone: [
          { guard: ({ event }) => event.output === 'paid', target: 'confirmed' },
          { target: 'compensating' },
        ],
      },
    },
    compensating: {
      entry: enqueueActions(({ context, enqueue }) => {
        for (const it of context.items) enqueue.sendTo(it, { type: 'cancel' });
      }),
      // The only item may be the one that is sold out.
      always: { guard: 'allEnded', target: 'cancelled' },
      on: { 'item.ended': { guard: 'allEnded', target: 'cancelled' } },
    },
    confirmed: { type: 'final' },
    cancelled: { type: 'final' },
  },
});

const statesOf = ({ context }: SnapshotFrom<typeof order>) =>
  context.items.map((it) => it.getSnapshot().value);

export default defineSystem({
  families: {
    order: {
      machine: order,
      persist: true,
      // If all attempts of a call fail, the order fails, and waits for `retry()`.
      retries: {
        reserve: { maxAttempts: 5 },
        release: { maxAttempts: 5 },
        charge: { maxAttempts: 5 },
      },
    },
  },
  requests: {
    order: { keys: ['A'], events: [{ type: 'place', skus: ['tea', 'milk'] }, 'cancel'] },
  },
  // The records of the warehouse and the payment provider. Both repeat their result for a key.
  memory: () => ({
    results: new Map<string, string>(),
    held: { tea: 0, milk: 0 } as Record<string, number>,
    charges: 0,
  }),
  stubs: {
    reserve: ({ input: { sku }, idempotencyKey, memory: { results, held }, choose }) => {
      if (!results.has(idempotencyKey)) {
        const result = choose(['reserved', 'soldOut']);
        results.set(idempotencyKey, result);
        if (result === 'reserved') held[sku] = (held[sku] ?? 0) + 1;
      }
      return results.get(idempotencyKey);
    },
    release: ({ input: { sku }, idempotencyKey, memory: { results, held } }) => {
      if (!results.has(idempotencyKey)) held[sku] = (held[sku] ?? 0) - 1;
      results.set(idempotencyKey, 'released');
    },
    charge: ({ idempotencyKey, memory, choose }) => {
      if (!memory.results.has(idempotencyKey)) {
        const result = choose(['paid', 'declined']);
        memory.results.set(idempotencyKey, result);
        if (result === 'paid') memory.charges++;
      }
      return memory.results.get(idempotencyKey);
    },
  },
  invariant: (_, { families, memory: { held, charges } }) => {
    const order = families.order.get('A');
    const counts = [charges, ...Object.values(held)];
    if (order?.matches('confirmed')) return counts.every((it) => it === 1) || 'a wrong delivery';
    if (order?.matches('cancelled')) return counts.every((it) => it === 0) || 'not compensated';
    return counts.every((it) => it === 0 || it === 1) || 'a call has counted twice';
  },
  eventually: (_, { families }) =>
    families.order.values().every((it) => it.matches('new') || it.status === 'done'),
  sometimes: {
    'an order is confirmed': (_, { families }) => families.order.get('A')?.matches('confirmed'),
    'one item is sold out, and the other is released': (_, { families }) =>
      families.order.values().some((it) => statesOf(it).join() === 'soldOut,released'),
  },
});
