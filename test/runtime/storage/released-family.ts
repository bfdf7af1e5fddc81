/** The persistent family of the recorded releases, from 0.8.0 on. */
import { assign, setup } from 'xstate';
import { defineSystem } from '../../../src/services/system/index.js';

/** These keys reach every partition, and every rule for escaping an address. */
export const KEYS = [...'abcdefgh', 'é %@#\n'];
/** The log has records of this member, and then its removal. */
export const REMOVED_KEY = 'removed';
/** Outlasts the recording. A timer that started again would also outlast the test's first read. */
export const DEADLINE_MS = 5000;

const basket = setup({
  types: { context: {} as { items: string[] } },
}).createMachine({
  id: 'basket',
  context: { items: [] },
  initial: 'open',
  states: {
    open: {
      on: {
        add: {
          actions: assign({ items: ({ context, event }) => [...context.items, event['item']] }),
        },
        reserve: 'reserved',
      },
    },
    reserved: { after: { [DEADLINE_MS]: 'expired' } },
    expired: {},
  },
});

export default defineSystem({
  families: { basket: { machine: basket, persist: true, keepDeadlines: true } },
});

export const FAMILY_MODULE = new URL(import.meta.url);
