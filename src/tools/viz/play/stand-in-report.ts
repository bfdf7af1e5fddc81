/** Describes the stand-ins of a file, for the command and for the player. */
import { groupsOf } from '../../charts/groups.js';
import type { Replacement } from './stand-in-host.js';

/** The command shortens longer lists. The player shows all stand-ins. */
const ITEMS_MAX = 8;

/** Returns one line for each reason. The names that the machine's own file uses come first. */
export function replacementLines(replaced: readonly Replacement[], max = ITEMS_MAX): string[] {
  const sorted = replaced.toSorted((a, b) => Number(b.isDirect) - Number(a.isDirect));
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

export function incompleteText(unknown: readonly string[]): string {
  return (
    `is incomplete, because states or events come from ${listOf(unknown, ITEMS_MAX)}. ` +
    'Install the missing packages, or export a machine that is created with real arguments.'
  );
}

function listOf(names: readonly string[], max: number): string {
  const more = names.length - max;
  return names.slice(0, max).join(', ') + (more > 0 ? ` and ${more} more` : '');
}
