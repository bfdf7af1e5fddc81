/** Prints the results of lab tests and searches, and the story of a failure. */
import { formatCount, plural } from '../../../runtime/support/counts.js';
import { type CourseLab, labOf } from '../../labs/course.js';
import { headlineOf } from '../../labs/failure-kinds.js';
import { pathOf, type TestName } from '../../labs/lab-test.js';
import { STRICTER, TOOL_LIMIT } from '../../labs/lab-world.js';
import { isSearch } from '../../labs/search/search-test.js';
import { hanging } from '../hanging.js';
import type { Output } from '../output.js';
import { formatBytes, formatDuration } from '../quantities.js';
import { quoted } from '../sim-story.js';
import { isGoPath } from './go/course-folder.js';
import type { Explained } from './lab-worker.js';
import type { Plan } from './plan.js';
import type { FailedSeed, SearchResult } from './search-seeds.js';
import type { Outcome, RunnableTest } from './suite.js';

export interface FailedRun {
  readonly test: TestName;
  readonly seed: number;
  readonly outcome: Outcome;
}

interface SearchSummary {
  readonly lab: string;
  readonly runs: number;
  /** The first of `failedSeeds`. */
  readonly failedSeed: number | undefined;
  readonly failedSeeds: readonly number[];
}

/** The report of a user's Raft lists this many failing seeds of each test. */
const SEEDS_SHOWN = 3;

export class Report {
  readonly failures: FailedRun[] = [];
  readonly #plan: Plan;
  readonly #output: Output;
  readonly #tests: { test: string; runs: number; failedSeeds: number[] }[] = [];
  readonly #searches: SearchSummary[] = [];
  /** The first run with each distinct failure of the searches. */
  #distinct: FailedSeed[] = [];
  #story: object | undefined;
  #lab: CourseLab | undefined;
  #firstLink: string | undefined;

  constructor(plan: Plan, output: Output) {
    this.#plan = plan;
    this.#output = output;
    for (const note of plan.notes) this.remark(note);
  }

  get hasPassed(): boolean {
    return this.failures.length === 0 && this.#searches.every((it) => it.failedSeed === undefined);
  }

  /** The failures that the course's own checks have too. */
  get courseFailures(): FailedRun[] {
    return this.failures
      .filter(({ outcome }) => !outcome.passesCourse)
      .map((run) =>
        run.outcome.isCourseLimit ? { ...run, outcome: { ...run.outcome, isLimit: true } } : run,
      );
  }

  /** Prints a test's outcomes, which are in the order of the plan's seeds. */
  add(test: RunnableTest, outcomes: readonly Outcome[]): void {
    const { seeds, file, showsStatistics } = this.#plan;
    const output = this.#output;
    const failed = outcomes
      .map((outcome, at) => ({ test, outcome, seed: seeds[at] as number }))
      .filter(({ outcome }) => outcome.failure !== undefined);
    this.#tests.push({
      test: pathOf(test),
      runs: seeds.length,
      failedSeeds: failed.map((it) => it.seed),
    });
    for (const run of failed) this.failures.push(run);
    this.#firstLink ??= outcomes[0]?.link;
    if (showsStatistics) output.print(statistics(test, outcomes, failed.length));
    else {
      this.#introduce(labOf(test));
      const share =
        failed.length > 0 && seeds.length > 1
          ? `, in ${failed.length} of ${seeds.length} seeds`
          : '';
      output.print(`  ${this.#verdict(failed.map((it) => it.outcome))}  ${test.name}${share}`);
    }
    for (const { seed, outcome } of file === undefined ? failed : failed.slice(0, SEEDS_SHOWN)) {
      const { failure, millis, link } = outcome;
      if (file !== undefined) {
        const label = outcome.passesCourse && !failure?.includes(STRICTER) ? STRICTER : '';
        output.print(hanging(' '.repeat(10), `seed ${seed}: ${failure}${label}`, output.columns));
        continue;
      }
      output.print(`    SEED=${seed} after ${(millis / 1000).toFixed(3)} s: ${failure}`);
      output.print(`    Repeat: ${this.#repeatCommand(pathOf(test), seed)}`);
      if (link !== undefined) output.print(`    Watch:  ${link}`);
    }
  }

  addSearch(test: TestName, { runs, failed }: SearchResult): void {
    const [first] = failed;
    const output = this.#output;
    if (this.#searches.length === 0)
      output.print(output.colours.bold('Search for bugs, stricter than the course'));
    const lab = labOf(test).id;
    const failedSeeds = failed.map(({ seed }) => seed);
    this.#searches.push({ lab, runs, failedSeed: first?.seed, failedSeeds });
    const more = failed.length > 1 ? `, and ${failed.length - 1} more in ${runs} runs` : '';
    const result = first
      ? `${first.invariant === TOOL_LIMIT ? 'a limit' : 'a failure'} with seed ${first.seed}${more}`
      : `no violation in ${plural(runs, 'run')}`;
    output.print(`  ${this.#seedsVerdict(failed)}  ${lab}: ${result}`);
  }

  /** A single kind of failure needs no list, because its story follows. */
  addDistinctFailures(kinds: readonly (readonly [FailedSeed, ...FailedSeed[]])[]): void {
    const output = this.#output;
    this.#distinct = kinds.map(([first]) => first);
    if (kinds.length < 2) return;
    output.print(`\n${output.colours.bold('Distinct failures, the most severe first')}`);
    for (const [at, runs] of kinds.entries()) {
      const [first] = runs;
      const text = `${headlineOf(first)}, in ${plural(runs.length, 'run')}: ${first.detail}`;
      const name = `${labOf(first.test).id}/${first.test.name}`;
      output.print(hanging(`  ${at + 1}. `, text, output.columns));
      output.print(`     ${this.#repeatCommand(name, first.seed)}`);
    }
  }

  addStory(test: TestName, { run, lines, violation, headline }: Explained, link: string): void {
    const output = this.#output;
    const name = `${labOf(test).id}/${test.name}`;
    const title = isSearch(test)
      ? `The shortest failure: ${name}, seed ${run.seed}. ` +
        'The search delays timers and repeats old messages.'
      : `The story of ${name}, seed ${run.seed}:`;
    const repeat = this.#repeatCommand(name, run.seed);
    output.print(`\n${output.colours.bold(hanging('', title, output.columns))}`);
    for (const line of lines) {
      output.print(
        line.startsWith(headline)
          ? output.colours.red(headline) + line.slice(headline.length)
          : line,
      );
    }
    output.print(`Every step: ${repeat} --steps\nPlayground: ${link}`);
    if (this.#plan.file !== undefined && isGoPath(this.#plan.file))
      this.remark('That file contains your solution, so do not publish it.');
    this.#story = { test: pathOf(test), seed: run.seed, ...violation, story: lines, repeat, link };
  }

  finish(elapsedMs: number): void {
    const { seeds, searches, file, showsStatistics } = this.#plan;
    const output = this.#output;
    const { hasPassed, failures, courseFailures } = this;
    output.report({
      passed: hasPassed,
      passedCourse: this.#tests.length === 0 ? undefined : courseFailures.length === 0,
      tests: this.#tests,
      searches: this.#searches,
      searchFailures: this.#distinct.map(({ test, seed, invariant, detail }) => {
        return { test: pathOf(test), seed, invariant, detail };
      }),
      failure: this.#story,
    });
    const { length } = this.#tests;
    const runs = plural(length * seeds.length, 'run');
    const summary = (some: readonly FailedRun[]): string => {
      const limits = some.filter(({ outcome }) => outcome.isLimit).length;
      const rest = limits === 0 ? '' : `, ${limits} cannot run`;
      return `${plural(length, 'test')}, ${runs}, ${some.length - limits} failed${rest}`;
    };
    if (showsStatistics) {
      output.print(summary(failures));
      return;
    }
    output.print('');
    const stricter = failures.length - courseFailures.length;
    if (searches.length === 0 && stricter === 0)
      output.print(`${summary(failures)}, in ${formatDuration(elapsedMs)}`);
    else if (length > 0) {
      const verdict = this.#verdict(courseFailures.map((it) => it.outcome));
      output.print(`The course's tests:  ${verdict} (${summary(courseFailures)})`);
    }
    if (stricter > 0) {
      const where = `${plural(stricter, 'run')} that the course's own checks accept`;
      output.print(`The stricter checks: ${output.colours.red('FAILED')} in ${where}`);
    }
    if (searches.length > 0) output.print(`The stricter search: ${this.#searchVerdict()}`);
    if (!hasPassed || file !== undefined) return;
    // A student who forgets the file must not take this result for their own.
    if (this.#plan.tests.every(({ lab }) => lab === 'raft'))
      output.print("This was Conclave's Raft. To test your own, add its file: ./raft.ts");
    if (this.#firstLink !== undefined) output.print(`Watch: ${this.#firstLink}`);
    if (seeds.length === 1 && searches.length === 0) {
      const dashes = this.#plan.command.endsWith('--') ? '-- ' : '';
      this.remark(`One seed can miss a rare bug. For more, add: ${dashes}--seeds 1..20`);
    }
  }

  remark(text: string): void {
    this.#output.narrate(this.#output.colours.dim(hanging('', text, this.#output.columns)));
  }

  #searchVerdict(): string {
    if (this.#searches.length === 0) return 'starts when the tests above pass';
    const verdict = this.#seedsVerdict(this.#distinct);
    const failed = this.#searches.filter(({ failedSeed }) => failedSeed !== undefined);
    if (failed.length > 0) return `${verdict} in ${failed.map(({ lab }) => lab).join(', ')}`;
    const runs = this.#searches.reduce((sum, it) => sum + it.runs, 0);
    const labs = this.#searches.map(({ lab }) => lab).join(', ');
    return `${verdict} (no violation in ${plural(runs, 'run')} of ${labs})`;
  }

  #seedsVerdict(failed: readonly FailedSeed[]): string {
    return this.#verdict(failed.map(({ invariant }) => ({ isLimit: invariant === TOOL_LIMIT })));
  }

  #verdict(failures: readonly Pick<Outcome, 'isLimit'>[]): string {
    const { green, yellow, red } = this.#output.colours;
    if (failures.length === 0) return green('passed');
    return failures.every(({ isLimit }) => isLimit) ? yellow('cannot run') : red('FAILED');
  }

  #introduce(lab: CourseLab): void {
    if (lab === this.#lab) return;
    this.#lab = lab;
    this.#output.print(this.#output.colours.bold(`Lab ${lab.id}: ${lab.title}`));
    if (lab.caveat !== undefined) this.remark(lab.caveat);
  }

  #repeatCommand(test: string, seed: number): string {
    const { command, file, threadTests, bug, checksInvariants } = this.#plan;
    const options = [
      threadTests && '--threads',
      bug && `--bug ${bug}`,
      !checksInvariants && '--no-oracle',
    ];
    return [command, test, file && quoted(file), `--seed ${seed}`, ...options]
      .filter(Boolean)
      .join(' ');
  }
}

/** The means of what the labs print: seconds, servers, calls, bytes, commands. */
function statistics(test: RunnableTest, outcomes: readonly Outcome[], failed: number): string {
  const { length } = outcomes;
  const mean = (of: (outcome: Outcome) => number | undefined): number => {
    return outcomes.reduce((sum, outcome) => sum + (of(outcome) ?? 0), 0) / length;
  };
  const isCounted = outcomes[0]?.calls !== undefined;
  const traffic = [
    `${formatCount(Math.round(mean((it) => it.calls)))} calls`.padStart(13),
    formatBytes(Math.round(mean((it) => it.bytes))).padStart(11),
  ];
  const longest = Math.max(...outcomes.map((outcome) => outcome.millis));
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
