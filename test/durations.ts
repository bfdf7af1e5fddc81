/**
 * The expected durations of test files, from `durations.json`. They decide which files share a
 * process and which start first, so a wrong value costs only time. Each suite has its own list,
 * because a file with repeats runs other cases in the extended suite (`repeats.ts`).
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NamedRun } from './batches.js';
import { COMPILED, nameOf, ROOT, type Suite, suiteOf } from './suites.js';

const FILE = join(ROOT, 'test', 'durations.json');
const USUAL_SECONDS: Record<Suite, number> = {
  quick: 0.2,
  system: 2,
  extended: 20,
  windows: 20,
  long: 3600,
};
/** The suites with many short files list only those that take much longer than usual. */
const LISTED_SECONDS_MIN: Partial<Record<Suite, number>> = { quick: 1, system: 4 };
/** Until they are recorded, a file's repeats count as this many times its system tests. */
const REPEATS_FACTOR = 10;

type Durations = Partial<Record<Suite, Record<string, number>>>;

const read = (): Durations => JSON.parse(readFileSync(FILE, 'utf8'));
const recorded = read();

/** A run of any suite accepts a file by name. Only the extended suite changes the file's cases. */
function listOf(path: string, suite: Suite): Suite {
  return suite === 'extended' && suiteOf(path) === 'system' ? suite : suiteOf(path);
}

export function expectedSeconds(path: string, suite = suiteOf(path)): number {
  const list = listOf(path, suite);
  const seconds = recorded[list]?.[nameOf(path)];
  if (seconds !== undefined) return seconds;
  return list === suiteOf(path) ? USUAL_SECONDS[list] : REPEATS_FACTOR * expectedSeconds(path);
}

/** Replaces the durations of the files that ran completely, and forgets deleted files. */
export function recordDurations(runs: readonly NamedRun[], suite: Suite): void {
  // In `.ci/run`, the process of the quick tests has changed the file since this one started.
  const durations = read();
  const complete = runs.filter((it) => it.failed === 0 && it.skipped.length === 0);
  for (const list of new Set(complete.map(({ name }) => listOf(name, suite)))) {
    const measured = complete
      .filter(({ name }) => listOf(name, suite) === list)
      .map(({ name, seconds }) => [name, seconds] as const);
    const listed = [...new Map([...Object.entries(durations[list] ?? {}), ...measured])]
      .filter(([name]) => existsSync(join(COMPILED, name)))
      .filter(([, seconds]) => seconds >= (LISTED_SECONDS_MIN[list] ?? 0))
      .map(([name, seconds]) => [name, Math.round(seconds)] as const)
      .sort(([a], [b]) => (a < b ? -1 : 1));
    durations[list] = Object.fromEntries(listed);
  }
  writeFileSync(FILE, `${JSON.stringify(durations, null, 2)}\n`);
}
