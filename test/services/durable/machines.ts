/** Machines that the tests of durable statecharts share. */
import { assign, emit, fromPromise, sendTo, setup } from 'xstate';
import { instanceRef } from '../../../src/entry/durable.js';

export const DAY_MS = 86_400_000;

export const order = setup({
  types: {
    input: {} as { cents: number; timeoutMs?: number },
    context: {} as { cents: number; timeoutMs: number; receipt?: string },
    events: {} as { type: 'pay' } | { type: 'cancel' },
    emitted: {} as { type: 'receipt'; receipt: string },
  },
  actors: {
    charge: fromPromise(async ({ input }: { input: { cents: number } }) => `paid ${input.cents}`),
  },
  delays: { timeout: ({ context }) => context.timeoutMs },
}).createMachine({
  id: 'order',
  context: ({ input }) => ({ cents: input.cents, timeoutMs: input.timeoutMs ?? 30 * DAY_MS }),
  initial: 'unpaid',
  states: {
    unpaid: { on: { pay: 'paying', cancel: 'cancelled' }, after: { timeout: 'cancelled' } },
    paying: {
      on: { cancel: 'cancelled' },
      invoke: {
        src: 'charge',
        input: ({ context }) => ({ cents: context.cents }),
        onDone: {
          target: 'paid',
          actions: [
            assign({ receipt: ({ event }) => event.output }),
            emit(({ event }) => ({ type: 'receipt', receipt: event.output })),
          ],
        },
        onError: 'unpaid',
      },
    },
    paid: { type: 'final' },
    cancelled: { type: 'final' },
  },
});

export const account = setup({
  types: {
    context: {} as { cents: number },
    events: {} as
      | { type: 'transfer'; to: string; cents: number }
      | { type: 'credit'; cents: number },
  },
}).createMachine({
  context: { cents: 100 },
  on: {
    credit: { actions: assign({ cents: ({ context, event }) => context.cents + event.cents }) },
    transfer: {
      actions: [
        assign({ cents: ({ context, event }) => context.cents - event.cents }),
        sendTo(
          ({ event }) => instanceRef('account', event.to),
          ({ event }) => ({ type: 'credit', cents: event.cents }),
        ),
      ],
    },
  },
});
