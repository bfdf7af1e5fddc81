/** The system that measures idle members: each has a 30-day timer and a context of 200 bytes. */
import { assign, createMachine } from 'xstate';
import { defineSystem, keyOf } from '../src/services/system/index.js';

export const DORMANT_MS = 30 * 86_400_000;

/** The environment selects the version, so that a restart of a server is a deploy. */
const version = process.env['WALLETS_VERSION'] ?? '0';

/** `add` changes the state, and `check` leaves it as it is. */
const wallet = createMachine({
  id: 'wallet',
  version,
  types: {} as { context: { cents: number; owner: string } },
  context: ({ self }) => ({ cents: 0, owner: keyOf(self).padEnd(180, '.') }),
  initial: 'open',
  states: {
    open: {
      after: { [DORMANT_MS]: 'dormant' },
      on: { add: { actions: assign({ cents: ({ context }) => context.cents + 1 }) }, check: {} },
    },
    dormant: {},
  },
});

export default defineSystem({
  families: {
    wallet: {
      machine: wallet,
      persist: true,
      membersMax: Infinity,
      // A partition takes about a million keys, which a run would exceed in the default hour.
      idempotencyKeyTtlMs: 120_000,
      migrate: ({ value, context }) => ({
        value,
        context: { ...context, cents: context.cents + 1 },
      }),
    },
  },
});
