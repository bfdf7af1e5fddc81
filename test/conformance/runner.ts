/** Runs the lab tests that a command line selects. Exits with 1 if a test fails. */
import { Piscina } from 'piscina';
import { messageOf } from '../../src/runtime/support/errors.js';
import { Output } from '../../src/tools/cli/output.js';
import { COURSE, labOf } from '../../src/tools/labs/course.js';
import { pathOf } from '../../src/tools/labs/lab-test.js';
import { type NpmScript, type Plan, readPlan, refuseNpmOptions } from './plan.js';
import { Report } from './report.js';
import type { SeedTask } from './run-seed.js';
import type { Outcome, RunnableTest } from './suite.js';

/** The runs that are queued ahead for each thread, so that a slow test leaves no thread idle. */
const RUNS_AHEAD = 8;

export async function main(script: NpmScript): Promise<void> {
  // The reader may close the pipe early, as `| head` does.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error;
    process.exit();
  });
  const output = new Output(process, { json: false, quiet: false, verbose: false, plain: false });
  try {
    refuseNpmOptions(process.env);
    const plan = readPlan(script, process.argv.slice(2));
    if (typeof plan === 'string') output.print(plan);
    else process.exitCode = (await runAll(plan, output)) > 0 ? 1 : 0;
  } catch (error) {
    if (!/^(USAGE|OUTPUT|ERR_PARSE)/.test((error as { code?: string }).code ?? '')) throw error;
    output.log(`${messageOf(error)}\nOptions follow '--'. See: npm run ${script} -- --help`);
    process.exitCode = 2;
  }
}

/** Runs every seed of every test, and returns the number of failed runs. */
async function runAll(plan: Plan, output: Output): Promise<number> {
  const { seeds, jobs, onThreads, bug, checksInvariants, trace } = plan;
  const tests = COURSE.flatMap((lab) => plan.tests.filter((test) => labOf(test) === lab));
  const report = new Report(plan, output);
  const pool = new Piscina<SeedTask, Outcome>({
    filename: new URL('./run-seed.js', import.meta.url).href,
    minThreads: 0,
    maxThreads: jobs,
    idleTimeout: Number.POSITIVE_INFINITY,
    atomics: 'disabled',
  });
  const options = { bug, checksInvariants, isTraced: trace !== undefined };
  const start = (test: RunnableTest, seed: number): Promise<Outcome> => {
    if (onThreads && test.runOnThreads) return test.runOnThreads(seed);
    return pool.run({ path: pathOf(test), seed, ...options });
  };
  const runs = tests.flatMap((test) => seeds.map((seed) => () => start(test, seed)));
  // A run in real time has threads of its own, and must not compete with another one.
  const queueLength = onThreads ? 1 : RUNS_AHEAD * jobs;
  const queue: Promise<Outcome>[] = [];
  let done = 0;
  try {
    for (const test of tests) {
      const outcomes: Outcome[] = [];
      for (; outcomes.length < seeds.length; done++) {
        output
          .progress()
          .update({ phase: 'testing', done, total: runs.length, unit: 'runs', detail: test.name });
        for (const run of runs.slice(done + queue.length, done + queueLength)) queue.push(run());
        outcomes.push((await queue.shift()) as Outcome);
      }
      report.add(test, outcomes);
      const text = outcomes[0]?.trace;
      if (trace !== undefined && text !== undefined) output.writeFile('trace', trace, text);
    }
  } finally {
    output.close();
    await Promise.allSettled([...queue, pool.destroy()]);
  }
  report.finish(performance.now());
  return report.failed;
}
