/** Runs `conclave sim`: executes the requested seeds and reports their failures. */

import { randomInt } from 'node:crypto';
import { accessSync, constants, existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, parse } from 'node:path';
import { pathToFileURL } from 'node:url';
import { inspectModule } from '../../runtime/loader/inspect.js';
import { bundle } from '../../runtime/platform/bundle.js';
import { isPlainFile } from '../../runtime/storage/files/plain-file.js';
import { formatCount, plural } from '../../runtime/support/counts.js';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { MODULE_FILE } from '../../runtime/support/user-module.js';
import { TraceHash } from '../../runtime/trace/hash.js';
import { INVARIANTS, invariantIdOf } from '../sim/invariants.js';
import { ACTIVE_RUNS, type Counters } from '../system-sim/coverage.js';
import type { ExitCode } from './command.js';
import type { SeedRange, SimInvocation, SimValues } from './commands/sim.js';
import { escapeMessage } from './control-characters.js';
import { printCoverage } from './coverage-text.js';
import { hanging } from './hanging.js';
import { LoopWatchdog } from './loop-watchdog.js';
import { isSameFile } from './named-files.js';
import type { Output } from './output.js';
import type { Failed } from './proof/evidence.js';
import { originOf } from './proof/origin.js';
import { formatDuration } from './quantities.js';
import type { SeedOutcome, SeedTask } from './run-seed.js';
import { SeedPool } from './seed-pool.js';
import { ALL_BUGS, BUG_SEEDS, runSeeds, type SeedResult, SeedTotals } from './seed-runs.js';
import type * as BuiltIn from './sim-built-in.js';
import type { SimCoverage } from './sim-coverage.js';
import { checkExhaustiveOptions, ExhaustivePhase } from './sim-exhaustive.js';
import type { Inspection } from './sim-module.js';
import { printStory, replayCommand, type Spelling, storyReport, storyWidth } from './sim-story.js';
import {
  NOT_DETERMINISTIC,
  NOTHING_TESTED,
  printAssumption,
  printPassedSearch,
  printUntested,
  type SearchSummary,
  type SystemSearch,
  searchDefaults,
  summaryOf,
} from './sim-system.js';

const RANDOM_SEED_MAX = 2 ** 32;
/** A run of at least this many seeds is expected to reach every rare state. */
const SEEDS_TO_REACH_ALL = 1000;
const EXIT_MESSAGE = 'the module called process.exit($1) during a run; throw an error instead';

export async function runSim(given: SimInvocation): Promise<ExitCode> {
  const invocation = { ...given, values: { ...given.values } };
  const { values, output, signal } = invocation;
  if (values.list) return (await import('./sim-built-in.js')).listScenarios(output);
  checkShrinking(values);
  const streams = [values.trace, values.history].map((file) => output.reserve(file));
  const [module] = invocation.operands;
  refuseToOverwriteSource(values, module);
  const { search, scope } = module === undefined ? {} : await checkModule(module, values, signal);
  checkExhaustiveOptions(values, search !== undefined);
  if (values.from !== undefined) await checkEarlierModule(values.from, search, invocation);
  const isDefaultSearch =
    search !== undefined && (values.seed ?? values.seeds ?? values.from) === undefined;
  if (search !== undefined) Object.assign(values, searchDefaults(invocation));
  const builtIn = module === undefined ? await import('./sim-built-in.js') : undefined;
  const scenario = builtIn?.scenarioFor(values) ?? (module as string);
  const isAllBugs = values.bug === ALL_BUGS;
  const range = rangeOf(values, output, isAllBugs ? BUG_SEEDS : undefined);
  const isOneRun = values.path !== undefined || (range.first === range.last && !isAllBugs);
  checkFiles(values, streams, isOneRun);
  if (values.coverage && isAllBugs) {
    throw usage('--coverage cannot be combined with --bug all; pass only one of them');
  }
  const run = new SimRun(scenario, range, invocation, {
    builtIn,
    search: search && { ...search, isDefault: isDefaultSearch },
  });
  const { jobs, shrink } = values;
  const watchdog = search && new LoopWatchdog((message) => output.warn(message));
  const pool = new SeedPool({ worker: workerOf(invocation, search), jobs, signal, watchdog });
  const files = { isTraced: values.trace !== undefined, hasHistory: values.history !== undefined };
  const runSeed = (seed: number) => pool.run({ ...run.task, ...files, seed });
  const hasSeeds = !values.exhaustive && values.path === undefined;
  if (search !== undefined && isDefaultSearch && (values.exhaustive !== false || !hasSeeds)) {
    run.phase = new ExhaustivePhase(pool, { task: run.task, search }, invocation);
  }
  const startedMs = performance.now();
  let wallSeconds: number;
  try {
    if (builtIn !== undefined && isAllBugs) {
      const plan = { ...run.task, range, shrink };
      return builtIn.printBugs(await builtIn.tryAllBugs(plan, pool, invocation), output);
    }
    const isDone = (): boolean => shrink && run.hasFailed;
    if (hasSeeds) await runSeeds({ ...range, jobs, signal, isDone }, runSeed, (it) => run.add(it));
    wallSeconds = (performance.now() - startedMs) / 1000;
    if (!run.hasFailed) await run.phase?.run(run.counters);
    else if (shrink || values.keep !== undefined) await run.explain(pool);
  } catch (error) {
    run.printFinishedPart();
    if (module === undefined || error instanceof ConclaveError) throw error;
    const why = messageOf(error).replace(/^worker exited with code: (\d+)/, EXIT_MESSAGE);
    throw new ConclaveError('APP', `cannot simulate '${module}': ${why}`, { cause: error });
  } finally {
    run.printDeferredFailures();
    await pool.destroy();
    output.close();
  }
  const code = run.finish(wallSeconds);
  if (code === 0 && scope !== undefined) output.print(hanging('', scope, output.columns));
  return code;
}

/** Returns the module that the threads run. A search starts several, so a system has a bundle. */
function workerOf({ operands, values }: SimInvocation, search: SystemSearch | undefined): URL {
  const builtIn = values.coverage ? './sim-coverage-worker.js' : './sim-worker.js';
  const worker = operands.length === 0 ? builtIn : './sim-module.js';
  return new URL((search && bundle('search')) ?? worker, import.meta.url);
}

/** Loads a user's module before the first seed, so that a mistake in it is reported once. */
async function checkModule(
  module: string,
  values: SimValues,
  signal: AbortSignal,
): Promise<Inspection> {
  const { scenario, bug, coverage, history } = values;
  if (scenario !== 'swarm' || coverage || (bug ?? history) !== undefined) {
    throw usage('--scenario, --bug, --coverage and --history cannot be combined with a module');
  }
  if (!existsSync(module)) {
    throw usage(`there is no file '${module}'; to run a built-in scenario, use --scenario`);
  }
  return inspectModule(pathToFileURL(module).href, {
    inspector: new URL('./sim-module.js', import.meta.url),
    prefix: `cannot simulate '${module}'`,
    code: () => 'APP',
    signal,
  });
}

async function checkEarlierModule(
  from: string,
  search: SystemSearch | undefined,
  { values, signal }: SimInvocation,
): Promise<void> {
  if (values.exhaustive || (values.budget ?? values.path) !== undefined) {
    throw usage('--from runs only seeds; omit --exhaustive, --budget and --path');
  }
  if (search === undefined || (await checkModule(from, values, signal)).search === undefined) {
    throw usage("--from needs two modules with defineSystem, as in 'conclave sim NEW --from OLD'");
  }
}

/** The default search is the one without `--seed`, `--seeds` and `--from`. */
type Search = SystemSearch & { readonly isDefault: boolean };

/** The state of one `conclave sim` invocation: failures, combined hash and totals. */
class SimRun {
  readonly task: Omit<SeedTask, 'seed'>;
  /** Only the default search of a system has this second phase. */
  phase: ExhaustivePhase | undefined;
  readonly #spelling: Spelling;
  /** Undefined for a user's module. */
  readonly #builtIn: typeof BuiltIn | undefined;
  readonly #search: Search | undefined;
  readonly #range: SeedRange;
  readonly #values: SimValues;
  readonly #output: Output;
  readonly #totals = new SeedTotals();
  readonly #hash = new TraceHash();
  readonly #failures: Failure[] = [];
  readonly #coverage: SimCoverage | undefined;
  /**
   * The Git commit and the machine details for the report. They are read before the first seed
   * runs, because the sources may change during the run.
   */
  readonly #origin = originOf();
  readonly #explained = new Set<string>();
  #last: SeedResult | undefined;
  #shrunk: object | undefined;
  /** A shorter run with the same violation as the failing seed. */
  #shorter: object | undefined;

  constructor(
    scenario: string,
    range: SeedRange,
    { values, output, operands }: SimInvocation,
    { builtIn, search }: { builtIn: typeof BuiltIn | undefined; search: Search | undefined },
  ) {
    this.#builtIn = builtIn;
    this.#search = search;
    const { nodes, bug, keep, variant, from } = values;
    const durationMicros = Math.round(values.durationSeconds * 1_000_000);
    this.task = { scenario, nodes, durationMicros, bug, keep, variant, ...(from && { from }) };
    const hasRequests = search?.hasRequestsField === true;
    const isSystem = search !== undefined;
    this.#spelling = { isModule: operands.length > 0, isSystem, hasRequests, from };
    this.#range = range;
    this.#values = values;
    this.#output = output;
    this.#coverage = builtIn && values.coverage ? new builtIn.SimCoverage() : undefined;
  }

  add(outcome: SeedOutcome): void {
    const { result, coverage, usageError } = outcome;
    if (usageError !== undefined) throw usage(usageError);
    const { trace, history } = this.#values;
    if (coverage !== undefined) this.#coverage?.add(coverage);
    if (trace !== undefined && outcome.trace !== undefined) {
      this.#output.writeFile('trace', trace, outcome.trace);
    }
    if (history !== undefined) writeHistories(history, outcome, this.#output);
    this.#totals.add(result);
    this.#hash.foldString(result.traceHash);
    this.#last = result;
    if (result.failure !== undefined) this.#report(result, result.failure);
    this.#output.progress().update({
      phase: 'sim',
      done: this.#totals.seeds,
      total: this.#range.last - this.#range.first + 1,
      unit: 'seeds',
      ...(this.#failures.length > 0 && { detail: plural(this.#failures.length, 'failure') }),
    });
  }

  get hasFailed(): boolean {
    return this.#failures.length > 0;
  }

  get counters(): Counters {
    return this.#totals.counters();
  }

  /** Whether a failing seed of a system gets a story, which has its own replay command. */
  get #tellsStory(): boolean {
    return this.#search !== undefined && (this.#values.shrink || this.#values.keep !== undefined);
  }

  /** Prints the story of the first failure, if there is one. */
  async explain(pool: SeedPool): Promise<void> {
    const seed = this.#failures[0]?.seed;
    if (seed === undefined) return;
    const explain = this.#values.shrink ? 'shrunk' : 'unchanged';
    this.#output.close();
    if (explain === 'shrunk') this.#output.note(`shrinking seed ${seed}…`);
    // As in the replay command, the module's variables must not remember earlier seeds.
    if (this.#search !== undefined) await pool.renew();
    const lineChars = storyWidth(this.#output);
    const { explanation } = await pool.run({ ...this.task, seed, explain, lineChars });
    if (explanation === undefined) {
      const problem = `seed ${seed} has no story, because its failure cannot be repeated exactly`;
      this.#output.warn(this.#search ? `${problem}. ${NOT_DETERMINISTIC}` : problem);
      return;
    }
    const output = this.#output;
    const shorter = await this.phase?.shorterThan(explanation).catch((error) => {
      printStory(explanation, this.#spelling, output);
      throw error;
    });
    if (shorter === undefined) {
      this.#shrunk = printStory(explanation, this.#spelling, output);
      return;
    }
    this.#shrunk = storyReport(explanation, this.#spelling, output);
    output.print(`Seed ${seed} fails, and the exhaustive search has found a shorter run.`);
    this.#shorter = printStory(shorter, this.#spelling, output);
    const { detail } = explanation.story.violation;
    if (detail === shorter.story.violation.detail) return;
    output.print(
      hanging(`The run of seed ${seed} ends with: `, escapeMessage(detail), output.columns),
    );
  }

  /** After an interruption, prints which seeds and bounds are done, and how to resume. */
  printFinishedPart(): void {
    const { first, last } = this.#range;
    const next = first + this.#totals.seeds;
    if (next !== first && (next <= last || this.phase?.verdict !== undefined)) {
      const failed = this.#failures.map(({ seed }) => seed).join(', ') || 'none';
      this.#output.note(`seeds ${first}..${next - 1} have run; failed: ${failed}`);
      if (next <= last) this.#output.note(`resume with --seeds ${next}..${last}`);
    }
    if (this.#search === undefined || this.phase?.verdict === undefined) return;
    this.phase.printVerdict();
    const goals = this.phase.withGoals(this.counters);
    const summary = summaryOf(this.#search, goals, { hasFailed: this.hasFailed });
    if (!this.hasFailed) printAssumption(summary, this.#output);
    printUntested(summary, this.#output);
  }

  #report(result: SeedResult, failure: NonNullable<SeedResult['failure']>): void {
    const { seed, scenario, nodes } = result;
    const { step, invariant, detail } = failure;
    const replay = replayCommand({ ...this.task, seed, scenario, nodes }, this.#spelling);
    const id = invariantIdOf(invariant);
    const says = id === undefined ? undefined : INVARIANTS.get(id)?.says;
    this.#failures.push({ seed, scenario, step, invariant, detail, ...(says && { says }), replay });
    if (!this.#defersFailures) this.#printFailure(this.#failures.at(-1) as Failure);
  }

  /** The story of a system comes first in the default search, and in a terminal. */
  get #defersFailures(): boolean {
    return this.#search?.isDefault || (this.#tellsStory && this.#output.isTerminal);
  }

  printDeferredFailures(): void {
    if (this.#defersFailures) for (const failure of this.#failures) this.#printFailure(failure);
  }

  #printFailure({ seed, scenario, step, invariant, detail, says, replay }: Failure): void {
    const id = invariantIdOf(invariant);
    const line = `SEED=${seed} SCENARIO=${scenario} STEP=${step} INVARIANT=${invariant}`;
    // A story has its own replay command. Programs read the whole line from a pipe or a file.
    const isFirst = seed === this.#failures[0]?.seed;
    const hasStory = this.#shrunk !== undefined && isFirst;
    const command = hasStory && this.#output.isTerminal ? '' : ` ${replay}`;
    if (isFirst && this.#tellsStory && !this.#output.isTerminal) {
      const run = this.#values.shrink ? 'its run before shrinking' : 'its run';
      this.#output.print(`For scripts, each failed seed and the command for ${run}:`);
    }
    this.#output.print(this.#output.colours.red(line) + this.#output.pasteable(command));
    this.#output.note(
      `  ${this.#search && this.#values.shrink ? 'before shrinking: ' : ''}${detail}`,
    );
    if (id === undefined || this.#explained.has(id)) return;
    this.#explained.add(id);
    this.#output.note(`  violated invariant ${id}: ${says}`);
  }

  finish(wallSeconds: number): ExitCode {
    const { seeds, simMicros, runs } = this.#totals;
    const { bug } = this.#values;
    const { phase } = this;
    const simSeconds = simMicros / 1_000_000;
    const ratio = simSeconds / wallSeconds;
    // For a single seed, report the run's own trace hash instead of a combined hash, so that it can
    // be compared with the result of `simulate()`.
    const only = seeds === 1 ? this.#last : undefined;
    const traceHash = only?.traceHash ?? this.#hash.digest();
    const ran = runs.map(({ scenario }) => scenario);
    const rareStates = bug === undefined ? (this.#builtIn?.rareStatesOf(ran) ?? []) : [];
    // The summary reports the activity, as `isIdle`.
    const { [ACTIVE_RUNS]: _, ...counters } = this.#totals.counters(rareStates);
    const firstSeed = this.#range.first;
    const range = { seeds, firstSeed, lastSeed: firstSeed + (seeds - 1) };
    const coverage = this.#coverage?.report();
    const hasFailed = this.hasFailed || phase?.finding !== undefined;
    const summary = this.#summary({ hasFailed });
    if (seeds > 0) {
      const unreached = rareStates.filter((name) => counters[name] === 0);
      const unmet = this.#printSeeds({ counters, unreached, coverage, summary });
      const label = this.#values.shrink && this.#shrunk ? 'Before shrinking: ' : '';
      const what = only === undefined ? '' : `of ${only.scenario} `;
      // The story's command identifies the failure. `--json` still has the hash.
      const hash = this.#tellsStory && hasFailed ? '' : `; trace hash ${traceHash}`;
      const speed = ratio < 100 ? ratio.toFixed(1) : formatCount(Math.round(ratio));
      this.#output.print(
        `${label}${plural(seeds, 'seed')}, ${plural(this.#failures.length + unmet, 'failure')}; ` +
          `${formatCount(Math.round(simSeconds))} s ${what}simulated in ` +
          `${formatDuration(wallSeconds * 1000)} (${speed}× real time)${hash}`,
      );
      if (summary?.isIdle) this.#output.print(NOTHING_TESTED);
    }
    const found = phase?.print(this.#spelling) ?? [];
    if (summary !== undefined && !hasFailed) printAssumption(summary, this.#output);
    if (summary !== undefined) printUntested(summary, this.#output);
    if (seeds === 0 && summary !== undefined) this.#printGoals(summary);
    this.#output.report({
      ...range,
      scenario: this.task.scenario,
      ...(bug !== undefined && { bug }),
      durationSeconds: this.#values.durationSeconds,
      origin: this.#origin,
      scenarios: runs,
      failures: [...this.#failures, ...found],
      ...(this.#shrunk && { shrunk: this.#shrunk }),
      ...(this.#shorter && { shorter: this.#shorter }),
      simSeconds,
      ratio,
      traceHash,
      counters,
      ...summary,
      ...(phase?.verdict && { exhaustive: phase.verdict }),
      ...(coverage && { coverage }),
    });
    const hasUnmetGoal = this.#search?.isDefault && summary?.unmet.length;
    return hasFailed || hasUnmetGoal ? 1 : 0;
  }

  /** Describes what both phases of a system's search have exercised. */
  #summary({ hasFailed }: { hasFailed: boolean }): SearchSummary | undefined {
    if (this.#search === undefined) return undefined;
    const goals = this.phase?.withGoals(this.counters) ?? this.counters;
    const havePassed = this.#totals.seeds > 0 && !this.hasFailed;
    const isPartial = !havePassed && (hasFailed || this.#values.path !== undefined);
    return summaryOf(this.#search, goals, { hasFailed, isPartial });
  }

  /** Prints the lines above the totals. Returns the number of unmet goals that fail the search. */
  #printSeeds({ counters, unreached, coverage, summary }: SeedFacts): number {
    const output = this.#output;
    const { seeds } = this.#totals;
    const { first } = this.#range;
    const { bug } = this.#values;
    if (coverage !== undefined) {
      const which = seeds === 1 ? `seed ${first}` : `seeds ${first}..${first + seeds - 1}`;
      printCoverage(coverage, `${which} of ${this.task.scenario}`, output);
    }
    for (const [name, count] of Object.entries(counters)) {
      output.detail(`${name} ${formatCount(count)}`);
    }
    printInterventions(counters, output);
    if (summary && !this.hasFailed) printPassedSearch(this.#search as Search, summary, output);
    const unmet = summary === undefined ? 0 : this.#printGoals(summary);
    // Report unreached states only for large runs. A small run is expected to miss some.
    if (unreached.length > 0 && seeds >= SEEDS_TO_REACH_ALL) {
      output.print(`never reached: ${unreached.join('; ')}`);
    }
    if (bug !== undefined && !this.hasFailed) {
      output.print(`the injected bug was not caught; that can take up to ${BUG_SEEDS.last} seeds`);
    }
    return unmet;
  }

  /** Returns the number of unmet goals that fail the search. */
  #printGoals(summary: SearchSummary): number {
    const search = this.#search as Search;
    const output = this.#output;
    for (const warning of summary.warnings) output.warn(warning);
    for (const goal of summary.unmet) {
      if (search.isDefault) output.print(`${output.colours.red('Failure:')} ${goal}`);
      else output.warn(goal);
    }
    return search.isDefault ? summary.unmet.length : 0;
  }
}

interface SeedFacts {
  readonly counters: Counters;
  /** The rare states of built-in scenarios that no seed has reached. */
  readonly unreached: readonly string[];
  readonly coverage: ReturnType<SimCoverage['report']> | undefined;
  readonly summary: SearchSummary | undefined;
}

interface Failure extends Required<Failed> {
  readonly step: number;
  /** The invariant's description from `INVARIANTS`. */
  readonly says?: string;
}

function rangeOf(values: SimValues, output: Output, usual?: SeedRange): SeedRange {
  const { seed, seeds } = values;
  if (seed !== undefined && seeds !== undefined) {
    throw usage('--seed and --seeds cannot be combined; pass only one of them');
  }
  if (seeds !== undefined) return seeds;
  if (seed !== undefined) return { first: seed, last: seed };
  if (usual !== undefined) return usual;
  const drawn = randomInt(RANDOM_SEED_MAX);
  output.print(`seed ${drawn}`);
  return { first: drawn, last: drawn };
}

/**
 * A user who takes --trace for a switch writes `--trace ./scenario.ts`. An empty file or an earlier
 * output may be overwritten, whatever its name.
 */
function refuseToOverwriteSource(values: SimValues, module: string | undefined): void {
  for (const kind of ['trace', 'history'] as const) {
    const file = values[kind];
    if (file === undefined || !existsSync(file)) continue;
    const isInput = [module, values.from].some(
      (it) => it && existsSync(it) && isSameFile(file, it),
    );
    if (!isInput && !isSourceFile(file)) continue;
    const remedy = `give --${kind} its own file, such as run.jsonl`;
    throw usage(`--${kind} would overwrite the source file '${file}'; ${remedy}`);
  }
}

/** Traces and histories are JSON Lines, so they start with an object's first key. */
function isSourceFile(file: string): boolean {
  if (!MODULE_FILE.test(file) || !statSync(file).isFile()) return false;
  const start = readFileSync(file).toString('utf8', 0, 2);
  return start !== '' && start !== '{"';
}

/** `streams` are the standard streams that `--trace` and `--history` name, if any. */
function checkFiles(values: SimValues, streams: readonly unknown[], isOneRun: boolean): void {
  const { trace, history } = values;
  if (trace !== undefined) checkFile('trace', trace, isOneRun);
  if (history !== undefined) checkFile('history', history, isOneRun);
  if (trace === undefined || history === undefined) return;
  const isSameStream = streams[0] !== undefined && streams[0] === streams[1];
  if (isSameStream || isSameFile(trace, history)) {
    throw usage('--trace and --history name the same file; use different files');
  }
}

/** Checks an output file before the run, so that a bad path does not waste the run. */
function checkFile(kind: 'trace' | 'history', file: string, isOneSeed: boolean): void {
  if (!isOneSeed) {
    throw usage(`--${kind} needs one seed; pass it with --seed`);
  }
  try {
    if (!existsSync(file)) accessSync(dirname(file), constants.W_OK);
  } catch (cause) {
    const message = `cannot write the ${kind} '${file}': ${messageOf(cause)}`;
    throw new ConclaveError('OUTPUT', message, { cause });
  }
}

/**
 * Writes the first model's history to `file`, and others to names like `run.versioned-kv.jsonl`.
 */
function writeHistories(file: string, { histories = {}, result }: SeedOutcome, output: Output) {
  const [first, ...others] = Object.entries(histories);
  if (first === undefined) {
    const message = `the scenario '${result.scenario}' records no history; try 'kv'`;
    throw usage(`--history: ${message}`);
  }
  output.writeFile('history', file, first[1]);
  if (others.length > 0 && !isPlainFile(file)) {
    const models = others.map(([model]) => model).join(', ');
    output.warn(`the ${models} history is left out: it needs a regular file as --history`);
    return;
  }
  const { dir, name, ext } = parse(file);
  for (const [model, text] of others) {
    const other = join(dir, `${name}.${model}${ext}`);
    output.writeFile('history', other, text);
    output.note(`wrote the ${model} history to ${other}`);
  }
}

function checkShrinking({
  shrink,
  keep,
  variant,
  bug,
  coverage,
  trace,
  history,
  seed,
}: SimValues): void {
  if (shrink && (coverage || (trace ?? history) !== undefined)) {
    const remedy = 'add that option to the replay command that --shrink prints';
    throw usage(`--shrink cannot be combined with --trace, --history or --coverage; ${remedy}`);
  }
  if ((keep ?? variant) !== undefined && (seed === undefined || bug === ALL_BUGS)) {
    throw usage('--keep and --variant replay one run; pass its --seed, and at most one bug');
  }
}

/** A durable workflow can pass its checks only because the simulated operator has repaired it. */
function printInterventions(counters: Readonly<Record<string, number>>, output: Output): void {
  const count = counters['durable.operatorInterventions'];
  if (count === undefined) return;
  output.print(
    `an operator had to resume a suspended instance ${plural(count, 'time')}; ` +
      'set repeatActions if the plain actions are safe to run twice',
  );
}
