/**
 * The mutants of the sources as they are. To find them takes as long as many seeds, so they are
 * kept beside the build until a source or a rule changes.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { globSync } from 'tinyglobby';
import { findMutants } from './find.js';
import type { Mutant } from './mutant.js';
import { changedFiles, readSources } from './sources.js';

const TOOL = fileURLToPath(new URL('.', import.meta.url));
const KEPT = fileURLToPath(new URL('../../mutants.json', import.meta.url));

/** The files of this tool that decide which mutants there are. */
const FINDERS = ['{find,harmless,mutant,purity,sources}.js', 'rules/*.js'];

interface Kept {
  readonly hash: string;
  readonly mutants: readonly Mutant[];
}

export function knownMutants(root: string): readonly Mutant[] {
  const hash = createHash('sha256');
  for (const name of globSync(FINDERS, { cwd: TOOL }).sort()) hash.update(read(TOOL, name));
  for (const name of changedFiles(root)) hash.update(name).update(read(root, name));
  const now = hash.digest('hex');
  if (existsSync(KEPT)) {
    const kept = JSON.parse(readFileSync(KEPT, 'utf8')) as Kept;
    if (kept.hash === now) return kept.mutants;
  }
  const mutants = findMutants(readSources(root));
  writeFileSync(KEPT, JSON.stringify({ hash: now, mutants } satisfies Kept));
  return mutants;
}

function read(folder: string, name: string): string {
  return readFileSync(join(folder, name), 'utf8');
}
