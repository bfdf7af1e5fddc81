/**
 * Runs the compiled tests and prints the counts, the failures and the skipped tests. The file name
 * selects the suite: `x.test.ts` for `npm test`, `x.system.test.ts` for `npm run test:system`, and
 * likewise for `extended` and `long`.
 *
 *     node dist/test/run.js [system | extended | long] [FILE | FOLDER…]
 *
 * Each file runs in its own process, so a leak, crash or hang cannot affect other files. The counts
 * are saved in `dist/test/results.json`, and tap's output in `dist/test/results.tap`.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join, relative, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { inspect } from 'node:util';
import { endAll, type FileRun, runFile } from './run-file.js';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));
const COMPILED = join(ROOT, 'dist', 'test');

const MINUTE = 60_000;
/** How long a test may print nothing: far longer than any needs, also on a busy machine. */
const SILENT_MS = {
  quick: 5 * MINUTE,
  system: 5 * MINUTE,
  extended: 5 * MINUTE,
  // An extended test runs these under Wine. They time out first, so that it can say which one hung.
  windows: 4 * MINUTE,
  long: 60 * MINUTE,
};
type Suite = keyof typeof SILENT_MS;

function suiteOf(name: string): Suite {
  return (
    (Object.keys(SILENT_MS) as Suite[]).find((it) => name.endsWith(`.${it}.test.js`)) ?? 'quick'
  );
}

/** Whether the file is a system test that imports `repeats.ts`. */
function hasRepeats(path: string): boolean {
  return suiteOf(path) === 'system' && readFileSync(path, 'utf8').includes("/repeats.js';");
}

/** By the sources: what was compiled of a file that is gone may still be there. */
function filesOf(suite: Suite): string[] {
  return (readdirSync(join(ROOT, 'test'), { recursive: true }) as string[])
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => join(COMPILED, name.replace(/ts$/, 'js')))
    .filter((path) => suiteOf(path) === suite || (suite === 'extended' && hasRepeats(path)))
    .sort();
}

/** Returns the file itself, or the suite's files below a folder. */
function filesAt(path: string, suite: Suite): string[] {
  const below = filesOf(suite).filter((file) => file.startsWith(path + sep));
  return below.length > 0 ? below : [path];
}

function tell(name: string, { passed, failed, failures, skipped, seconds }: FileRun): void {
  const verdict = failed === 0 ? 'ok    ' : 'not ok';
  const notes = [
    `${passed} passed`,
    ...(failed > 0 ? [`${failed} failed`] : []),
    ...(skipped.length > 0 ? [`${skipped.length} skipped`] : []),
  ];
  const time = `${seconds.toFixed(1)} s`.padStart(8);
  process.stdout.write(`${verdict} ${time}  ${name}: ${notes.join(', ')}\n`);
  for (const { name, details } of failures) {
    process.stdout.write(
      `\nnot ok: ${name}\n${inspect(details, { depth: 6, breakLength: 100 })}\n\n`,
    );
  }
}

async function runAll(paths: readonly string[], suite: Suite): Promise<FileRun[]> {
  const env = {
    ...(suite === 'extended' && { REPEATS: 'all' }),
    // Loading the source maps takes a quarter of a small file's time.
    ...(paths.length === 1 && { CONCLAVE_TEST_SOURCE_MAPS: '1' }),
  };
  const waiting = [...paths];
  const runs: FileRun[] = [];
  const worker = async (): Promise<void> => {
    for (let path = waiting.shift(); path !== undefined; path = waiting.shift()) {
      const name = relative(COMPILED, path);
      const run = await runFile(path, name, SILENT_MS[suiteOf(path)], { env });
      tell(name, run);
      runs.push(run);
    }
  };
  // Many tests wait for a timer, a disk or another process, and system tests most of all.
  const length = Math.max(2, availableParallelism() + (suite === 'system' ? 1 : 0));
  await Promise.all(Array.from({ length }, worker));
  return runs;
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => {
    endAll();
    process.exit(1);
  });
}

const [first, ...more] = process.argv.slice(2);
const suite = first === 'system' || first === 'extended' || first === 'long' ? first : 'quick';
const named = suite === 'quick' && first !== undefined ? [first, ...more] : more;
const paths =
  named.length > 0 ? named.flatMap((it) => filesAt(resolve(it), suite)) : filesOf(suite);
const runs = await runAll(paths, suite);

const sum = (of: (run: FileRun) => number) => runs.reduce((total, run) => total + of(run), 0);
const passed = sum((run) => run.passed);
const failed = sum((run) => run.failed);
const skipped = runs.flatMap((run) => run.skipped);
// All of them once more, where one looks.
for (const { name } of runs.flatMap((run) => run.failures)) {
  process.stdout.write(`not ok: ${name}\n`);
}
for (const { name, reason } of skipped) process.stdout.write(`skipped: ${name}: ${reason}\n`);
writeFileSync(join(COMPILED, 'results.tap'), runs.map(({ tap }) => tap).join('\n'));
writeFileSync(
  join(COMPILED, 'results.json'),
  `${JSON.stringify({ passed, failed, skipped: skipped.length })}\n`,
);
const total = passed + failed + skipped.length;
process.stdout.write(
  `${total} tests in ${runs.length} files: ${failed} not ok, ${skipped.length} skipped\n`,
);
process.exitCode = failed === 0 && runs.length > 0 ? 0 : 1;
