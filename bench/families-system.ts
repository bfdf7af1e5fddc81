/** The system of the benchmark `families`: small persistent orders, each with a pending timer. */
import { assign, createMachine } from 'xstate';
import { defineSystem } from '../src/services/system/index.js';

export const EXPIRY_MS = 86_400_000;

/** `add` changes the state, and `check` leaves it as it is. */
export const order = createMachine({
  id: 'order',
  context: { items: 0 },
  initial: 'open',
  states: {
    open: {
      after: { [EXPIRY_MS]: 'expired' },
      on: { add: { actions: assign({ items: ({ context }) => context.items + 1 }) }, check: {} },
    },
    expired: { type: 'final' },
  },
});

export default defineSystem({
  families: { order: { machine: order, persist: true, membersMax: Infinity } },
});
