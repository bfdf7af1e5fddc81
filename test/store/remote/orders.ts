/** The machines of the remote clients' tests. Each records every event that it handles. */
import { assign, createMachine, fromPromise, sendTo } from 'xstate';
import { instanceRef } from '../../../src/services/durable/references.js';

export const LEDGERS = 8;

const order = createMachine({
  types: {} as { context: { number: number; log: string }; input: number },
  context: ({ input }) => ({ number: input, log: '' }),
  initial: 'open',
  on: { '*': { actions: 'log' } },
  states: {
    open: { on: { pay: { target: 'charging', actions: 'log' } } },
    charging: {
      invoke: {
        src: fromPromise(async () => process.argv[2]),
        onDone: {
          target: 'shipping',
          actions: assign({ log: ({ context, event }) => `${context.log}${event.output};` }),
        },
      },
    },
    shipping: { after: { 10: 'shipped' } },
    shipped: {
      entry: sendTo(
        ({ context }) => instanceRef('ledger', `${context.number % LEDGERS}`),
        ({ context }) => ({ type: 'add', number: context.number }),
      ),
    },
  },
}).provide({
  actions: { log: assign({ log: ({ context, event }) => `${context.log}${event.type};` }) },
});

const ledger = createMachine({
  context: { count: 0, sum: 0 },
  on: {
    add: {
      actions: assign(({ context, event }) => ({
        count: context.count + 1,
        sum: context.sum + event['number'],
      })),
    },
  },
});

export const machines = { order, ledger };
