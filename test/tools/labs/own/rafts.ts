/** Compiles the source of a Raft as `conclave lab` does, and runs its tests in this process. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { compileRaft } from '../../../../src/tools/cli/lab/compile-raft.js';
import { skeletonFor } from '../../../../src/tools/cli/lab/skeleton.js';
import { raftTestsOn } from '../../../../src/tools/labs/catalog.js';
import { violationOf } from '../../../../src/tools/labs/failures.js';
import type { LabTest } from '../../../../src/tools/labs/lab-test.js';
import { ownRaft } from '../../../../src/tools/labs/own/own-bed.js';
import type { RaftCode } from '../../../../src/tools/labs/own/raft-module.js';
import type { RaftUnderTest } from '../../../../src/tools/labs/raft/raft-test.js';
import { isSearch } from '../../../../src/tools/labs/search/search-test.js';
import { ROOT } from '../../../docs/documents.js';
import type { Edit } from './mistakes.js';

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

export const EXAMPLE = read('examples/raft.ts');
export const GUIDE = read('docs/start/own-raft.md');

export function edited(source: string, edits: readonly Edit[]): string {
  return edits.reduce((text, [right, wrong]) => {
    if (!text.includes(right)) throw new Error(`the source no longer has: ${right}`);
    return text.replace(right, wrong);
  }, source);
}

export function unusualRaft(options: object): string {
  return edited(read('test/fixtures/unusual-raft.js'), [
    ['OPTIONS = {}', `OPTIONS = ${JSON.stringify(options)}`],
  ]);
}

/** Returns the skeleton after all steps of the guide. */
export function guidedRaft(file: string): string {
  const diffs = [...GUIDE.matchAll(/^- (.*)\n((?:\+ .*\n)+)/gm)];
  return edited(
    skeletonFor(file),
    diffs.map(([, old = '', added = '']) => [old, added.replace(/^\+ /gm, '')]),
  );
}

/** The first file is the entry point. Its folder has no package.json and no packages. */
export async function compile(files: Readonly<Record<string, string>>): Promise<RaftCode> {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-raft-'));
  try {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
    return await compileRaft(join(folder, Object.keys(files)[0] as string));
  } finally {
    rmSync(folder, { recursive: true });
  }
}

export async function load(files: Readonly<Record<string, string>>): Promise<RaftUnderTest> {
  return ownRaft(await compile(files));
}

/** `name` is like `B/Backup`. */
export function testOf(raft: RaftUnderTest, name: string): LabTest {
  return raftTestsOn(raft).find(({ scenario }) => scenario.name.endsWith(`/${name}`)) as LabTest;
}

/**
 * Runs one seed of the matching tests, and this many seeds of the matching searches. `isInTurn`
 * selects pairs of those, because a Raft in Go pauses only with even seeds.
 */
export function failuresOf(
  raft: RaftUnderTest,
  names: RegExp,
  searchSeeds: number,
  isInTurn: (pair: number) => boolean = () => true,
): string[] {
  const failures: string[] = [];
  for (const test of raftTestsOn(raft).filter(({ part, name }) => names.test(`${part}/${name}`))) {
    for (let seed = 1; seed <= (isSearch(test) ? searchSeeds : 1); seed++) {
      if (isSearch(test) && !isInTurn((seed - 1) >> 1)) continue;
      const violation = violationOf(test, { seed });
      if (violation) failures.push(`${test.part}/${test.name} seed ${seed}: ${violation.detail}`);
    }
  }
  return failures;
}
