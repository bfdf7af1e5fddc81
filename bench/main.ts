/**
 * The entry point of `conclave bench`: selects benchmarks, runs them and writes the report. The
 * command line parses the options and loads this module on demand.
 */

import { accessSync, constants, existsSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { ConclaveError, messageOf, usage } from '../src/runtime/support/errors.js';
import { isNear } from '../src/runtime/support/misspelt.js';
import { hanging } from '../src/tools/cli/hanging.js';
import type { ProgressStep } from '../src/tools/cli/progress.js';
import { electionViewLink } from '../src/tools/live/page-file.js';
import type { Benchmark } from './framework/benchmark.js';
import { Budget } from './framework/budget.js';
import { comparisonText, keepResults, readResults } from './framework/compare.js';
import type { BenchmarkDocument } from './framework/document.js';
import { checkNames, type Flags, hasFlag, optionsFor } from './framework/flags.js';
import { headlinesOf } from './framework/headlines.js';
import { htmlReport } from './framework/html-report.js';
import { listText } from './framework/list.js';
import {
  describeCommit,
  describeMachine,
  describeVersions,
  measureLoad,
} from './framework/machine.js';
import {
  type BenchmarkReport,
  contextFor,
  type RunSettings,
  runBenchmark,
} from './framework/runner.js';
import { SUMMARY_COLUMNS, summaryText } from './framework/summary.js';
import { runSupervised } from './framework/supervisor.js';
import { headerText, textReport } from './framework/text-report.js';
import { BENCHMARKS } from './registry.js';
import { installedPeers, PEERS } from './systems/installed.js';

/** The benchmarks of the overview, each with its planned seconds. Unused time is passed on. */
const OVERVIEW: Readonly<Record<string, number>> = {
  throughput: 36,
  election: 18,
  failover: 29,
};
/** With etcd, failover has three systems. It also gets what `election` leaves. */
const OVERVIEW_WITH_ETCD: typeof OVERVIEW = { throughput: 30, election: 18, failover: 67 };
/**
 * A full overview makes this many trials of each failover, however long a slow machine needs. Fewer
 * trials often give no verdict.
 */
const FAILOVER_TRIALS = 10;
/**
 * One run of the overview plans to end `seconds` after the process started, which includes any
 * build. It stops a benchmark that is still running `graceSeconds` later, except for those trials.
 */
const OVERVIEW_TIME = {
  full: { seconds: 83, graceSeconds: 5 },
  quick: { seconds: 22, graceSeconds: 6 },
};
/** With etcd, a full overview takes this much longer. */
const ETCD_SECONDS = 32;
const OVERVIEW_REPORT = 'bench-report.html';
const PROGRESS_MS = 500;
const DETAIL_WIDTH = 36;

export interface BenchRequest {
  /** The benchmarks to run. An empty list runs all of them, or the overview. */
  readonly names: readonly string[];
  /** Runs the main cases of the main benchmarks. It is ignored if there are `names`. */
  readonly overview?: boolean;
  readonly list?: boolean;
  readonly json?: boolean;
  readonly verbose?: boolean;
  /** Reports the project's performance goals. */
  readonly check?: boolean;
  /** The path of the HTML report to write. */
  readonly html?: string | undefined;
  /** The path of earlier `--json` output to compare with. */
  readonly compare?: string | undefined;
  readonly quick?: boolean;
  readonly against?: readonly string[] | undefined;
  /** Default 1. */
  readonly seed?: number;
  /** The number of measured runs. Each benchmark has its own default. */
  readonly runs?: number | undefined;
  readonly flags?: Flags;
  /** Values for the benchmarks' options, such as `{ size: 50 }`. */
  readonly options?: Readonly<Record<string, number>>;
}

export interface BenchOutput {
  /** Writes text to standard output. */
  readonly write: (text: string) => void;
  /** Writes the HTML report. Default: `writeFileSync`. */
  readonly writeFile?: (file: string, text: string) => void;
  /** The text width. Default 100. */
  readonly columns?: number;
  /** Logs the current step. */
  readonly progress: (message: string) => void;
  /** Updates the progress bar. */
  readonly bar?: (step: ProgressStep) => void;
  readonly warn?: (message: string) => void;
  readonly signal: AbortSignal;
}

interface Job {
  readonly benchmark: Benchmark;
  readonly settings: RunSettings;
  readonly ignoredFlags: readonly string[];
  /** Stops the job without failing the command. */
  readonly deadline?: AbortSignal | undefined;
}

/**
 * Runs the requested benchmarks and writes the report. Resolves with false if `check` is set and a
 * goal was missed. Throws `USAGE`, `INPUT` or `OUTPUT` for a bad request before anything runs. If a
 * benchmark fails or is aborted, the earlier results are written before the error is rethrown.
 */
export async function bench(
  request: BenchRequest,
  output: BenchOutput,
  all: readonly Benchmark[] = BENCHMARKS,
): Promise<boolean> {
  if (request.list === true) return list(request, output);
  const isOverview = request.overview === true && request.names.length === 0;
  const { json = false, verbose = false, check = false, compare } = request;
  const { html = isOverview ? OVERVIEW_REPORT : undefined } = request;
  const hasTables = !isOverview || verbose || check;
  const columns = Math.min(columnsOf(output), hasTables ? Infinity : SUMMARY_COLUMNS);
  const jobs = plan(request, isOverview, output, all);
  const earlier = compare === undefined ? undefined : readEarlier(compare, jobs, output);
  if (html !== undefined) checkReport(html);
  const benchmarks: BenchmarkReport[] = [];
  const document = { ...(await describeRun(output)), benchmarks };
  const print = (text: string): void => (json ? undefined : output.write(`${text}\n`));
  print(headerText(document, { columns, verbose, isBrief: isOverview }));
  // The summary alone fills a terminal, so it gets no blank lines.
  const margin = hasTables || earlier !== undefined ? '\n' : '';
  const printChanges = (reports: readonly BenchmarkReport[]): void => {
    if (earlier === undefined) return;
    const changes = comparisonText(earlier, reports, columns);
    if (json) output.warn?.(changes);
    else print(`\n${changes}`);
  };
  try {
    for (const job of isOverview ? withinOverviewTime(jobs, request) : jobs) {
      const report = await runUntilDeadline(job, output);
      if (report === undefined) continue;
      const { ignoredFlags } = job;
      benchmarks.push({ ...report, ...(ignoredFlags.length > 0 && { ignoredFlags }) });
      if (hasTables)
        print(`\n${textReport(report, { columns, verbose, check, isBrief: isOverview })}`);
      if (!isOverview) printChanges([report]);
    }
    if (isOverview && headlinesOf(benchmarks).length > 0)
      print(margin + summaryText(benchmarks, columns));
    // The comparison comes last, so that it stays on the screen.
    if (isOverview) printChanges(benchmarks);
  } finally {
    // After a failure, save the earlier results, which may have taken an hour.
    if (benchmarks.length > 0 && json) output.write(`${JSON.stringify(document, null, 2)}\n`);
    if (benchmarks.length > 0 && html !== undefined) {
      (output.writeFile ?? writeFileSync)(html, htmlReport(document, electionViewLink(html)));
      print(margin + hanging('', `Report with charts and all tables: ${html}`, columns));
    }
  }
  if (isOverview && html !== undefined && !json) {
    try {
      keepResults(document, html, compare);
    } catch (error) {
      output.warn?.(`the results were not saved for --compare: ${messageOf(error)}`);
    }
  }
  return !check || benchmarks.every((it) => it.comparisons.every(({ holds }) => holds !== false));
}

function list(request: BenchRequest, output: BenchOutput): true {
  const listed = choose(request.names, BENCHMARKS).map(({ name, description, options }) => ({
    name,
    description,
    options,
  }));
  const text =
    request.json === true
      ? JSON.stringify({ benchmarks: listed }, null, 2)
      : listText(listed, columnsOf(output));
  output.write(`${text}\n`);
  return true;
}

function columnsOf({ columns = 100 }: BenchOutput): number {
  return Math.min(100, columns);
}

function choose(names: readonly string[], all: readonly Benchmark[]): readonly Benchmark[] {
  const known = all.map(({ name }) => name);
  for (const name of names) {
    if (known.includes(name)) continue;
    const meant = known.find((it) => isNear(name, it) || name === `${it}s`);
    const advice = meant ? `did you mean '${meant}'?` : `there are: ${known.join(', ')}`;
    throw usage(`there is no benchmark '${name}'; ${advice}`);
  }
  return names.length === 0 ? all : all.filter(({ name }) => names.includes(name));
}

/** Validates the request, and returns the benchmarks to run with their settings. */
function plan(
  request: BenchRequest,
  isOverview: boolean,
  output: BenchOutput,
  all: readonly Benchmark[],
): Job[] {
  const { flags = {}, options = {}, quick = false, seed = 1, runs } = request;
  const chosen = isOverview
    ? Object.keys(OVERVIEW).flatMap((name) => choose([name], all))
    : choose(request.names, all);
  checkNames({ chosen, all }, flags, options);
  const named = namedPeers(request.against, output);
  const given = Object.entries(flags).flatMap(([flag, text]) => (text === undefined ? [] : flag));
  const jobs = chosen.map((benchmark): Job => {
    const values = optionsFor(benchmark, flags, options, chosen);
    // The other systems cannot lose messages, and a single Redis has no link to delay.
    const isAutomatic = (isOverview && !values['loss']) || benchmark.name === 'failover';
    const isComparable = (peer: string): boolean => peer !== 'redis' || !values['latency'];
    const settings: RunSettings = {
      quick,
      seed,
      against: named ?? (isAutomatic ? installedPeers().filter(isComparable) : []),
      options: values,
      ...(runs !== undefined && { runs }),
      isOverview,
      isDetailed: !isOverview && [request.json, request.verbose, request.check].includes(true),
      progress: output.progress,
      signal: output.signal,
    };
    benchmark.validate?.(contextFor(benchmark, settings, 0));
    const ignoredFlags = given
      .filter((flag) => !hasFlag(benchmark, flag))
      .map((flag) => `--${flag}`);
    return { benchmark, settings, ignoredFlags };
  });
  for (const flag of given) {
    const without = chosen.filter((it) => !hasFlag(it, flag)).map(({ name }) => name);
    if (without.length === 0) continue;
    output.warn?.(`--${flag} does not apply to ${without.join(', ')}`);
  }
  return jobs;
}

/** Returns the installed systems among those that `--against` names. */
function namedPeers(against: BenchRequest['against'], output: BenchOutput): string[] | undefined {
  const unknown = against?.find((peer) => peer !== 'none' && !Object.hasOwn(PEERS, peer));
  if (unknown !== undefined) throw usage(`--against accepts etcd, redis or none, not '${unknown}'`);
  return against?.filter((peer) => {
    if (installedPeers().includes(peer)) return true;
    if (peer !== 'none') output.warn?.(`skipping ${peer}: '${PEERS[peer]}' is not on the PATH`);
    return false;
  });
}

function readEarlier(file: string, jobs: readonly Job[], output: BenchOutput) {
  const document = readResults(file);
  const [has, wanted] = [document.benchmarks, jobs.map((job) => job.benchmark)].map((list) =>
    list.map(({ name }) => name),
  ) as [string[], string[]];
  if (!wanted.some((name) => has.includes(name))) {
    const found = `it has results for ${has.join(', ') || 'no benchmark'}`;
    const advice = 'Run the same benchmark, or choose another file.';
    const message = `cannot compare ${wanted.join(', ')} with '${file}': ${found}. ${advice}`;
    throw new ConclaveError('INPUT', message);
  }
  const { cpu, cores } = describeMachine();
  if (document.machine?.cpu !== cpu || document.machine.cores !== cores) {
    output.warn?.(`'${file}' was measured on a different machine`);
  }
  return { file, document };
}

async function describeRun(output: BenchOutput): Promise<Omit<BenchmarkDocument, 'benchmarks'>> {
  const load = await measureLoad();
  if (load.isBusy) {
    output.warn?.(`the machine is busy (${load.cpuPercent}% CPU), so the results will be noisy`);
  }
  const commit = describeCommit();
  const versions = describeVersions();
  const date = new Date().toISOString();
  return {
    machine: describeMachine(),
    versions,
    load,
    date,
    ...(commit !== undefined && { commit }),
  };
}

/** Gives each job its share of the overview's remaining time, just before the job starts. */
function* withinOverviewTime(jobs: readonly Job[], request: BenchRequest): Generator<Job> {
  const { seconds, graceSeconds } = OVERVIEW_TIME[request.quick === true ? 'quick' : 'full'];
  const hasEtcd = jobs.some(({ settings }) => settings.against.includes('etcd') && !settings.quick);
  const runSeconds =
    Math.max(seconds / 2, seconds - process.uptime()) + (hasEtcd ? ETCD_SECONDS : 0);
  const { runs = 1 } = request;
  const given = jobs[0]?.settings.options['duration'];
  const budget = new Budget(runs * (given ?? runSeconds));
  const limitMs = Math.round(1000 * runs * (runSeconds + graceSeconds));
  const deadline = given === undefined ? AbortSignal.timeout(limitMs) : undefined;
  const plan = hasEtcd ? OVERVIEW_WITH_ETCD : OVERVIEW;
  const weightOf = (job: Job): number => plan[job.benchmark.name] ?? 1;
  for (const [job, ms] of budget.divide(jobs, weightOf)) {
    if (job.benchmark.name === 'failover' && !job.settings.quick && given === undefined) {
      const options = { trials: FAILOVER_TRIALS, ...job.settings.options };
      yield { ...job, settings: { ...job.settings, options } };
      continue;
    }
    const duration = Math.max(1, Math.round(ms / 1000 / runs));
    const options = { ...job.settings.options, duration };
    yield { ...job, settings: { ...job.settings, options }, deadline };
  }
}

/** Runs a job. Resolves with undefined if the job's deadline stops it. */
async function runUntilDeadline(job: Job, output: BenchOutput) {
  const { benchmark, settings, deadline } = job;
  if (deadline === undefined) return runWithProgress(job, output);
  const signal = AbortSignal.any([settings.signal, deadline]);
  let step = benchmark.name;
  const progress = (message: string): void => {
    step = message;
    output.progress(message);
  };
  try {
    const limited = { ...job, settings: { ...settings, signal } };
    return await runWithProgress(limited, { ...output, progress });
  } catch (error) {
    if (settings.signal.aborted || !deadline.aborted) throw error;
    output.warn?.(`time ran out during '${step}'; run 'bench ${benchmark.name}' alone`);
    return undefined;
  }
}

/** Runs a benchmark. The bar counts seconds if the benchmark has a time budget, or else runs. */
async function runWithProgress({ benchmark, settings }: Job, output: BenchOutput) {
  const seconds = benchmark.seconds?.(contextFor(benchmark, settings, 0)) ?? Infinity;
  const startMs = performance.now();
  let runs = { done: 0, total: 1 };
  let detail = '';
  const draw = (): void => {
    const step = { phase: benchmark.name, ...runs, unit: 'runs', detail };
    const total = Math.ceil(seconds * runs.total);
    const done = Math.min(total, Math.floor((performance.now() - startMs) / 1000));
    output.bar?.(total < Infinity ? { ...step, done, total, unit: 's' } : step);
  };
  // Another process can load only the benchmarks of the registry.
  const run = (all: RunSettings): Promise<BenchmarkReport> =>
    BENCHMARKS.includes(benchmark)
      ? runSupervised(benchmark.name, all)
      : runBenchmark(benchmark, all);
  const timer = setInterval(draw, PROGRESS_MS);
  try {
    return await run({
      ...settings,
      onRun: (done, total) => {
        runs = { done, total };
      },
      progress: (message) => {
        output.progress(message);
        // A fixed width keeps the bar from changing its length.
        detail = message
          .slice(`${benchmark.name}: `.length)
          .padEnd(DETAIL_WIDTH)
          .slice(0, DETAIL_WIDTH);
        draw();
      },
    });
  } finally {
    clearInterval(timer);
  }
}

/** Checks that the HTML report can be written, so that a bad path does not waste the run. */
function checkReport(file: string): void {
  try {
    if (existsSync(file) && statSync(file).isDirectory()) throw new Error('it is a directory');
    accessSync(existsSync(file) ? file : dirname(file), constants.W_OK);
  } catch (cause) {
    const message = `the report '${file}' cannot be written: ${messageOf(cause)}`;
    throw new ConclaveError('OUTPUT', `${message}. Choose another file with --html.`, { cause });
  }
}
