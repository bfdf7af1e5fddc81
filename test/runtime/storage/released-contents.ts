/** The values and the machines that the recorded stores of the releases contain. */
import { assign, createMachine, fromPromise, raise, setup } from 'xstate';

export const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

/** A snapshot with this value is large enough for a file of its own. */
export const LONG = `${'0123456789abcdef'.repeat(200_000)}end`;

export const TEN_YEARS_MS = 10 * 365 * 86_400_000;

/** The length of a TTL or delay that outlasts its recording, and ends before or during a test. */
export const PENDING_MS = 5000;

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

/** A store has each kind of data twice: in a snapshot, and in the log after that snapshot. */
export const PLACES = ['snapshot', 'log'] as const;

/** The change log does not copy a value of this size, but refers to it. */
export const SHARED_VALUE = 'v'.repeat(20_000);

/** The ids of the videos in the order of their creation, which is not the order of their keys. */
export const videoIdsOf = (place: string): string[] => range(10).map((at) => `${place}-${9 - at}`);

/** Its backlog has the names of two promises. */
export const video = setup({
  types: { input: {} as string, context: {} as { id: string; notes: number } },
  actors: {
    encode: fromPromise<void, string>(async () => {}),
    scan: fromPromise(async () => {}),
  },
}).createMachine({
  context: ({ input }) => ({ id: input, notes: 0 }),
  on: { note: { actions: assign({ notes: ({ context }) => context.notes + 1 }) } },
  initial: 'encoding',
  states: {
    encoding: {
      invoke: [
        { id: 'encode', src: 'encode', input: ({ context }) => context.id, onDone: 'done' },
        { id: 'scan', src: 'scan' },
      ],
    },
    done: { type: 'final' },
  },
});

/** The deploy that is rolled back. The deploy before it handles neither event. */
export const reminder = createMachine({
  context: { reminders: 0 },
  on: {
    plan: { actions: raise({ type: 'remind' }, { delay: 100 }) },
    remind: { actions: assign({ reminders: ({ context }) => context.reminders + 1 }) },
  },
});

/** Its creation runs a plain action, and therefore takes a lock. */
export const signupWith = (action: () => void) => createMachine({ entry: action });

export const TICKS = 100;
/** Each delayed event carries this name in its handlers. */
const LONG_STATE = 'counting'.repeat(40);
/** A record of `ticker` has at most this size only if its delayed events share their handlers. */
export const TICKER_BYTES_MAX = (TICKS * LONG_STATE.length) / 2;

/** A `Date` as the input selects the structured encoding of the record. */
export const ticker = createMachine({
  context: ({ input }) => ({ ticks: 0, input }),
  entry: range(TICKS).map(() => raise({ type: 'tick' }, { delay: PENDING_MS })),
  initial: LONG_STATE,
  states: {
    [LONG_STATE]: {
      on: { tick: { actions: assign({ ticks: ({ context }) => context['ticks'] + 1 }) } },
    },
  },
});
