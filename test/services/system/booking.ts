/** A booking service, and the edits through which the tests of deploys take it. */

const BOOKING = `
const charge = fromPromise(() => new Promise(() => {}));
const notify = fromPromise(async () => { throw new Error('a deploy has started an invoke'); });
const booking = createMachine({
  id: 'booking',
  /* version */
  context: { seats: 1 },
  initial: 'open',
  states: {
    open: { on: { hold: 'held', wait: 'waitlisted', book: 'booked', cancel: 'cancelled' } },
    waitlisted: { on: { hold: 'held' } },
    held: { after: { 600000: 'cancelled' }, on: { pay: 'paying' } },
    paying: { invoke: { id: 'charge', src: 'charge', input: { euros: 5 }, onDone: 'booked' } },
    booked: { on: { cancel: 'cancelled' } },
    cancelled: { type: 'final' },
  },
}, { actors: { charge, notify } });
export default defineSystem({
  families: { booking: { machine: booking, persist: true, /* migrate */ } },
  requests: { booking: { keys: ['a', 'b'], events: ['hold', 'wait', 'book', 'pay', 'cancel'] } },
  stubs: { charge: () => 'ok', notify: () => {} },
  invariant: (_, { families }) =>
    [...families.booking.values()].every((it) => !Number.isNaN(it.context.attempts)) || 'NaN',
});`;

/** The events that leave a member in each state. Its key is the name of that state. */
export const MEMBERS = {
  open: ['nothing'],
  waitlisted: ['wait'],
  held: ['hold'],
  paying: ['hold', 'pay'],
  booked: ['book'],
  cancelled: ['cancel'],
};

/** A deploy that is refused without `migrate`. */
interface Refusal {
  readonly error: RegExp;
  /** The fields that `migrate` returns. */
  readonly remedy: string;
}

export interface Edit {
  readonly name: string;
  readonly replacements: Readonly<Record<string, string>>;
  readonly forward?: Refusal;
  readonly back?: Refusal;
  /** The states that have another name after the edit. */
  readonly renamed?: Readonly<Record<string, string>>;
}

function renaming(from: string, to: string): Refusal {
  return {
    error: new RegExp(`the state '${from}' was removed.*value === '${from}' \\? 'NEW_STATE'`, 's'),
    remedy: `value: value === '${from}' ? '${to}' : value, context`,
  };
}

export const NEW_FIELD: Edit = {
  name: 'add a field',
  replacements: {
    'seats: 1': 'seats: 1, attempts: 0',
    "pay: 'paying'": `pay: { target: 'paying',
      actions: assign({ attempts: ({ context }) => context.attempts + 1 }) }`,
  },
};

export const EDITS: readonly Edit[] = [
  { name: 'change a timer', replacements: { 600000: '900000' } },
  { name: 'add a timer', replacements: { 'booked: {': "booked: { after: { 999999: 'open' }," } },
  { name: 'remove a timer', replacements: { "after: { 600000: 'cancelled' },": '' } },
  {
    name: 'add an invoke',
    replacements: { 'booked: {': "booked: { invoke: { id: 'notify', src: 'notify' }," },
    forward: { error: /ended: \['notify'\]/, remedy: "value, context, ended: ['notify']" },
    back: { error: /invokes or final states of the state 'booked'/, remedy: 'value, context' },
  },
  { name: "change an invoke's input", replacements: { 'euros: 5': 'cents: 500' } },
  { name: 'add a state', replacements: { 'states: {': 'states: { blocked: {},' } },
  {
    name: 'rename a state',
    replacements: { held: 'reserved' },
    forward: renaming('held', 'reserved'),
    back: renaming('reserved', 'held'),
    renamed: { held: 'reserved' },
  },
  {
    name: 'remove a state',
    replacements: { "waitlisted: { on: { hold: 'held' } },": '', "'waitlisted'": "'open'" },
    forward: renaming('waitlisted', 'open'),
    renamed: { waitlisted: 'open' },
  },
  {
    name: 'rename a final state',
    replacements: { cancelled: 'void' },
    forward: renaming('cancelled', 'void'),
    back: renaming('void', 'cancelled'),
    renamed: { cancelled: 'void' },
  },
];

/** The text of the module, without its imports. `migrated` lists the fields of a result. */
export function bookingModule(edit?: Edit, migrated?: string, version?: string): string {
  let text = BOOKING;
  for (const [from, to] of Object.entries(edit?.replacements ?? {})) {
    text = text.replaceAll(from, to);
  }
  const migrate = `migrate: ({ value, context, inputs }) => ({ ${migrated} })`;
  return text
    .replace('/* migrate */', migrated === undefined ? '' : migrate)
    .replace('/* version */', version === undefined ? '' : `version: '${version}',`);
}
