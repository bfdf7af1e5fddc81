/**
 * An order, as an ordinary XState machine. It is cancelled unless it is paid within 30 minutes.
 * Web processes (web.js) send its events, and workers (worker.js) run its timer and its payment.
 */
import { idempotencyKeyOf } from 'conclave/durable';
import { assign, fromPromise, setup } from 'xstate';

const { PAYMENTS = 'http://127.0.0.1:3001', SERVERS = '127.0.0.1:6370' } = process.env;

// Every attempt has the same key, also after a crash, so the provider charges the card once.
const charge = fromPromise(async ({ input, self, signal }) => {
  const headers = { 'idempotency-key': idempotencyKeyOf(self) };
  const body = JSON.stringify(input);
  const response = await fetch(PAYMENTS, { method: 'POST', headers, body, signal });
  const text = await response.text();
  if (!response.ok) throw Object.assign(new Error(text), { status: response.status });
  return text;
});
const isDeclined = (error) => error.status === 402;

const order = setup({
  actors: { charge },
  delays: { paymentTimeout: 30 * 60_000 },
}).createMachine({
  id: 'order',
  context: ({ input }) => ({ id: input.id, cents: input.cents, receipt: null }),
  initial: 'unpaid',
  states: {
    unpaid: {
      on: { pay: 'paying', cancel: 'cancelled' },
      after: { paymentTimeout: 'cancelled' },
    },
    paying: {
      invoke: {
        id: 'charge',
        src: 'charge',
        input: ({ context }) => ({ order: context.id, cents: context.cents }),
        onDone: { target: 'paid', actions: assign({ receipt: ({ event }) => event.output }) },
        // The next 'pay' gets a new key, which is safe only if the card was not charged. Any other
        // last error fails the order, and `conclave instances retry` continues with the same key.
        onError: { guard: ({ event }) => isDeclined(event.error), target: 'unpaid' },
      },
    },
    paid: {
      entry: ({ context }) => console.log(`order ${context.id} is paid`),
      on: { ship: 'shipped' },
    },
    shipped: {
      entry: ({ context }) => console.log(`order ${context.id} has shipped`),
      type: 'final',
    },
    cancelled: { type: 'final' },
  },
});

/** The options of every process. `conclave instances check ./order.js` reads them too. */
export default {
  servers: SERVERS.split(','),
  machines: { order },
  repeatActions: true, // The plain actions only log, so they may run again after a crash.
  history: true,
  expireAfterMs: 90 * 86_400_000, // Shipped and cancelled orders are deleted after 90 days.
  concurrency: { charge: 10 },
  retries: {
    charge: {
      maxAttempts: 20,
      backoff: { initialMs: 200 },
      timeoutMs: 5_000,
      isRetryable: (error) => !isDeclined(error),
    },
  },
};
