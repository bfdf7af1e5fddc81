// The system: an actor for each order. The server, the test and the search all run this file.
import { defineSystem, idempotencyKeyOf, keyOf } from 'conclave/system';
import { assign, fromPromise, setup } from 'xstate';

export type OrderEvent = { type: 'add'; cents: number } | { type: 'pay' };
type Payment = { id: string; cents: number; isDeclined: boolean };

// Call your payment provider here. A restart or a retry repeats this call with the same key, so the
// provider charges once.
const charge = fromPromise<Payment, { cents: number }>(async ({ input, self }) => {
  return { id: idempotencyKeyOf(self), cents: input.cents, isDeclined: false };
});

const order = setup({
  types: { context: {} as { total: number; paid: number }, events: {} as OrderEvent },
  actors: { charge },
}).createMachine({
  id: 'order',
  context: { total: 0, paid: 0 },
  initial: 'open',
  states: {
    open: {
      after: { [15 * 60_000]: 'expired' },
      on: {
        // Allow this event in `charging` too, and `npm run search` finds the bug.
        add: { actions: assign({ total: ({ context, event }) => context.total + event.cents }) },
        pay: { guard: ({ context }) => context.total > 0, target: 'charging' },
      },
    },
    charging: {
      invoke: {
        // With an id, a pending payment continues if a deploy renames this state.
        id: 'charge',
        src: 'charge',
        input: ({ context }) => ({ cents: context.total }),
        // Each entry into this state is a new payment, so only a decline allows another `pay`.
        onDone: [
          { guard: ({ event }) => event.output.isDeclined, target: 'open' },
          { target: 'paid', actions: assign({ paid: ({ event }) => event.output.cents }) },
        ],
        // All attempts have failed, but the card may have been charged. A person must check that.
        onError: 'unconfirmed',
      },
    },
    unconfirmed: {},
    paid: { type: 'final' },
    expired: { type: 'final' },
  },
});

export default defineSystem({
  families: {
    order: {
      machine: order,
      persist: true,
      retries: { charge: { maxAttempts: 2 } },
      // Each order keeps its last steps for `history()`, without the data of their events.
      history: { eventData: false },
    },
  },
  // The search sends these events, in any order.
  requests: {
    order: {
      keys: ['A'],
      events: [
        { send: { type: 'add', cents: 300 }, times: 2 },
        { send: 'pay', times: 2 },
      ],
    },
  },
  // The provider's records: its payments, by their idempotency keys.
  memory: () => new Map<string, Payment & { order: string }>(),
  // The search and the tests check this after every step.
  invariant: (_, { families, memory: payments }) => {
    for (const [id, { context, value }] of families.order) {
      const charges = [...payments.values()].filter((it) => it.order === id && !it.isDeclined);
      if (charges.length > 1) return `${id} was charged twice`;
      if (value === 'paid' && context.paid !== context.total) return `${id} paid the wrong amount`;
    }
    return true;
  },
  // These replace the invokes. The search tries each option of `choose`; a test takes the first.
  stubs: {
    charge: ({ input: { cents }, idempotencyKey: id, actor, memory: payments, choose }) => {
      if (!payments.has(id)) {
        const isDeclined = choose(['accepts', 'declines']) === 'declines';
        payments.set(id, { id, cents, isDeclined, order: keyOf(actor) });
      }
      if (choose(['answers', 'times out']) === 'times out') throw new Error('no answer');
      return payments.get(id);
    },
  },
});
