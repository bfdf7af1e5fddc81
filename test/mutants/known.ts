/**
 * Caches the list of mutants next to the build, because finding them is slow. The cache is rebuilt
 * when a source file or a rule changes.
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
