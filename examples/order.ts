/** An order to play in the browser: `npm start -- viz examples/order.ts`. Edit it and save. */
import { assign, fromPromise, setup } from 'xstate';

export const order = setup({
  types: {
    context: {} as { cents: number; attempts: number },
    events: {} as { type: 'add' } | { type: 'pay' },
  },
  actors: { charge: fromPromise<string, { cents: number }>(async () => 'receipt') },
  actions: { sendReceipt: () => console.log('Thank you for your order.') },
  guards: { hasItems: ({ context }) => context.cents > 0 },
}).createMachine({
  id: 'order',
  context: { cents: 0, attempts: 0 },
  initial: 'unpaid',
  states: {
    unpaid: {
      on: {
        add: { actions: assign({ cents: ({ context }) => context.cents + 1999 }) },
        pay: { guard: 'hasItems', target: 'paying' },
      },
      after: { 86400000: 'cancelled' },
    },
    paying: {
      entry: assign({ attempts: ({ context }) => context.attempts + 1 }),
      invoke: {
        src: 'charge',
        input: ({ context }) => ({ cents: context.cents }),
        onDone: 'paid',
        onError: 'unpaid',
      },
    },
    paid: { type: 'final', entry: 'sendReceipt' },
    cancelled: { type: 'final' },
  },
});
