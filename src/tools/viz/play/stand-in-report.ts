/** Describes the stand-ins of a file, for the command and for the player. */
import { groupsOf } from '../../charts/groups.js';
import { type Replacement, UNDECLARED } from './stand-in-host.js';

/** The command shortens longer lists. The player shows all stand-ins. */
const ITEMS_MAX = 8;

/** Returns one line for each reason. Possible mistakes come first, then the file's own names. */
export function replacementLines(replaced: readonly Replacement[], max = ITEMS_MAX): string[] {
  const rank = (it: Replacement): number => Number(it.isDirect) + Number(it.reason === UNDECLARED);
  const sorted = replaced.toSorted((a, b) => rank(b) - rank(a));
  const groups = [...groupsOf(sorted, (it) => it.reason)];
  const lines = groups.map(
    ([reason, all]) =>
      `${listOf(
        all.map((it) => it.name),
        max,
      )} (${reason})`,
  );
  const more = lines.splice(max).length;
  return more === 0 ? lines : [...lines, `and ${more} more`];
}

/** The ways in which stand-ins have affected a chart. */
export interface ChartGaps {
  /** The stand-ins that name or hide a state or an event. */
  readonly unknown?: readonly string[] | undefined;
  /** The lines in which a stand-in has decided which states or transitions exist. */
  readonly uncertainLines?: readonly number[] | undefined;
}

/** Continues a sentence whose subject is the chart. Returns undefined for a chart without gaps. */
export function gapsText({ unknown = [], uncertainLines = [] }: ChartGaps): string | undefined {
  const advice =
    'Install the missing packages, or export a machine that is created with real arguments.';
  if (unknown.length > 0) {
    const names = listOf(unknown, ITEMS_MAX);
    return `is incomplete, because states or events come from ${names}. ${advice}`;
  }
  if (uncertainLines.length === 0) return undefined;
  const lines = uncertainLines.toSorted((a, b) => a - b).map(String);
  const place = `${lines.length > 1 ? 'lines' : 'line'} ${listOf(lines, ITEMS_MAX)}`;
  return `may differ from the real machine, because of a stand-in in ${place}. ${advice}`;
}

function listOf(names: readonly string[], max: number): string {
  const more = names.length - max;
  return names.slice(0, max).join(', ') + (more > 0 ? ` and ${more} more` : '');
}
