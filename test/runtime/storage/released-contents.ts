/** The values and the machine that the recorded stores of every release contain. */
import { assign, createMachine, fromPromise, setup } from 'xstate';

export const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

/** A snapshot with this value is large enough for a file of its own. */
export const LONG = `${'0123456789abcdef'.repeat(200_000)}end`;

export const TEN_YEARS_MS = 10 * 365 * 86_400_000;

export const order = setup({
  types: { input: {} as Date, context: {} as { notes: number; at: Date } },
  actors: {
    charge: fromPromise(async () => 'receipt'),
    line: createMachine({ initial: 'open', states: { open: {} } }),
  },
}).createMachine({
  context: ({ input, spawn }) => ({ notes: 0, at: input, line: spawn('line') }),
  on: { note: { actions: assign({ notes: ({ context }) => context.notes + 1 }) } },
  initial: 'unpaid',
  states: {
    unpaid: { on: { pay: 'paying' }, after: { [TEN_YEARS_MS]: 'cancelled' } },
    paying: { invoke: { id: 'charge', src: 'charge', onDone: 'paid' } },
    paid: { type: 'final' },
    cancelled: { type: 'final' },
  },
});
