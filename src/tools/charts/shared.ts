/**
 * Finds the transitions that many states share. Each is drawn once, from a marker that lists its
 * sources. The overview's data keeps one arrow for each source.
 */
import { groupsOf } from './groups.js';
import type { StateNames } from './state-names.js';

/** Separate arrows are clearer for fewer sources. */
const SOURCES_MIN = 5;
/** If more transitions are shared, those with the fewest sources keep their separate arrows. */
const SHARED_MAX = 1000;

interface Arrow {
  readonly from: string;
  readonly to: string;
  readonly phrase: string;
}

/** The marker at which shared transitions start. It is a sibling of their target. */
export interface SourceMarker {
  readonly path: string;
  readonly parent: string;
  readonly text: string;
  readonly sources: readonly string[];
}

/** Returns the id of the drawn arrow that stands for this one, if its transition is shared. */
export function sharedIdOf({ to, phrase }: Arrow): string {
  return `>${to}:${phrase}`;
}

/** Replaces the arrows of each shared transition with one that starts at a marker's path. */
export function mergeShared<A extends Arrow>(
  arrows: readonly A[],
  names: StateNames,
): { readonly arrows: A[]; readonly markers: ReadonlyMap<string, SourceMarker> } {
  const candidates = arrows.filter(({ from, to }) => from !== to && from !== '');
  const groups = [...groupsOf(candidates, ({ to }) => to).values()]
    .flatMap((group) => [...groupsOf(group, ({ phrase }) => phrase).values()])
    .filter(({ length }) => length >= SOURCES_MIN)
    .map((group) => ({ group, sources: [...new Set(group.map(({ from }) => from))] }))
    .filter(({ sources }) => sources.length >= SOURCES_MIN)
    .sort((a, b) => b.sources.length - a.sources.length)
    .slice(0, SHARED_MAX);
  const markers = new Map<string, SourceMarker>();
  const merged = groups.map(({ group, sources }, at): A => {
    const first = group[0] as A;
    const twin = groups.findIndex(
      (it) => it.group[0]?.to === first.to && isSame(it.sources, sources),
    );
    // In a state's path, a backslash precedes only a dot or a backslash, so this path is unique.
    const path = `${first.to}\\${twin}`;
    if (twin === at) {
      const text = names.describe(sources, first.to);
      markers.set(path, { path, parent: names.parentOf(first.to), text, sources });
    }
    return { ...first, from: path };
  });
  const replaced = new Set(groups.flatMap(({ group }) => group));
  return { arrows: [...arrows.filter((it) => !replaced.has(it)), ...merged], markers };
}

function isSame(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((it, at) => it === b[at]);
}
