/**
 * An order, as an ordinary XState machine. It is cancelled unless it is paid within 30 minutes.
 * A payment can run again after a crash, so the provider gets a stable idempotency key.
 */
import { idempotencyKeyOf } from 'conclave/durable';
import { assign, fromPromise, setup } from 'xstate';

// Replace this function with a call to your payment provider. It must reject only if the card was
// declined, because the next 'pay' gets a new key. After a timeout, retry with the same key.
async function chargeCard({ cents, idempotencyKey }) {
  await new Promise((resolve) => setTimeout(resolve, 300));
  return { receipt: idempotencyKey, cents };
}

export const order = setup({
  actors: {
    charge: fromPromise(({ input, self }) => {
      return chargeCard({ cents: input.cents, idempotencyKey: idempotencyKeyOf(self) });
    }),
  },
  delays: { paymentTimeout: 30 * 60_000 },
}).createMachine({
  id: 'order',
  context: ({ input }) => ({ cents: input.cents, receipt: null }),
  initial: 'unpaid',
  states: {
    unpaid: {
      on: { pay: 'paying', cancel: 'cancelled' },
      after: { paymentTimeout: 'cancelled' },
    },
    paying: {
      invoke: {
        src: 'charge',
        input: ({ context }) => ({ cents: context.cents }),
        onDone: {
          target: 'paid',
          actions: assign({ receipt: ({ event }) => event.output.receipt }),
        },
        onError: 'unpaid',
      },
    },
    paid: { on: { ship: 'shipped' } },
    shipped: { type: 'final' },
    cancelled: { type: 'final' },
  },
});
