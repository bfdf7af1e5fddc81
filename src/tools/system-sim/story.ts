/** How the story of a failure describes a user's system. */
import type { AnyMachineSnapshot } from 'xstate';
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Envelope } from '../../../actors/ports.js';
import { senderIfAny } from '../../services/system/peers.js';
import type { Simulation } from '../sim/simulation.js';
import { type Row, shapeOf, WEIGHT } from '../sim/story/diagram.js';
import type { StoryStyle } from '../sim/story/story.js';
import { messageText, stateText, stepText } from './words.js';

/** The faulty step can be any step, so a story has enough lines for all of a typical run. */
const LINES_MAX = 160;
/** A stall shows each kind of step this often. */
const SIMILAR_MAX = 2;

export const SYSTEM_STORY: StoryStyle = {
  linesMax: LINES_MAX,
  isTerse: true,
  describer: {
    legend: () => [],
    symbolOf: () => '*',
    senderOf: senderIfAny,
    stateText: (state) => stateText(state as AnyMachineSnapshot),
    faultText: (text) => text,
    describe: (step, delay) => {
      const prefix = step.before === undefined && step.now > 0 ? 're' : '';
      return { text: prefix + stepText(step, delay), weight: WEIGHT.major };
    },
  },
  select: (rows, { invariant }) => {
    const lastFault = rows.findLastIndex(({ weight }) => weight === WEIGHT.fault);
    const start = invariant === 'eventually' ? lastFault + 1 : rows.length;
    const stall = foldRepeats(rows.slice(start), shapeOf);
    // The steps next to a fault or to the violation matter, even if they have occurred before.
    const key = (row: Row, at: number): string => {
      const isNear = rows.slice(at, at + 2).some(({ weight }) => weight === WEIGHT.fault);
      return isNear || at === rows.length - 1 || / → | = /.test(row.text) ? `${at}` : row.text;
    };
    return [...foldRepeats(rows.slice(0, start), key), ...stall];
  },
};

/** Adds a row for an arriving message that causes no step. */
export function narrateArrival(sim: Simulation, { from, to, payload }: Envelope): void {
  const { narrator } = sim.kernel;
  if (narrator === undefined) return;
  const status = sim.state<AnyMachineSnapshot>(to)?.status;
  if (status === 'active') return;
  const reason = status === undefined ? 'is down, and misses' : 'is in a final state, and ignores';
  narrator.say(to, `${reason} ${messageText(payload)} from ${from}`, from);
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
