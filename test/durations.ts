/**
 * The expected durations of test files, from `durations.json`. They decide which files share a
 * process and which start first, so a wrong value costs only time. The file lists only the files
 * that take much longer than the usual one of their suite.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { COMPILED, nameOf, ROOT, type Suite, suiteOf } from './suites.js';

const FILE = join(ROOT, 'test', 'durations.json');
const USUAL_SECONDS: Record<Suite, number> = {
  quick: 0.2,
  system: 2,
  extended: 20,
  windows: 20,
  long: 3600,
};
const LISTED_SECONDS_MIN = 1;

const recorded: Record<string, number> = JSON.parse(readFileSync(FILE, 'utf8'));

export function expectedSeconds(path: string): number {
  return recorded[nameOf(path)] ?? USUAL_SECONDS[suiteOf(path)];
}

/** Replaces the durations of the given files, by name, and forgets deleted files. */
export function recordDurations(measured: ReadonlyMap<string, number>): void {
  const listed = [...new Map([...Object.entries(recorded), ...measured])]
    .filter(([name]) => existsSync(join(COMPILED, name)))
    .filter(([name, seconds]) => {
      return seconds >= Math.max(LISTED_SECONDS_MIN, 2 * USUAL_SECONDS[suiteOf(name)]);
    })
    .map(([name, seconds]) => [name, Math.round(seconds)] as const)
    .sort(([a], [b]) => (a < b ? -1 : 1));
  writeFileSync(FILE, `${JSON.stringify(Object.fromEntries(listed), null, 2)}\n`);
}
