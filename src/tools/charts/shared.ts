/**
 * Merges the arrows that are drawn as one: those that children inherit from a parent, and those
 * that many states declare alike. The overview's data keeps one arrow for each source.
 */
import type { StateNames } from './state-names.js';

/** Separate arrows are clearer for fewer sources. */
const SOURCES_MIN = 5;

interface Arrow {
  readonly from: string;
  readonly to: string;
  readonly phrase: string;
  readonly inheritedFrom?: string;
}

/** An arrow as it is drawn. `shared` lists and describes its sources, if it has many. */
export type Merged<A> = A & {
  readonly shared?: { readonly sources: readonly string[]; readonly text: string };
};

/** Returns the id of the drawn arrow that stands for this one, if it is merged with others. */
export function sharedIdOf({ to, phrase, inheritedFrom }: Arrow): string {
  return `>${to}:${phrase}${inheritedFrom === undefined ? '' : `<${inheritedFrom}`}`;
}

/** An inherited arrow starts at the parent. A shared arrow keeps its first source as `from`. */
export function mergeShared<A extends Arrow>(arrows: readonly A[], names: StateNames): Merged<A>[] {
  const candidates = arrows.filter(({ from, to, inheritedFrom }) => {
    return inheritedFrom !== undefined || (from !== to && from !== '');
  });
  const replacements = new Map<A, Merged<A>[]>();
  for (const group of Map.groupBy(candidates, sharedIdOf).values()) {
    const first = group[0] as A;
    const { inheritedFrom, to } = first;
    const sources = [...new Set(group.map(({ from }) => from))];
    if (inheritedFrom === undefined && sources.length < SOURCES_MIN) continue;
    const start =
      inheritedFrom === undefined
        ? { shared: { sources, text: names.describe(sources, to) } }
        : { from: inheritedFrom };
    for (const it of group) replacements.set(it, it === first ? [{ ...first, ...start }] : []);
  }
  return arrows.flatMap((it) => replacements.get(it) ?? [it]);
}
