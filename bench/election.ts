/**
 * Measures how long a group has no leader after its leader fails. There are two experiments:
 *
 * - `serve`: the Raft options and timeouts of `conclave serve`, including pre-vote. The leader's
 *   thread is killed, or it freezes.
 * - `paper`: Figure 16 of the Raft paper. Five nodes run plain Raft, without pre-vote, check-quorum
 *   or failure hints, and the leader falls silent.
 *
 * If a flag such as `--loss` changes the setup, each experiment runs with and without the change.
 */
import { join } from 'node:path';
import { SENDS_SIGNALS } from '../src/runtime/platform/system.js';
import { stream } from '../src/runtime/random/prng.js';
import { usage } from '../src/runtime/support/errors.js';
import { ELECTION_MS } from '../src/store/replicas/options.js';
import {
  PAPER_NODES,
  PAPER_RANGES,
  type PaperResults,
  RECOMMENDED,
  type TimeoutRange,
} from '../src/tools/viz/model/paper-elections.js';
import type { Benchmark, Comparison, PlotSpec, Row, RunContext } from './framework/benchmark.js';
import { Budget } from './framework/budget.js';
import {
  describeFaults,
  durationOption,
  LATENCY_OPTION,
  LOSS_OPTION,
  linkFaultsOf,
  TIMEOUT_OPTIONS,
} from './framework/options.js';
import { mean, percentile, supports } from './framework/statistics.js';
import { oddsWithin } from './peers/election-odds.js';
import { type ElectionSetup, ElectionTrials, type Trial } from './peers/election-trials.js';
import { Sandbox } from './systems/sandbox.js';

interface Experiment extends Omit<ElectionSetup, 'dataDir' | 'seed' | 'signal'> {
  /** The prefix of the row names. */
  readonly name: string;
  /** The case in the table. */
  readonly label: string;
  /** The short name in the overview plot. Without it, the experiment has no histogram either. */
  readonly series?: string | undefined;
  /** Set if the experiment has the user's settings, so that the headlines show it. */
  readonly headline?: Row['headline'] | undefined;
  /** The fraction of `trials` to run. */
  readonly share: number;
  /** The experiment gets only `BRIEF_TRIALS`, because the overview shows it only in a table. */
  readonly isBrief?: boolean;
  /** The paper's results, if the paper has the same setup. */
  readonly paper?: PaperResults | undefined;
}

interface Outcome {
  readonly trials: Trial[];
  /** The number of elections that had no winner when the time budget ended. */
  unfinished: number;
}

const SERVE = { minMs: ELECTION_MS[0], maxMs: ELECTION_MS[1], nodes: 3 };
/** Leadership transfers get this fraction of `trials`, and at most this fraction of the time. */
const TRANSFER_SHARE = 0.1;
/** The upper ends of the ranges that `--quick` shows: the shortest, the usual and a narrow one. */
const QUICK_RANGES = [24, 300, 155];
/** The smallest sample that has a p99. */
const TRIALS_MIN = 100;
/** Without loss, the overview is about medians, which need fewer trials. */
const MEDIAN_TRIALS_MIN = 30;
const BRIEF_TRIALS = 6;
const CDF_POINTS = 40;
const DETECTION = 'A killed thread is detected at once, and a frozen one after the timeout.';
const BRIEF_NOTE = "The overview gives serve only a few trials. 'bench election' has more.";
const PAPER_SERIES = 'Raft paper, as published';

/** Clusters with shorter timeouts run alone, because a 1 ms delay would distort the result. */
const PARALLEL_MS_MIN = 100;
/** A trial that is in flight at the end of its time budget gets this many timeouts to finish. */
const GRACE_TIMEOUTS = 4;
const GRACE_MS_MIN = 1000;
/** A headline needs one result, so its first trial may outlast several split votes. */
const FIRST_TRIAL_MS = 10_000;
const WARM_UP_MS_MAX = 8000;
/** Without a time budget, a trial is given up after this long. The paper's longest took 528 s. */
const TRIAL_MS_MAX = 900_000;

/**
 * The input of the election model. As in `ElectionTrials`, two of the four survivors have logs that
 * are too short to win an election.
 */
const ELECTORATE = { timerMs: 1, logs: [3, 3, 2, 1], quorum: 3 };
const MODEL_CRASHES = 20_000;
/** The time limit for the model. If time runs out, the model simulates fewer crashes. */
const MODEL_MS = 1000;
const MODEL_QUICK_MS = 50;

const rangeName = ({ minMs, maxMs }: TimeoutRange): string => `${minMs}–${maxMs} ms`;

const PLAIN = 'plain Raft';

/** Names the Raft in the paper's setup. Only plain Raft is compared with the paper. */
function variantName({ option }: RunContext): string {
  const extras = [
    ...(option('protected') === 0 ? [] : ['pre-vote']),
    ...(option('staggered') === 0 ? [] : ['staggered timeouts']),
  ];
  return extras.length === 0 ? PLAIN : `Raft with ${extras.join(' and ')}`;
}

/** Returns the experiments at the given timeouts. With `isChanged`, the other flags apply too. */
function variantsOf(context: RunContext, range: TimeoutRange | undefined, isChanged: boolean) {
  const { option } = context;
  const faults = isChanged ? linkFaultsOf(context) : { lossPercent: 0, latencyMs: 0 };
  const setupOf = (defaultNodes: number) => {
    const nodes = (isChanged && option('nodes')) || defaultNodes;
    const changes = [
      ...(nodes === defaultNodes ? [] : [`${nodes} nodes`]),
      ...describeFaults(faults),
    ];
    return { nodes, faults, changes };
  };
  const headlineOf = (title: string, nodes: string, timeouts: TimeoutRange) => {
    const setup = [nodes, `timeouts ${rangeName(timeouts)}`, ...describeFaults(faults)].join(', ');
    return { title: `Election time ${title}`, setup, trialsMin: trialsMinOf(context) };
  };
  const serve = (event: string, kills: boolean): Experiment => {
    const { changes, ...setup } = setupOf(SERVE.nodes);
    const { minMs, maxMs } = range ?? SERVE;
    const isDefault = minMs === SERVE.minMs && maxMs === SERVE.maxMs;
    const name = [
      `serve, ${event}`,
      ...(isDefault ? [] : [rangeName({ minMs, maxMs })]),
      ...changes,
    ];
    // The label says that only a thread fails. `bench failover` kills or freezes a whole server.
    const label = name.join(', ').replace('leader', 'thread');
    const threads = `serve on ${setup.nodes} threads`;
    const mode = { isServe: true, isProtected: true, kills };
    return {
      name: name.join(', '),
      label,
      series: label,
      headline: {
        ...headlineOf(kills ? 'after a kill' : 'after a freeze', threads, { minMs, maxMs }),
        substituteFor: kills ? 'SIGKILL' : 'SIGSTOP',
      },
      share: 1,
      minMs,
      maxMs,
      ...setup,
      ...mode,
    };
  };
  const { changes, ...setup } = setupOf(PAPER_NODES);
  const { minMs, maxMs } = range ?? RECOMMENDED;
  const known = PAPER_RANGES.find((it) => it.minMs === minMs && it.maxMs === maxMs);
  const name = [rangeName({ minMs, maxMs }), ...changes].join(', ');
  const variant = variantName(context);
  const paper: Experiment = {
    headline: headlineOf(
      `of ${variant}`,
      `${variant} on ${setup.nodes} threads${option('kill') === 0 ? '' : ', leader killed'}`,
      { minMs, maxMs },
    ),
    name,
    label: `paper setup, ${name}`,
    series: `paper setup, ${name}`,
    minMs,
    maxMs,
    ...setup,
    isProtected: option('protected') !== 0,
    isStaggered: option('staggered') !== 0,
    kills: option('kill') !== 0,
    share: known?.share ?? 1,
    paper: changes.length === 0 && variant === PLAIN ? known?.paper : undefined,
  };
  return [serve('leader killed', true), serve('leader frozen', false), paper] as const;
}

function experimentsOf(context: RunContext): Experiment[] {
  const { option, isOverview } = context;
  const range = option('from') > 0 ? { minMs: option('from'), maxMs: option('to') } : undefined;
  const defaults = variantsOf(context, undefined, false);
  const changed = variantsOf(context, range, true);
  const isChanged = range !== undefined || changed.some((it, at) => it.name !== defaults[at]?.name);
  if (isOverview && !isChanged) {
    // The failover trials give the overview's election times, but Windows cannot freeze a process.
    const [killed, frozen, paper] = defaults;
    return [{ ...killed, isBrief: true }, { ...frozen, isBrief: SENDS_SIGNALS }, paper];
  }
  if (isChanged) {
    return changed.flatMap((it, at) => {
      const usual = defaults[at] as Experiment;
      return usual.name === it.name ? [it] : [{ ...usual, headline: undefined }, it];
    });
  }
  const ranges = PAPER_RANGES.filter(({ minMs, maxMs, share }) => {
    if (context.quick && !context.isDetailed) return QUICK_RANGES.includes(maxMs);
    // Without randomness, one election takes about a minute.
    if (minMs === maxMs && secondsOf(context) < 60) return false;
    return Math.round(option('trials') * share) > 0;
  });
  const papers = ranges.map((it) => {
    const [, , paper] = variantsOf(context, it, false);
    return it === RECOMMENDED ? paper : { ...paper, series: undefined, headline: undefined };
  });
  return [defaults[0], defaults[1], ...papers];
}

/** An explicit number of trials runs to the end, unless a duration is set too. */
function secondsOf({ option, isSet }: RunContext): number {
  return isSet('trials') && !isSet('duration') ? Infinity : option('duration');
}

function trialsMinOf({ isOverview, option }: RunContext): number {
  return isOverview && option('loss') === 0 ? MEDIAN_TRIALS_MIN : TRIALS_MIN;
}

/** The overview runs only the trials that it needs, and leaves the remaining time to `failover`. */
function trialsOf({ isBrief, share }: Experiment, context: RunContext): number {
  const { option, isSet, isOverview } = context;
  if (isOverview && !isSet('trials')) return isBrief ? BRIEF_TRIALS : trialsMinOf(context);
  return Math.max(1, Math.round(option('trials') * share));
}

/** Experiments that run at the same time, each on `clusters` clusters. */
interface Stage {
  readonly experiments: readonly Experiment[];
  readonly clusters: number;
  /** The stage's share of the time budget. */
  readonly weight: number;
}

/**
 * Most of a trial is idle waiting, so experiments with long timeouts run in parallel. Experiments
 * that kill threads run alone, because restarting a thread keeps a core busy. They depend most on
 * the speed of the machine, so they run last and get the time that the other stages did not need.
 */
function stagesOf(experiments: readonly Experiment[], context: RunContext): Stage[] {
  const systems = context.option('systems');
  // Starting a cluster takes CPU time, so a short run uses fewer clusters.
  const clustersMax = Math.min(systems, Math.ceil(secondsOf(context) / 5));
  const isAlone = ({ minMs, kills }: Experiment): boolean => kills || minMs < PARALLEL_MS_MIN;
  const stages: Stage[] = experiments.filter(isAlone).map((it) => {
    const clusters = it.kills && it.minMs >= PARALLEL_MS_MIN ? Math.min(3, clustersMax) : 1;
    return { experiments: [it], clusters, weight: it.kills ? 200 : 50 + it.maxMs };
  });
  const parallel = experiments.filter((it) => !isAlone(it));
  while (parallel.length > 0) {
    const batch = parallel.splice(0, systems);
    const clusters = Math.max(1, Math.floor(clustersMax / batch.length));
    const slowestMs = Math.max(...batch.map(({ maxMs }) => maxMs));
    stages.push({ experiments: batch, clusters, weight: 160 + (1.2 * slowestMs) / clusters });
  }
  const kills = ({ experiments: [first] }: Stage): number => Number(first?.kills);
  return stages.sort((a, b) => kills(a) - kills(b));
}

/** Runs `work` on new clusters, and closes them afterwards. */
function withClusters(
  setups: readonly Omit<ElectionSetup, 'dataDir' | 'seed'>[],
  { seed, run, signal }: RunContext,
  work: (clusters: readonly ElectionTrials[]) => Promise<void>,
): Promise<void> {
  // The sandbox gets no signal, because the nodes must stop before their files are removed.
  return Sandbox.run(new AbortController().signal, async (sandbox) => {
    const starting = setups.map((setup, part) => {
      const dataDir = join(sandbox.directory(), 'data');
      return ElectionTrials.start({ ...setup, dataDir, seed: (seed * 1000 + run) * 100 + part });
    });
    try {
      await work(await Promise.all(starting));
      signal.throwIfAborted();
    } finally {
      await Promise.allSettled(starting.map(async (cluster) => (await cluster).close()));
    }
  });
}

/** Starts all clusters of a stage before the first trial, because a start would disturb it. */
async function runStage(stage: Stage, ms: number, context: RunContext): Promise<Outcome[]> {
  const { experiments, clusters: count } = stage;
  const budget = new Budget(ms / 1000);
  const setups = experiments.flatMap((it) => Array(count).fill({ ...it, signal: context.signal }));
  let outcomes: Outcome[] = [];
  context.progress(`starting ${setups.length} clusters`);
  await withClusters(setups, context, async (all) => {
    await Promise.all(all.map((cluster) => cluster.warmUp(Math.min(WARM_UP_MS_MAX, ms / 3))));
    const trialTime = new Budget(Math.max(budget.remainingMs, ms / 3) / 1000);
    const running = experiments.map((experiment, at) => {
      const clusters = all.slice(at * count, (at + 1) * count);
      return runExperiment(experiment, { clusters, budget: trialTime }, context);
    });
    outcomes = await Promise.all(running);
  });
  return outcomes;
}

/** Runs trials until there are enough of them or the time is up. */
async function runExperiment(
  experiment: Experiment,
  { clusters, budget }: { readonly clusters: readonly ElectionTrials[]; readonly budget: Budget },
  context: RunContext,
): Promise<Outcome> {
  const outcome: Outcome = { trials: [], unfinished: 0 };
  const wanted = trialsOf(experiment, context);
  const graceMs = Math.max(GRACE_MS_MIN, GRACE_TIMEOUTS * experiment.maxMs);
  let started = 0;
  const runLane = async (lane: readonly ElectionTrials[]): Promise<void> => {
    for (
      let isFirst = true;
      started < wanted && (isFirst || budget.remainingMs > 0);
      isFirst = false
    ) {
      const active = lane.slice(0, wanted - started);
      started += active.length;
      const leastMs = isFirst && experiment.headline ? FIRST_TRIAL_MS : 0;
      const limitMs = Math.min(TRIAL_MS_MAX, Math.max(leastMs, budget.remainingMs + graceMs));
      const trials = await Promise.all(active.map((cluster) => cluster.crashWithin(limitMs)));
      outcome.trials.push(...trials.filter((trial) => trial !== undefined));
      outcome.unfinished += trials.filter((trial) => trial === undefined).length;
      if (trials.includes(undefined)) return;
      context.progress(`${experiment.label}: ${outcome.trials.length} trials`);
      await Promise.all(active.map((cluster) => cluster.recover()));
    }
  };
  // Clusters that kill threads move in lockstep, so that no restart overlaps an election.
  const lanes = experiment.kills ? [clusters] : clusters.map((cluster) => [cluster]);
  await Promise.all(lanes.map(runLane));
  return outcome;
}

const STATISTICS = { min: 0, median: 0.5, p90: 0.9, p99: 0.99, 'p99.9': 0.999, max: 1 };
const COLUMNS = ['median', 'mean', 'p99', 'max'];

/** Returns the statistics that the sample supports, with the table's columns first. */
export function statisticsOf(sorted: readonly number[]): Record<string, number> {
  if (sorted.length === 0) return {};
  const percentiles = Object.entries(STATISTICS)
    .filter(([, p]) => p === 1 || supports(sorted.length, p))
    .map(([name, p]) => [name, percentile(sorted, p)]);
  return { median: 0, mean: mean(sorted), ...Object.fromEntries(percentiles) };
}

async function rowsOf(experiment: Experiment, outcome: Outcome, context: RunContext) {
  const { name, label, paper, series, headline } = experiment;
  const { trials, unfinished } = outcome;
  const sorted = trials.map(({ ms }) => ms).sort((a, b) => a - b);
  const statistics = (prefix: string, group: string, values: object): Row[] =>
    Object.entries(values).map(([column, value]) => {
      const cell = { case: label, group, column };
      const isDetail = !COLUMNS.includes(column);
      return { name: `${prefix}, ${column}`, unit: 'ms', value, cell, isDetail };
    });
  const count = (column: string, value: number): Row => {
    return { name: `${name}, ${column}`, unit: 'trials', value, cell: { case: label, column } };
  };
  const [median, ...others] = statistics(name, 'measured', statisticsOf(sorted));
  return [
    count('trials', trials.length),
    ...(unfinished > 0 ? [{ ...count('unfinished', unfinished), isDetail: true }] : []),
    ...(median
      ? [
          {
            ...median,
            samples: sorted,
            hasHistogram: series !== undefined,
            ...(headline && { headline }),
          },
        ]
      : []),
    ...others,
    ...statistics(`paper, ${name}`, 'published in the paper', paper ?? {}),
    ...(median && !experiment.isServe ? await splitRows(experiment, trials, context) : []),
    ...(experiment.isServe ? [] : cdfRows(`cdf ${name}`, 'plain Raft', sorted)),
    ...(paper ? paperPoints(`cdf ${name}`, 'paper', paper) : []),
    ...(series ? cdfRows(experiment.isServe ? 'serve' : 'cdf', series, sorted) : []),
    ...(series && paper ? paperPoints('cdf', PAPER_SERIES, paper) : []),
  ];
}

/** Reports the measured share of split votes and the predicted one (`election-odds.ts`). */
async function splitRows(
  { name, minMs, maxMs, paper }: Experiment,
  trials: readonly Trial[],
  { seed, signal, quick, isDetailed }: RunContext,
): Promise<Row[]> {
  const sum = (of: (trial: Trial) => number) => trials.reduce((all, it) => all + of(it), 0);
  const elections = sum((it) => it.elections);
  const latencies = trials.flatMap((it) => it.latenciesMs).sort((a, b) => a - b);
  const latenciesMs = latencies.length === 0 ? [0] : latencies;
  const latencyMs = percentile(latenciesMs, 0.5);
  const random = stream(seed, 'election odds');
  const electorate = { ...ELECTORATE, minMs, maxMs, latenciesMs };
  const limits = { crashes: MODEL_CRASHES, millis: quick ? MODEL_QUICK_MS : MODEL_MS, signal };
  // Without randomized timeouts, the model's elections almost never finish.
  const isModelled = isDetailed && paper !== undefined && maxMs > minMs;
  const odds = isModelled ? await oddsWithin(electorate, limits, random) : undefined;
  const share = expectedSplits(maxMs === minMs ? 1 : Math.min(1, latencyMs / (maxMs - minMs)));
  const unit = '% of elections';
  const rows: Row[] = [
    { name: `${name}, one-way latency of a vote request`, unit: 'ms', value: latencyMs },
    { name: `${name}, its p90`, unit: 'ms', value: percentile(latenciesMs, 0.9) },
    { name: `${name}, elections`, unit: 'elections', value: elections },
    { name: `${name}, split votes`, unit, value: (100 * sum((it) => it.splits)) / elections },
    ...(odds === undefined
      ? []
      : [
          {
            name: `${name}, split votes expected`,
            unit,
            value: (100 * odds.splits) / odds.elections,
          },
        ]),
    { name: `${name}, split votes by the formula`, unit, value: 100 * share },
  ];
  return rows.map((row) => ({ ...row, isDetail: true }));
}

/**
 * Returns the probability of a split vote when four of five servers are up, any of them can win,
 * and all messages have the same latency (given as a fraction of the timeout range). The vote
 * splits if a third server times out before the first candidate's request arrives. The
 * thesis §9.2 gives 0.06%, 5.2% and 18.1% for latencies of 1%, 10% and 20%.
 */
export function expectedSplits(latency: number): number {
  return 6 * latency ** 2 - 8 * latency ** 3 + 3 * latency ** 4;
}

function plotPoint(plot: string, series: string, x: number, value: number): Row {
  const name = `${plot}, ${series}, ${x}`;
  return { name, unit: '%', value, plot: { plot, series, x }, isOnlyPlotted: true };
}

/** Samples the cumulative distribution at times that are the same in every run. */
function cdfRows(plot: string, series: string, sorted: readonly number[]): Row[] {
  if (sorted.length === 0) return [];
  // The times are spaced evenly on a logarithmic axis, with `CDF_POINTS` per decade.
  const [first, last] = [percentile(sorted, 0), percentile(sorted, 1)].map((ms) => {
    return Math.ceil(CDF_POINTS * Math.log10(Math.max(0.01, ms)));
  }) as [number, number];
  return Array.from({ length: last - first + 2 }, (_, index) => {
    const x = 10 ** ((first - 1 + index) / CDF_POINTS);
    const share = sorted.filter((ms) => ms <= x).length / sorted.length;
    return plotPoint(plot, series, x, 100 * share);
  });
}

function paperPoints(plot: string, series: string, { min, median, p90, p99 }: PaperResults): Row[] {
  const points = [min, median, p90, p99].map((x, index) => ({ x, y: [0, 50, 90, 99][index] ?? 0 }));
  return points.flatMap(({ x, y }) => (x === undefined ? [] : [plotPoint(plot, series, x, y)]));
}

async function measureTransfers(context: RunContext): Promise<Row[]> {
  const count = Math.max(5, Math.round(context.option('trials') * TRANSFER_SHARE));
  const setup = { ...variantsOf(context, undefined, false)[2], signal: context.signal };
  const budget = new Budget(TRANSFER_SHARE * secondsOf(context));
  const times: number[] = [];
  await withClusters([setup], context, async ([cluster]) => {
    do times.push(await (cluster as ElectionTrials).transfer());
    while (times.length < count && budget.remainingMs > 0);
  });
  return Object.entries(statisticsOf(times.sort((a, b) => a - b))).map(([statistic, value]) => {
    return { name: `transfer of the leadership, ${statistic}`, unit: 'ms', value, isDetail: true };
  });
}

/** Returns the goals relative to the paper. Our p99.9 is compared with the paper's maximum. */
function comparisonsOf(context: RunContext): Comparison[] {
  return experimentsOf(context).flatMap(({ name, paper, maxMs }) => {
    if (paper === undefined) return [];
    const goal = (of: string, to = of): Comparison => {
      return { of: `${name}, ${of}`, to: `paper, ${name}, ${to}`, atMost: 1, isOptional: true };
    };
    const tail = maxMs === 24 ? [goal('p99'), goal('p99.9', 'max')] : [];
    return [goal('median'), goal('mean'), ...tail];
  });
}

function plotsOf(context: RunContext): PlotSpec[] {
  const axes = {
    kind: 'cdf',
    xLabel: 'ms without a leader',
    yLabel: '% of trials',
    xScale: 'log',
  } as const;
  const quoted = ['paper', PAPER_SERIES];
  const caption = "Nodes are threads here. Further left is better. The paper's network was slower.";
  return [
    { name: 'serve', title: 'Election time (CDF) of serve', ...axes, caption: DETECTION },
    { name: 'cdf', title: "Election time (CDF), the paper's setup", ...axes, quoted, caption },
    ...experimentsOf(context).map(({ name }) => {
      return {
        name: `cdf ${name}`,
        title: `Paper setup, ${name}`,
        ...axes,
        quoted,
        isDetail: true,
      };
    }),
  ];
}

/** Lost messages and split votes slow down only some elections, so a small sample can miss them. */
function sampleSizeNotes(
  experiments: readonly Experiment[],
  rows: readonly Pick<Row, 'name' | 'samples'>[],
  context: RunContext,
): string[] {
  const needed = trialsMinOf(context);
  const small = experiments
    .map(({ name }) => rows.find((row) => row.name === `${name}, median`)?.samples?.length ?? 0)
    .filter((count) => count < needed);
  if (small.length === 0) return [];
  return [
    `Too few trials for a conclusion in ${small.length} of ${experiments.length} cases ` +
      `(as few as ${Math.min(...small)}). Each needs ${needed}: raise --duration.`,
  ];
}

function notesOf(context: RunContext, rows: readonly Pick<Row, 'name' | 'samples'>[]): string[] {
  const has = (name: string): boolean => rows.some((row) => row.name === name);
  const experiments = experimentsOf(context);
  const unfinished = experiments.filter(({ name }) => has(`${name}, unfinished`));
  const variant = variantName(context);
  const serve = `serve: one process, ${SERVE.nodes} nodes, pre-vote, ${rangeName(SERVE)} timeouts.`;
  return [
    `${serve} ${DETECTION}`,
    `paper setup: ${PAPER_NODES} nodes, ${variant}, on threads. The paper's broadcasts took 15 ms.`,
    ...(experiments.some(({ isBrief }) => isBrief) ? [BRIEF_NOTE] : []),
    ...sampleSizeNotes(
      experiments.filter(({ isBrief }) => !isBrief),
      rows,
      context,
    ),
    ...(unfinished.length === 0
      ? []
      : [
          'Time ran out during an election, so the true times are longer, in: ' +
            `${unfinished.map(({ label }) => label).join('; ')}.`,
        ]),
  ];
}

function validate({ option }: RunContext): void {
  const [from, to] = [option('from'), option('to')];
  if (to < from || (from === 0 && to > 0)) {
    throw usage(`the timeout range ${from}-${to} needs both ends, with the minimum first`);
  }
  const maxMs = to || RECOMMENDED.maxMs;
  if (2 * option('latency') < maxMs) return;
  throw usage(
    `no election can finish, because a round trip (${2 * option('latency')} ms) is not shorter ` +
      `than the timeout (${maxMs} ms): lower --latency or raise --timeout`,
  );
}

export const election: Benchmark = {
  name: 'election',
  description: 'time without a leader after a crash, as shipped and as in the Raft paper',
  options: [
    durationOption(180, 20),
    {
      name: 'trials',
      unit: 'trials',
      value: 1000,
      quick: 120,
      range: [1, 100_000],
      description: 'trials per case, fewer for narrow ranges; if set, there is no default duration',
    },
    {
      name: 'nodes',
      unit: 'nodes',
      value: 0,
      // A majority must survive the leader.
      range: [3, 15],
      automatic: "3 for serve and 5 for the paper's setup",
      description: 'cluster size',
    },
    ...TIMEOUT_OPTIONS,
    LOSS_OPTION,
    LATENCY_OPTION,
    {
      name: 'systems',
      unit: 'systems',
      value: 8,
      range: [1, 64],
      description: 'clusters that run in parallel, for timeouts of 100 ms or more',
    },
    {
      name: 'protected',
      unit: '(1: yes)',
      value: 0,
      description: "enable pre-vote and check-quorum in the paper's setup",
    },
    {
      name: 'staggered',
      unit: '(1: yes)',
      value: 0,
      description: "use staggered timeouts in the paper's setup, instead of random ones",
    },
    {
      name: 'kill',
      unit: '(1: yes)',
      value: 0,
      description: "kill the leader's thread in the paper's setup, instead of pausing it",
    },
  ],
  runs: { full: 1, quick: 1 },
  warmUp: false,
  validate,
  seconds: secondsOf,
  title: () => 'time from the failure of the leader until every node knows the new leader',
  notes: notesOf,
  plots: plotsOf,
  comparisons: comparisonsOf,
  async run(context) {
    const budget = new Budget(secondsOf(context));
    const transfers = context.isDetailed ? await measureTransfers(context) : [];
    const experiments = experimentsOf(context);
    const outcomes = new Map<Experiment, Outcome>();
    for (const [stage, ms] of budget.divide(stagesOf(experiments, context), (it) => it.weight)) {
      for (const [at, outcome] of (await runStage(stage, ms, context)).entries()) {
        outcomes.set(stage.experiments[at] as Experiment, outcome);
      }
    }
    const rows: Row[] = [];
    for (const it of experiments)
      rows.push(...(await rowsOf(it, outcomes.get(it) as Outcome, context)));
    return [...rows, ...transfers];
  },
};
