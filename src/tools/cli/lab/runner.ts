/**
 * Runs `conclave lab`: the course's tests, then the searches, and then the story of one failure.
 */
import { setMaxListeners } from 'node:events';
import { usage } from '../../../runtime/support/errors.js';
import { labOf } from '../../labs/course.js';
import { distinctFailures } from '../../labs/failure-kinds.js';
import { pathOf, type TestName } from '../../labs/lab-test.js';
import { isGoCode, type UserCode } from '../../labs/user-raft.js';
import { PAGE } from '../../live/page-file.js';
import { LINE_CHARS } from '../../sim/story/diagram.js';
import type { ExitCode } from '../command.js';
import type { LabInvocation } from '../commands/lab.js';
import type { Output } from '../output.js';
import { BusyLoop } from './go/busy-loop.js';
import { isGoPath } from './go/course-folder.js';
import { LabPool } from './lab-pool.js';
import type { Jobs } from './lab-worker.js';
import { type Caller, type Plan, readPlan, type Search } from './plan.js';
import { writeRaftPage } from './raft-page.js';
import { Report } from './report.js';
import { type FailedSeed, runSearch, searchToExplain } from './search-seeds.js';
import { writeSkeleton } from './skeleton.js';
import type { Outcome } from './suite.js';

/** The runs that are queued ahead for each thread, so that a slow test leaves no thread idle. */
const RUNS_AHEAD = 8;
/** A failure after so many commands or so much time is long. The search may find a shorter one. */
const LONG = { commands: 10, millis: 15_000 };

/** The commands that the report prints must work in the way that this one was started. */
function defaultCaller(): Caller {
  const { npm_command: npm, npm_package_name: name } = process.env;
  if (npm === 'start' && name === 'conclave') return { command: 'npm run lab --' };
  return { command: npm === undefined ? 'conclave lab' : 'npx conclave lab' };
}

export async function runLab(
  invocation: LabInvocation,
  caller = defaultCaller(),
): Promise<ExitCode> {
  const { operands, values, output, signal } = invocation;
  if (operands[0] === 'init') return writeSkeleton(operands.slice(1), caller, output);
  const plan = readPlan(invocation, caller);
  if (values.list) {
    output.report({ tests: plan.tests.map(pathOf) });
    output.print(plan.tests.map(pathOf).join('\n'));
    return 0;
  }
  if (operands.length === 0 && !caller.showsStatistics) {
    const { command } = caller;
    throw usage(`name a lab, as in '${command} 3A', or start your own Raft with '${command} init'`);
  }
  const code = plan.file === undefined ? undefined : await compile(plan.file, invocation);
  return await new LabRunner(plan, code, output, signal).run();
}

async function compile(file: string, { output, signal }: LabInvocation): Promise<UserCode> {
  if (!isGoPath(file)) return await (await import('./compile-raft.js')).compileRaft(file);
  // The first build compiles Go's standard library, and may take half a minute.
  output.progress().update({ phase: 'building', done: 0, total: 1, unit: 'builds', detail: file });
  try {
    return await (await import('./go/build-raft.js')).buildGoRaft(file, signal);
  } finally {
    output.close();
  }
}

function* goNotes(variables: object): Generator<string> {
  const names = Object.keys(variables).sort();
  if (names.length > 0)
    yield `To repeat these runs, give ${names.join(' and ')} the same value. A page contains it.`;
  yield 'Conclave does not detect data races, so also run `go test -race`.';
}

class LabRunner {
  readonly #plan: Plan;
  readonly #code: UserCode | undefined;
  readonly #output: Output;
  readonly #signal: AbortSignal;
  readonly #report: Report;
  readonly #pool: LabPool;

  constructor(plan: Plan, code: UserCode | undefined, output: Output, signal: AbortSignal) {
    this.#plan = plan;
    this.#code = code;
    this.#output = output;
    this.#signal = signal;
    // Each queued run listens to the signal.
    setMaxListeners(0, signal);
    this.#report = new Report(plan, output);
    const { bug, checksInvariants, trace, jobs } = plan;
    const lineChars = Math.min(LINE_CHARS, output.columns);
    const settings = { code, lineChars, bug, checksInvariants, isTraced: trace !== undefined };
    this.#pool = new LabPool(settings, jobs, signal);
  }

  async run(): Promise<ExitCode> {
    const { tests, searches, seeds, steps, threadTests, showsStatistics } = this.#plan;
    try {
      const only = tests[0] ?? searches[0]?.test;
      if (steps && only)
        this.#output.print(`${(await this.#call('transcribe', only, seeds)).join('\n')}\n`);
      await this.#runTests();
      const { courseFailures, failures } = this.#report;
      const first = [...courseFailures, ...failures].find(({ test }) => test.lab === 'raft');
      const failed =
        (await this.#runSearches(first?.outcome)) ??
        (first && { test: first.test, seeds: [first.seed] });
      if (failed && !threadTests && !showsStatistics) await this.#explain(failed);
    } finally {
      this.#output.close();
      await this.#pool.destroy();
    }
    this.#report.finish(performance.now());
    if (isGoCode(this.#code))
      for (const note of goNotes(this.#pool.variables)) this.#report.remark(note);
    return this.#report.hasPassed ? 0 : 1;
  }

  /**
   * Each part of a user's Raft builds on the one before, so the first part that fails is the last.
   * A stricter check does not end the run, because the user needs the course's verdict.
   */
  async #runTests(): Promise<void> {
    const { tests, file } = this.#plan;
    if (file === undefined) return await this.#runGroup(tests);
    for (const lab of new Set(tests.map(labOf))) {
      if (this.#report.courseFailures.length === 0)
        await this.#runGroup(tests.filter((it) => labOf(it) === lab));
      else this.#report.remark(`Lab ${lab.id} is skipped, because an earlier part has not passed.`);
    }
  }

  async #runGroup(tests: Plan['tests']): Promise<void> {
    const { seeds, jobs, threadTests, trace } = this.#plan;
    const runs = tests.flatMap((test) => {
      return seeds.map(
        (seed) => () => test.runOnThreads?.(seed) ?? this.#call('run', test, [seed]),
      );
    });
    // A run in real time has threads of its own, and must not compete with another one.
    const results = inOrder(runs, threadTests ? 1 : RUNS_AHEAD * jobs);
    let done = 0;
    for (const test of tests) {
      const outcomes: Outcome[] = [];
      while (outcomes.length < seeds.length) {
        this.#progress('testing', test.name, done++, runs.length);
        outcomes.push((await results.next()).value as Outcome);
      }
      this.#report.add(test, outcomes);
      const text = outcomes[0]?.trace;
      if (trace !== undefined && text !== undefined) this.#output.writeFile('trace', trace, text);
    }
  }

  /** Returns the search that gets the story, if any. */
  async #runSearches(failedTest: Outcome | undefined): Promise<Search | undefined> {
    const failed: FailedSeed[] = [];
    for (const search of this.#plan.searches.filter(({ test }) => this.#isWorthSearching(test))) {
      const { test, seeds } = search;
      const result = await runSearch(search, this.#plan.jobs, (seed, done) => {
        this.#progress('searching', labOf(test).id, done, seeds.length);
        return this.#call('search', test, [seed]);
      });
      failed.push(...result.failed);
      if (failed[0]?.busyLoop && !failedTest) throw failed[0].busyLoop;
      this.#report.addSearch(test, result);
    }
    this.#report.addDistinctFailures(distinctFailures(failed));
    return searchToExplain(failed, isGoCode(this.#code), failedTest);
  }

  /** True if the course's tests of that part have passed, or if the first failure is long. */
  #isWorthSearching(search: TestName): boolean {
    const { courseFailures } = this.#report;
    const { outcome } = courseFailures.find(({ test }) => labOf(test) === labOf(search)) ?? {};
    if (outcome) return outcome.operations >= LONG.commands || outcome.millis >= LONG.millis;
    // On a user's Raft, the tests after a failed part have not run.
    return !this.#plan.file || courseFailures.every(({ test }) => test.part > search.part);
  }

  async #explain({ test, seeds }: Search): Promise<void> {
    const { file } = this.#plan;
    this.#progress('explaining', test.name, 0, 1);
    const explained = await this.#call('explain', test, seeds).catch((error: Error) => {
      // A run that is only tried for a shorter story must not hide the failure.
      if (!(error.cause instanceof BusyLoop)) throw error;
      return this.#call('explainWhole', test, seeds);
    });
    if (explained === undefined) return;
    const code = this.#pool.codeForPage();
    const page = file && code ? writeRaftPage(file, code) : PAGE.href;
    this.#report.addStory(test, explained, page + explained.fragment);
  }

  #progress(phase: string, detail: string, done: number, total: number): void {
    this.#signal.throwIfAborted();
    this.#output.progress().update({ phase, done, total, unit: 'runs', detail });
  }

  #call<J extends keyof Jobs>(
    job: J,
    test: TestName,
    seeds: readonly number[],
  ): Promise<ReturnType<Jobs[J]>> {
    return this.#pool.call(job, test, seeds);
  }
}

/** Yields the results in order, with at most `ahead` tasks in flight. */
async function* inOrder<T>(tasks: readonly (() => Promise<T>)[], ahead: number): AsyncGenerator<T> {
  const queue: Promise<T>[] = [];
  for (const task of tasks) {
    const result = task();
    // The caller may stop before it awaits this result.
    result.catch(() => {});
    if (queue.push(result) >= ahead) yield await (queue.shift() as Promise<T>);
  }
  yield* queue;
}
