/**
 * `npm run conformance`: runs many seeds of each lab test and prints one line per test. For each
 * failing seed it prints the error and the command that reproduces it, and it exits with 1.
 */
import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { Piscina } from 'piscina';
import { formatBytes, formatCount } from '../../src/tools/cli/quantities.js';
import { LAB_TESTS } from './labs.js';
import type { SeedTask, SeedVerdict } from './run-seed.js';
import type { LabTest } from './suite.js';

const USAGE = `npm run conformance -- [options] [tests]

Runs the tests of the MIT labs (6.824, 6.5840) in virtual time. Select tests by name (Backup),
by lab (raft) or by part (raft/B). By default, all tests run.

  --seeds A..B   the seeds of each test (1..20)
  --seed N       one seed
  --jobs N       threads (${availableParallelism()})
  --threads      run one seed in real time on worker threads, for the tests that support it
  --bug BUG      inject a bug from 'conclave sim --list' or test/conformance/raft/lab-bugs.ts, to
                 see which tests catch it (alias: --zoo)
  --no-oracle    disable the Raft invariants, leaving only the labs' own checks
  --trace FILE   write every event as JSON lines; needs a single test and seed
  --list         list the tests`;

interface Plan {
  readonly tests: readonly LabTest[];
  readonly first: number;
  readonly last: number;
  readonly jobs: number;
  readonly onThreads: boolean;
  readonly bug: string | undefined;
  readonly checksInvariants: boolean;
  readonly trace: string | undefined;
}

class UsageError extends Error {}

function readArguments(): Plan | undefined {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      seeds: { type: 'string' },
      seed: { type: 'string' },
      jobs: { type: 'string' },
      threads: { type: 'boolean' },
      bug: { type: 'string' },
      zoo: { type: 'string' },
      'no-oracle': { type: 'boolean' },
      trace: { type: 'string' },
      list: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  const onThreads = values.threads === true;
  const named = positionals.length === 0 ? LAB_TESTS : positionals.flatMap(testsNamed);
  const tests = named.filter((test) => !onThreads || test.runOnThreads !== undefined);
  if (values.help) process.stdout.write(`${USAGE}\n`);
  if (values.list) for (const test of tests) process.stdout.write(`${pathOf(test)}\n`);
  if (values.help || values.list) return undefined;
  const { first, last } = rangeOf(values.seeds ?? values.seed ?? (onThreads ? '1' : '1..20'));
  const { trace, zoo, bug = zoo } = values;
  const checksInvariants = !values['no-oracle'];
  if (trace !== undefined && (tests.length > 1 || first !== last)) {
    throw new UsageError('--trace takes one test and one seed');
  }
  if (onThreads && (bug !== undefined || trace !== undefined || !checksInvariants)) {
    throw new UsageError('--threads cannot be combined with --bug, --trace or --no-oracle');
  }
  const jobs = wholeNumber(values.jobs ?? String(availableParallelism()));
  return { tests, first, last, jobs, onThreads, bug, checksInvariants, trace };
}

function testsNamed(name: string): readonly LabTest[] {
  const found = LAB_TESTS.filter((test) => {
    return [test.lab, `${test.lab}/${test.part}`, test.name, pathOf(test)].includes(name);
  });
  if (found.length === 0) throw new UsageError(`there is no test '${name}'; see --list`);
  return found;
}

function pathOf({ lab, part, name }: LabTest): string {
  return `${lab}/${part}/${name}`;
}

function rangeOf(text: string): { readonly first: number; readonly last: number } {
  const [first = '', last = first, ...more] = text.split('..');
  const range = { first: wholeNumber(first), last: wholeNumber(last) };
  if (more.length > 0 || range.last < range.first) {
    throw new UsageError(`'${text}' is no range of seeds such as 1..100`);
  }
  return range;
}

function wholeNumber(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new UsageError(`'${text}' is no whole number`);
  return Number(text);
}

function seedsOf({ first, last }: Plan): readonly number[] {
  return Array.from({ length: last - first + 1 }, (_, offset) => first + offset);
}

/** Runs every seed of every test; how many failed. */
async function runAll(plan: Plan): Promise<number> {
  let failed = 0;
  if (plan.onThreads) {
    for (const test of plan.tests) failed += report(test, plan, await runInRealTime(test, plan));
    return failed;
  }
  const pool = new Piscina<SeedTask, SeedVerdict>({
    filename: new URL('./run-seed.js', import.meta.url).href,
    maxThreads: Math.max(1, plan.jobs),
    atomics: 'disabled',
  });
  try {
    for (const test of plan.tests) failed += report(test, plan, await runInPool(test, plan, pool));
  } finally {
    await pool.destroy();
  }
  return failed;
}

function runInPool(
  test: LabTest,
  plan: Plan,
  pool: Piscina<SeedTask, SeedVerdict>,
): Promise<readonly SeedVerdict[]> {
  const path = pathOf(test);
  const { bug, checksInvariants, trace } = plan;
  const isTraced = trace !== undefined;
  return Promise.all(
    seedsOf(plan).map((seed) => pool.run({ path, seed, bug, checksInvariants, isTraced })),
  );
}

/** One after another: each has threads of its own. */
async function runInRealTime(test: LabTest, plan: Plan): Promise<readonly SeedVerdict[]> {
  const verdicts: SeedVerdict[] = [];
  for (const seed of seedsOf(plan)) {
    const outcome = await test.runOnThreads?.(seed);
    if (outcome !== undefined) verdicts.push({ seed, outcome });
  }
  return verdicts;
}

/** Prints what became of a test; how many seeds failed. */
function report(test: LabTest, plan: Plan, verdicts: readonly SeedVerdict[]): number {
  const failures = verdicts.filter(({ outcome }) => outcome.failure !== undefined);
  process.stdout.write(`${describe(test, verdicts, failures.length)}\n`);
  for (const { seed, outcome } of failures) {
    const { millis, failure } = outcome;
    process.stdout.write(
      `  SEED=${seed} after ${(millis / 1000).toFixed(3)} s: ${failure}\n` +
        `  npm run conformance -- ${test.name} --seed ${seed}${optionsOf(plan)}\n`,
    );
  }
  const text = verdicts[0]?.trace;
  if (plan.trace !== undefined && text !== undefined) writeFileSync(plan.trace, text);
  return failures.length;
}

function optionsOf({ onThreads, bug, checksInvariants }: Plan): string {
  const zoo = bug === undefined ? '' : ` --bug ${bug}`;
  return `${onThreads ? ' --threads' : ''}${zoo}${checksInvariants ? '' : ' --no-oracle'}`;
}

/** The means of what the labs print: seconds, servers, calls, bytes, commands. */
function describe(test: LabTest, verdicts: readonly SeedVerdict[], failed: number): string {
  const { length } = verdicts;
  const mean = (of: (outcome: SeedVerdict['outcome']) => number | undefined): number => {
    return verdicts.reduce((sum, { outcome }) => sum + (of(outcome) ?? 0), 0) / length;
  };
  const isCounted = verdicts[0]?.outcome.calls !== undefined;
  const traffic = [
    `${formatCount(Math.round(mean((it) => it.calls)))} calls`.padStart(13),
    formatBytes(Math.round(mean((it) => it.bytes))).padStart(11),
  ];
  const longest = Math.max(...verdicts.map(({ outcome }) => outcome.millis));
  return [
    pathOf(test).padEnd(34),
    `${length - failed}/${length} ${failed === 0 ? 'passed' : 'FAILED'}`.padEnd(15),
    `${test.servers} servers`,
    `${(mean((it) => it.millis) / 1000).toFixed(1)} s`.padStart(8),
    `(at most ${(longest / 1000).toFixed(1)})`.padStart(17),
    ...(isCounted ? traffic : []),
    `${formatCount(Math.round(mean((it) => it.operations)))} commands`.padStart(15),
  ].join(' ');
}

function isUsage(error: unknown): error is Error {
  return (
    error instanceof UsageError ||
    (error as { code?: string }).code?.startsWith('ERR_PARSE') === true
  );
}

// The reader may close the pipe early, as `| head` does.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error;
  process.exit();
});
try {
  const plan = readArguments();
  if (plan !== undefined) {
    const failed = await runAll(plan);
    const runs = plan.tests.length * seedsOf(plan).length;
    process.stdout.write(`${plan.tests.length} tests, ${runs} runs, ${failed} failed\n`);
    process.exitCode = failed > 0 ? 1 : 0;
  }
} catch (error) {
  if (!isUsage(error)) throw error;
  process.stderr.write(`${error.message}\n\n${USAGE}\n`);
  process.exitCode = 2;
}
