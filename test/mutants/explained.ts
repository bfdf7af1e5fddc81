/**
 * Mutants that no run can detect, each with a reason. Most change nothing; some change only time or
 * memory use. They count as not caught. `explained/` has one file per area:
 *
 *     { "machines/raft/append.ts": { "0a1b2c3d": ["the changed line", "why it is equivalent"] } }
 *
 * An id is a hash of the original and mutated lines, so editing a line invalidates its entry.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Mutant } from './mutant.js';

/** By id: why it changes nothing. */
export type Explained = ReadonlyMap<string, string>;

export function readExplained(root: string): Explained {
  const folder = join(root, 'test/mutants/explained');
  const files = readdirSync(folder).flatMap((name) => {
    const text = readFileSync(join(folder, name), 'utf8');
    return Object.values(JSON.parse(text) as Record<string, Record<string, [string, string]>>);
  });
  return new Map(files.flatMap((of) => Object.entries(of).map(([id, [, why]]) => [id, why])));
}

/** Explanations of what does not exist any more. */
export function staleOf(explained: Explained, all: readonly Mutant[]): readonly string[] {
  const known = new Set(all.map(({ id }) => id));
  return [...explained.keys()].filter((id) => !known.has(id));
}
