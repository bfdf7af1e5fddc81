// The system: an actor for each order. The server, the test and the search all run this file.
import { defineSystem, keyOf } from 'conclave/system';
import { assign, fromPromise, setup } from 'xstate';

export type OrderEvent = { type: 'add'; cents: number } | { type: 'pay' };

// Call your payment provider here. A restart repeats the call, so pass `id` as an idempotency key.
const charge = fromPromise<number, { id: string; cents: number }>(async ({ input }) => input.cents);

const order = setup({
  types: { context: {} as { id: string; total: number; paid: number }, events: {} as OrderEvent },
  actors: { charge },
}).createMachine({
  id: 'order',
  context: ({ self }) => ({ id: keyOf(self), total: 0, paid: 0 }),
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
        src: 'charge',
        input: ({ context }) => ({ id: context.id, cents: context.total }),
        onDone: { target: 'paid', actions: assign({ paid: ({ event }) => event.output }) },
        onError: 'open',
      },
    },
    paid: { type: 'final' },
    expired: { type: 'final' },
  },
});

export default defineSystem({
  families: { order: { machine: order, persist: true } },
  // The search sends these events, in any order.
  requests: {
    order: { keys: ['A', 'B'], events: [{ send: { type: 'add', cents: 300 }, times: 2 }, 'pay'] },
  },
  // The search and the tests check this after every step.
  invariant: (_, { families }) => {
    for (const [id, { context, value }] of families.order) {
      if (value === 'paid' && context.paid !== context.total) return `${id} paid the wrong amount`;
    }
    return true;
  },
  // These replace the invokes. The search tries each option of `choose`; a test takes the first.
  stubs: {
    charge: ({ input, choose }) => {
      if (choose(['accepted', 'declined']) === 'declined') throw new Error('the card was declined');
      return input.cents;
    },
  },
});
