/** The system with reliable messages of the recorded releases, from 0.10.0 on. */
import { assign, createMachine, enqueueActions, fromPromise, sendTo, setup } from 'xstate';
import {
  defineSystem,
  idempotencyKeyOf,
  member,
  peer,
  sender,
} from '../../../src/services/system/index.js';
import { TEN_YEARS_MS } from './released-contents.js';

/** While this variable is set, a payout never ends. */
export const HOLDS_PAYOUTS = 'CONCLAVE_TEST_HOLDS_PAYOUTS';

const account = setup({
  types: { context: {} as { balance: number; payoutKey?: string } },
  actors: {
    payOut: fromPromise<string>(({ self }) => {
      if (process.env[HOLDS_PAYOUTS] !== undefined) return new Promise(() => {});
      return Promise.resolve(idempotencyKeyOf(self));
    }),
  },
}).createMachine({
  id: 'account',
  context: { balance: 100 },
  on: {
    transfer: {
      actions: enqueueActions(({ enqueue, context, event }) => {
        const { to, amount } = event;
        enqueue.assign({ balance: context.balance - amount });
        enqueue.sendTo(member('account', to), { type: 'credit', amount });
        enqueue.sendTo(peer('audit'), { type: 'note', text: `${to} ${amount}` });
        enqueue.sendTo(sender, { type: 'transferred', balance: context.balance - amount });
      }),
    },
    credit: {
      actions: assign({ balance: ({ context, event }) => context.balance + event['amount'] }),
    },
    complain: {
      actions: sendTo(peer('complaints'), ({ event }) => ({ type: 'file', at: event['at'] })),
    },
  },
  initial: 'open',
  states: {
    open: { on: { close: 'paying' } },
    paying: {
      invoke: {
        src: 'payOut',
        onDone: { target: 'closed', actions: assign({ payoutKey: ({ event }) => event.output }) },
      },
    },
    closed: {},
  },
});

const audit = createMachine({
  context: { notes: [] as string[] },
  on: {
    note: { actions: assign({ notes: ({ context, event }) => [...context.notes, event['text']] }) },
  },
});

const complaints = createMachine({
  on: {
    file: {
      actions: () => {
        throw new Error('the office is closed');
      },
    },
  },
});

export default defineSystem({
  actors: {
    audit: { machine: audit, persist: true },
    complaints: { machine: complaints, persist: true },
  },
  families: { account: { machine: account, persist: true, idempotencyKeyTtlMs: TEN_YEARS_MS } },
});

export const LEDGER_MODULE = new URL(import.meta.url);
