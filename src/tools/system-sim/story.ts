/** How the story of a failure describes a user's system. */
import type { AnyMachineSnapshot } from 'xstate';
import type { Observation } from '../../../actors/actor.js';
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Address, Envelope } from '../../../actors/ports.js';
import { APPLICATION } from '../../services/system/addresses.js';
import type { SystemActor } from '../../services/system/define.js';
import { FAMILY_TAG } from '../../services/system/partition.js';
import { senderIfAny } from '../../services/system/peers.js';
import type { Effect } from '../../services/system/stepper.js';
import type { Simulation } from '../sim/simulation.js';
import { type Row, shapeOf, WEIGHT } from '../sim/story/diagram.js';
import type { StoryStyle } from '../sim/story/story.js';
import { actorOf, endsOf } from './families.js';
import { messageText, stateText, stepText } from './words.js';

/** The faulty step can be any step, so a story has enough lines for all of a typical run. */
const LINES_MAX = 160;
/** A stall shows each kind of step this often. */
const SIMILAR_MAX = 2;

export const SYSTEM_STORY: StoryStyle = {
  linesMax: LINES_MAX,
  isTerse: true,
  columnsChars: 42,
  describer: {
    legend: () => [],
    symbolOf: () => '*',
    senderOf: senderIfAny,
    actorOf,
    stateText: (state) => (isFamily(state) ? '' : stateText(state as AnyMachineSnapshot)),
    faultText: (text) => text,
    describe: (step, delay) => {
      const weight = WEIGHT.major;
      if (isFamily(step.after)) return { text: 'restarts', weight, isIdle: step.now === 0 };
      return { text: stepText(step, delay), weight };
    },
  },
  select: (rows, { invariant }) => {
    const lastFault = rows.findLastIndex(({ weight }) => weight === WEIGHT.fault);
    const isStall = invariant === 'eventually' && rows.length - lastFault > LINES_MAX;
    const start = isStall ? lastFault + 1 : rows.length;
    const stall = foldRepeats(rows.slice(start), shapeOf);
    // The steps next to a fault or to the violation matter, even if they have occurred before.
    const key = (row: Row, at: number): string => {
      const isNear = rows.slice(at, at + 2).some(({ weight }) => weight === WEIGHT.fault);
      return isNear || at === rows.length - 1 || / → | = /.test(row.text) ? `${at}` : row.text;
    };
    return [...foldRepeats(rows.slice(0, start), key), ...stall];
  },
};

/** A family has no state of its own. The steps of its members have rows under their addresses. */
function isFamily(state: unknown): boolean {
  return (state as AnyMachineSnapshot).hasTag(FAMILY_TAG);
}

/** Adds a row and returns true if a partition stops the message. */
function narrateCut(sim: Simulation, envelope: Envelope): boolean {
  if (sim.network.isUp(envelope.from, envelope.to)) return false;
  const { from, to } = endsOf(envelope);
  sim.narrate('', `the partition drops ${messageText(envelope.payload)} from ${from} to ${to}`);
  return true;
}

/** Adds a row for an arriving message that causes no step. */
export function narrateArrival(sim: Simulation, envelope: Envelope): void {
  const { narrator } = sim.kernel;
  if (narrator === undefined || narrateCut(sim, envelope)) return;
  const status = sim.state<AnyMachineSnapshot>(envelope.to)?.status;
  if (status === 'active') return;
  const { from, to } = endsOf(envelope);
  const reason = status === undefined ? 'is down, and misses' : 'is in a final state, and ignores';
  narrator.say(to, `${reason} ${messageText(envelope.payload)} from ${from}`, from);
}

/**
 * A step's row lists its changes and messages, which a fault may then undo. This adds rows that say
 * so. It returns a function that must see each step of the actor, or of the family's members.
 */
export function narrateLosses(
  sim: Simulation,
  name: Address,
  { persist }: SystemActor,
): (instance: Address, step: Observation) => void {
  if (sim.kernel.narrator === undefined) return () => {};
  const unsent: string[] = [];
  const textOf = ({ payload, to }: Pick<Envelope, 'payload' | 'to'>): string =>
    `${messageText(payload)} to ${to}`;
  const lastStates = new Map<Address, string>();
  sim.watchSends((envelope) => {
    if (envelope.from !== name) return;
    if (unsent[0] === textOf({ ...envelope, ...endsOf(envelope) })) unsent.shift();
    if (envelope.to !== APPLICATION) narrateCut(sim, envelope);
  });
  // An invariant runs after each event. This one never fails.
  sim.invariant('losses', (): undefined => {
    if (unsent.length === 0 || sim.actor(name).isAlive) return;
    sim.narrate(name, `crashed before it could send ${unsent.splice(0).join(', ')}`);
  });
  return (instance, { before, after, effects }) => {
    const state = stateText(after as AnyMachineSnapshot);
    if (persist && before === undefined && state !== (lastStates.get(instance) ?? state)) {
      sim.narrate(instance, 'had crashed before its last step was on disk');
    }
    lastStates.set(instance, state);
    for (const it of effects as Effect[]) if (it.type === 'send') unsent.push(textOf(it));
  };
}

/** Keeps the first rows with each key, and says how many more there are. */
function foldRepeats(rows: readonly Row[], keyOf: (row: Row, at: number) => string): Row[] {
  const groups = new Map<string, Row[]>();
  const groupOf = (row: Row, at: number): Row[] => {
    return getOrAdd(groups, `${row.actor} ${row.from} ${keyOf(row, at)}`, () => []);
  };
  for (const [at, row] of rows.entries()) groupOf(row, at).push(row);
  return rows.flatMap((row, at) => {
    const group = groupOf(row, at);
    const shown = group.slice(0, SIMILAR_MAX);
    const more = group.length - shown.length;
    if (more === 0 || row !== shown.at(-1)) return shown.includes(row) ? [row] : [];
    return [{ ...row, text: `${row.text} (${more} more like this)` }];
  });
}
