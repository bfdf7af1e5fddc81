/** Describes the stand-ins of a file, for the command and for the player. */
import { shortList } from '../../../runtime/support/list-of.js';
import { type Replacement, UNDECLARED } from './stand-in-host.js';

/** The command shortens longer lists. The player shows all stand-ins. */
const ITEMS_MAX = 8;

/** Returns one line for each reason. Possible mistakes come first, then the file's own names. */
export function replacementLines(replaced: readonly Replacement[], max = ITEMS_MAX): string[] {
  const rank = (it: Replacement): number => Number(it.isDirect) + Number(it.reason === UNDECLARED);
  const sorted = replaced.toSorted((a, b) => rank(b) - rank(a));
  const groups = [...Map.groupBy(sorted, (it) => it.reason)];
  const lines = groups.map(([reason, all]) => {
    const names = all.map((it) => it.name);
    return `${firstNames(names, max)} (${reason})`;
  });
  const more = lines.splice(max).length;
  return more === 0 ? lines : [...lines, `and ${more} more`];
}

/** The ways in which stand-ins have affected a chart. */
export interface ChartGaps {
  /** The stand-ins that name or hide a state or an event. */
  readonly unknown?: readonly string[] | undefined;
  /** The lines in which a stand-in has decided which states or transitions exist. */
  readonly uncertainLines?: readonly number[] | undefined;
  /** The stand-ins that were in `standInUses.iterated` when the machine was created. */
  readonly iterated?: readonly string[] | undefined;
  /** True if the states or transitions change when stand-ins reverse the conditions of any file. */
  readonly isConditional?: boolean | undefined;
}

/** Returns the warning about a chart, or undefined for a chart without gaps. */
export function gapsText(name: string, gaps: ChartGaps): string | undefined {
  const { unknown = [], uncertainLines = [], iterated = [], isConditional } = gaps;
  const lines = uncertainLines.toSorted((a, b) => a - b).map(String);
  const place = `${lines.length > 1 ? 'lines' : 'line'} ${firstNames(lines)}`;
  const differs = 'may differ from the real machine, because';
  const problem = [
    unknown.length > 0 &&
      `is incomplete, because states or events come from ${firstNames(unknown)}`,
    lines.length > 0 && `${differs} of a stand-in in ${place}`,
    iterated.length > 0 &&
      `${differs} a loop, calculation or import uses ${firstNames(iterated, 3)}`,
    isConditional && `${differs} a stand-in or an environment variable decides a condition`,
  ].find(Boolean);
  const advice =
    'Install the missing packages, or export a machine that is created with real arguments.';
  return problem ? `the chart '${name}' ${problem}. ${advice}` : undefined;
}

function firstNames(names: readonly string[], max = ITEMS_MAX): string {
  return shortList(names.slice(0, max), names.length);
}
