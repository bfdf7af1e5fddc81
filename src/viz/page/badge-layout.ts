/** Works out how many actor badges fit into a state of a chart. Sizes are in SVG units. */
import { shortName } from '../model/groups.js';

/** The width that the chart layout reserves for badges in each state. */
const BADGES_WIDTH = 136;
export const GAP = 3;
/** The width of an overflow label such as `+12`. */
const MORE = 29;

/** Returns the names that fit, always including the selected one. The rest appear as a count. */
export function badgesShown(names: readonly string[], chosen: string): readonly string[] {
  const widthOfAll = (some: readonly string[]) =>
    some.reduce((sum, name) => sum + widthOf(name) + GAP, -GAP);
  if (widthOfAll(names) <= BADGES_WIDTH) return names;
  const own = names.filter((name) => name === chosen);
  const shown = new Set(own);
  for (const name of names) {
    if (widthOfAll([...shown, name]) + GAP + MORE > BADGES_WIDTH) break;
    shown.add(name);
  }
  return names.filter((name) => shown.has(name));
}

export function badgeText(name: string): string {
  return shortName(name).slice(0, 6);
}

/** Returns the width of a badge in SVG units. */
export function widthOf(name: string): number {
  return 11 + 6 * badgeText(name).length;
}
