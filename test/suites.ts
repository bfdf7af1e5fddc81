/**
 * Finds the test files. The file name selects the suite: `x.test.ts` for `npm test`,
 * `x.system.test.ts` for `npm run test:system`, and likewise for `extended` and `long`.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { isAbsolute, join, relative, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ROOT = fileURLToPath(new URL('../../', import.meta.url));
export const COMPILED = join(ROOT, 'dist', 'test');
export const TSC = join(ROOT, 'node_modules', 'typescript-7', 'bin', 'tsc');

const MINUTE = 60_000;
/** How long a test may print nothing: far longer than any needs, also on a busy machine. */
export const SILENT_MS = {
  quick: 5 * MINUTE,
  system: 5 * MINUTE,
  extended: 5 * MINUTE,
  // An extended test runs these under Wine. They time out first, so that it can say which one hung.
  windows: 4 * MINUTE,
  long: 60 * MINUTE,
};
export type Suite = keyof typeof SILENT_MS;

export function suiteOf(path: string): Suite {
  const suites = Object.keys(SILENT_MS) as Suite[];
  return suites.find((suite) => path.endsWith(`.${suite}.test.js`)) ?? 'quick';
}

/**
 * A file such as `x.alone.system.test.ts` creates its own load, so no other test runs beside it.
 */
export function runsAlone(path: string): boolean {
  return path.endsWith(`.alone.${suiteOf(path)}.test.js`);
}

/** The number of jobs at a time. Tests of processes often wait for a timer or a disk. */
export function concurrencyOf(suite: Suite): number {
  return Math.max(2, availableParallelism() + (suite === 'system' || suite === 'extended' ? 1 : 0));
}

/** The name of a compiled test file in reports, such as `actors/actor.test.js`. */
export function nameOf(path: string): string {
  return relative(COMPILED, path).replaceAll(sep, '/');
}

/** Whether the file is a system test that imports `repeats.ts`. */
function hasRepeats(path: string): boolean {
  return suiteOf(path) === 'system' && readFileSync(path, 'utf8').includes("/repeats.js';");
}

/** Lists the sources, because the compiled form of a deleted file may still exist. */
export function filesOf(suite: Suite): string[] {
  return (readdirSync(join(ROOT, 'test'), { recursive: true }) as string[])
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => join(COMPILED, name.replace(/ts$/, 'js')))
    .filter((path) => suiteOf(path) === suite || (suite === 'extended' && hasRepeats(path)))
    .sort();
}

/** Accepts the source of a test file or folder too. */
export function compiledPathOf(given: string): string {
  const path = resolve(given);
  const name = relative(join(ROOT, 'test'), path);
  return name.startsWith('..') || isAbsolute(name)
    ? path
    : join(COMPILED, name.replace(/\.ts$/, '.js'));
}

/** Returns the file itself, or the suite's files below a folder. */
export function filesAt(path: string, suite: Suite): string[] {
  const below = filesOf(suite).filter((file) => file.startsWith(path + sep));
  return below.length > 0 ? below : [path];
}
