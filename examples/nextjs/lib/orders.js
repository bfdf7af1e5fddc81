/**
 * Durable orders in a Next.js app. app/page.js uses them in a server component and in server
 * actions, and app/orders/[id]/route.js in a route handler. Orders and their timers survive a
 * restart. Under `npm run dev`, an edit of the machine also applies to the existing orders.
 */
import { startDurable } from 'conclave/durable';
import { createMachine } from 'xstate';

const order = createMachine({
  initial: 'unpaid',
  states: {
    unpaid: { on: { pay: 'paid' }, after: { 60000: 'expired' } },
    paid: { type: 'final' },
    expired: { type: 'final' },
  },
});

let started;

/** Starts the store on first use, because `next build` also imports this module. */
export function orders() {
  started ??= startDurable({
    machines: { order },
    // In production, use an absolute path outside the project, so that a deploy cannot delete it.
    dataDir: process.env.DATA_DIR ?? './data',
    // Next.js loads this module several times, in several processes. They share the directory.
    attach: true,
  }).then(
    (durable) => {
      process.once('SIGTERM', () => durable.close());
      return durable;
    },
    (error) => {
      started = undefined;
      throw error;
    },
  );
  return started;
}
