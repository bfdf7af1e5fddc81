/**
 * The classification of mutants that have survived. The entries are model-labelled, by reading the
 * code. A label only annotates the report: a labelled mutant is sampled, run and counted like any
 * other. `explained/` has one file per area:
 *
 *     { "machines/raft/append.ts": { "0a1b2c3d": ["equivalent", "the changed line", "why"] } }
 *
 * An id is a hash of the original and mutated lines, so editing a line invalidates its entry.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Mutant } from './mutant.js';

export const KINDS = {
  equivalent: 'behaves like the original',
  benign: 'changes only speed, bounded memory use or diagnostics',
  harmful: 'a user could see lost data, a wrong result, a crash, a stall or an unbounded leak',
} as const;

export interface Label {
  readonly kind: keyof typeof KINDS;
  /** The reason for the classification. */
  readonly explained: string;
}

/** Labels by mutant id. */
export type Explained = ReadonlyMap<string, Label>;

type Entries = Record<string, [kind: Label['kind'], line: string, reason: string]>;

export function readExplained(root: string): Explained {
  const folder = join(root, 'test/mutants/explained');
  const labels = new Map<string, Label>();
  for (const name of readdirSync(folder)) {
    const files = JSON.parse(readFileSync(join(folder, name), 'utf8')) as Record<string, Entries>;
    for (const entries of Object.values(files)) {
      for (const [id, [kind, , explained]] of Object.entries(entries)) {
        if (!(kind in KINDS)) throw new Error(`${name}: ${id} has the unknown kind '${kind}'`);
        labels.set(id, { kind, explained });
      }
    }
  }
  return labels;
}

/** Explanations of what does not exist any more. */
export function staleOf(explained: Explained, all: readonly Mutant[]): readonly string[] {
  const known = new Set(all.map(({ id }) => id));
  return [...explained.keys()].filter((id) => !known.has(id));
}
