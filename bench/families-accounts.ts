/** The system in which the benchmark `families` measures messages between members. */
import { assign, createMachine, sendTo } from 'xstate';
import { defineSystem, member } from '../src/services/system/index.js';

type AccountEvent =
  { readonly type: 'transfer'; readonly to: string } | { readonly type: 'credit' };

const account = createMachine({
  id: 'account',
  types: {} as { context: { balance: number }; events: AccountEvent },
  context: { balance: 0 },
  on: {
    transfer: {
      actions: [
        assign({ balance: ({ context }) => context.balance - 1 }),
        sendTo(({ event }) => member('account', event.to), { type: 'credit' }),
      ],
    },
    credit: { actions: assign({ balance: ({ context }) => context.balance + 1 }) },
  },
});

export default defineSystem({ families: { account: { machine: account, persist: true } } });
