/** The persistent actors of the recorded releases. Their state uses every field of a record. */
import { assign, createMachine, fromPromise, raise, sendTo, setup } from 'xstate';
import { defineSystem, peer } from '../../../src/services/system/index.js';

/** While this variable is set, the invoked promise does not settle. */
export const RECORDING = 'CONCLAVE_TEST_RECORDING';
/** Outlasts the recording, which ends right after the timers start. */
const DELAY_MS = 2000;

export const VALUES = {
  at: new Date(7),
  sizes: new Map([['a', new Set([1n])]]),
  pattern: /a+/g,
  weights: new Float64Array([0.5]),
};

const inbox = setup({
  types: { context: {} as { received: string[] } },
}).createMachine({
  id: 'inbox',
  context: { received: [] },
  on: {
    '*': {
      actions: assign({ received: ({ context, event }) => [...context.received, event.type] }),
    },
  },
});

type Peer = ReturnType<typeof peer>;

const upload = setup({
  types: { context: {} as { values?: unknown; owner?: Peer; receipt?: string } },
  actors: {
    send: fromPromise<string, string>(async ({ input }) => {
      if (process.env[RECORDING]) await new Promise(() => {});
      return `sent ${input}`;
    }),
  },
}).createMachine({
  id: 'upload',
  context: {},
  initial: 'editing',
  on: { finish: '.finished' },
  states: {
    editing: {
      initial: 'empty',
      on: { send: 'sending' },
      states: {
        empty: { on: { fill: 'filled' } },
        filled: {},
        last: { type: 'history' },
      },
    },
    sending: {
      entry: [
        assign(({ event }) => ({ values: event['values'], owner: peer('inbox') })),
        sendTo(peer('inbox'), { type: 'delayed' }, { delay: DELAY_MS }),
        raise({ type: 'remind' }, { delay: DELAY_MS }),
      ],
      invoke: {
        src: 'send',
        input: 'report',
        onDone: { actions: assign({ receipt: ({ event }) => event.output }) },
      },
      after: { [DELAY_MS]: { actions: sendTo(peer('inbox'), { type: 'after' }) } },
      on: {
        remind: { actions: sendTo(({ context }) => context.owner as Peer, { type: 'raised' }) },
        edit: 'editing.last',
      },
    },
    finished: { type: 'final' },
  },
  output: { isFinished: true },
});

/** After `pay`, XState lists `paid` after `unpacked`. The order of the tags shows that order. */
const checkout = createMachine({
  id: 'checkout',
  type: 'parallel',
  states: {
    payment: {
      initial: 'unpaid',
      states: { unpaid: { on: { pay: 'paid' } }, paid: { tags: 'paid' } },
    },
    packing: {
      initial: 'unpacked',
      states: { unpacked: { tags: 'unpacked', on: { pack: 'packed' } }, packed: {} },
    },
  },
});

export default defineSystem({
  actors: {
    inbox: { machine: inbox, persist: true },
    pending: { machine: upload, persist: true },
    finished: { machine: upload, persist: true },
    parallel: { machine: checkout, persist: true },
  },
});

export const SYSTEM_MODULE = new URL(import.meta.url);
