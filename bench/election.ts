/**
 * Reproduces Figure 16 of the Raft paper on worker threads: how long a five-node cluster has no
 * leader after its leader crashes. It uses the paper's election timeout ranges and prints the
 * paper's results for comparison. It also measures leadership transfer.
 *
 *     conclave bench election
 *     conclave bench election --option from=150 --option to=300 --option trials=1000
 *
 * Running all ranges one after another would take over an hour of mostly idle waiting. So for
 * timeouts of 100 ms or more, several clusters run in parallel. The vote request latency, printed
 * for each range, shows whether they disturb each other.
 *
 * The paper's Raft has neither pre-vote nor check-quorum, so both are off. `protected=1` turns them
 * on, as in production.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stream } from '../src/random/prng.js';
import type { Benchmark, Comparison, PlotSpec, Row, RunContext } from './framework/benchmark.js';
import { percentile } from './framework/statistics.js';
import { oddsWithin } from './peers/election-odds.js';
import { ElectionTrials, type Trial } from './peers/election-trials.js';

/** The paper's results, in milliseconds. */
interface PaperResults {
  readonly min: number;
  readonly median: number;
  readonly mean: number;
  readonly p90: number;
  readonly p99?: number;
  readonly max: number;
}

interface Range {
  readonly minMs: number;
  readonly maxMs: number;
  /**
   * The fraction of `trials` to run. It is lower for narrow timeout ranges, because each of their
   * trials takes a long time.
   */
  readonly share: number;
  readonly paper?: PaperResults;
}

function range(minMs: number, maxMs: number, share: number, values: readonly number[]): Range {
  const [min, median, mean, p90, p99, max] = values as [
    number,
    number,
    number,
    number,
    number,
    number,
  ];
  const known = Number.isNaN(p99) ? {} : { p99 };
  return { minMs, maxMs, share, paper: { min, median, mean, p90, ...known, max } };
}

const RANGES: readonly Range[] = [
  range(12, 24, 1, [15, 30, 34.7, 53, 87, 152]),
  range(25, 50, 1, [24, 43, 47.9, 74, 119, 276]),
  range(50, 100, 1, [37, 67, 71.3, 96, 169, 253]),
  range(100, 200, 1, [66, 120, 125.4, 166, 277, 335]),
  range(150, 300, 1, [93, 171, 180.7, 244, 415, 603]),
  range(150, 200, 1, [87, 147, 156, 194, 352, 513]),
  range(150, 175, 1, [84, 141, 164, 291, 467, 610]),
  range(150, 155, 1, [85, 287, 345, 609, 1242, 2143]),
  range(150, 151, 0.1, [86, 1199, 1536, 3132, 6013, 8231]),
  range(150, 150, 0.02, [9865, 41_104, 54_600, 84_900, Number.NaN, 528_000]),
];

/**
 * The election timeout range for the leadership transfer trials. `share` is the number of these
 * trials as a fraction of `trials`.
 */
const TRANSFER = { minMs: 150, maxMs: 300, share: 0.05 };
const CDF_POINTS = 40;

/** Clusters with shorter timeouts run alone, because a 1 ms delay would distort the result. */
const PARALLEL_MS_MIN = 100;

/**
 * The input of the election model. As in `ElectionTrials`, two of the four survivors have logs that
 * are too short to win an election.
 */
const ELECTORATE = { timerMs: 1, logs: [3, 3, 2, 1], quorum: 3 };
const MODEL_CRASHES = 20_000;
/** The time limit for the model. If time runs out, the model simulates fewer crashes. */
const MODEL_MS = 3000;

function nameOf({ minMs, maxMs }: { readonly minMs: number; readonly maxMs: number }): string {
  return `${minMs}–${maxMs} ms`;
}

/** Returns the range that the options select, or all of the paper's ranges. */
function rangesOf({ option }: RunContext): readonly Range[] {
  const [minMs, maxMs] = [option('from'), option('to')];
  const trials = option('trials');
  if (minMs === 0) return RANGES.filter(({ share }) => Math.round(trials * share) > 0);
  const known = RANGES.find((it) => it.minMs === minMs && it.maxMs === maxMs);
  return [known ?? { minMs, maxMs, share: 1 }];
}

interface Setting {
  readonly minMs: number;
  readonly maxMs: number;
  /** The index of this cluster among those that measure the same range. */
  readonly part?: number;
}

async function withTrials<T>(
  { minMs, maxMs, part = 0 }: Setting,
  context: RunContext,
  measure: (trials: ElectionTrials) => Promise<T>,
): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'conclave-bench-'));
  const { seed, run, signal, option } = context;
  const trials = await ElectionTrials.start({
    dataDir: join(directory, 'data'),
    minMs,
    maxMs,
    isProtected: option('protected') !== 0,
    kills: option('kill') !== 0,
    seed: (seed * 1000 + run) * 100 + part,
    signal,
  });
  try {
    return await measure(trials);
  } finally {
    await trials.close();
    rmSync(directory, { recursive: true });
  }
}

/** The share of a range's trials that one cluster runs. */
interface Job {
  readonly wanted: Range;
  readonly part: number;
  readonly count: number;
}

/** Splits a range's trials into one job per parallel cluster. */
function jobsOf(wanted: Range, systems: number, context: RunContext): Job[] {
  const total = Math.max(1, Math.round(context.option('trials') * wanted.share));
  const parts = Math.min(systems, total);
  return Array.from({ length: parts }, (_, part) => {
    const count = Math.floor((total * (part + 1)) / parts) - Math.floor((total * part) / parts);
    return { wanted, part, count };
  });
}

async function runJob({ wanted, part, count }: Job, context: RunContext): Promise<Trial[]> {
  const { minMs, maxMs } = wanted;
  return withTrials({ minMs, maxMs, part }, context, async (trials) => {
    const done: Trial[] = [];
    while (done.length < count) done.push(await trials.crash());
    return done;
  });
}

/** Runs the trials of every range: short timeouts alone, the others in parallel clusters. */
async function measureAll(
  ranges: readonly Range[],
  context: RunContext,
): Promise<ReadonlyMap<Range, Trial[]>> {
  const done = new Map<Range, Trial[]>(ranges.map((it) => [it, []]));
  const work = async (jobs: Job[]): Promise<void> => {
    for (let job = jobs.shift(); job !== undefined; job = jobs.shift()) {
      const trials = await runJob(job, context);
      const all = done.get(job.wanted) as Trial[];
      all.push(...trials);
      const count = `${all.length} ${all.length === 1 ? 'trial' : 'trials'}`;
      context.progress(`${nameOf(job.wanted)}: ${count}`);
    }
  };
  const isShort = ({ minMs }: Range) => minMs < PARALLEL_MS_MIN;
  await work(ranges.filter(isShort).flatMap((it) => jobsOf(it, 1, context)));
  const systems = context.option('systems');
  // Start the slowest ranges first, so that all clusters finish at about the same time.
  const longest = ranges.filter((it) => !isShort(it)).sort((a, b) => a.share - b.share);
  const jobs = longest.flatMap((it) => jobsOf(it, systems, context));
  await Promise.all(Array.from({ length: systems }, () => work(jobs)));
  return done;
}

async function rowsOf(
  wanted: Range,
  trials: readonly Trial[],
  context: RunContext,
): Promise<Row[]> {
  const name = nameOf(wanted);
  const sorted = trials.map(({ ms }) => ms).sort((a, b) => a - b);
  return [
    ...statisticRows(name, sorted),
    ...(wanted.paper === undefined ? [] : paperRows(name, wanted.paper)),
    ...(await splitRows(wanted, trials, context)),
    ...cdf(wanted, sorted),
  ];
}

function statisticRows(name: string, sorted: readonly number[]): Row[] {
  const mean = sorted.reduce((sum, ms) => sum + ms, 0) / sorted.length;
  const at = (share: number) => percentile(sorted, share);
  const values: [string, number][] = [
    ['min', at(0)],
    ['median', at(0.5)],
    ['mean', mean],
    ['p90', at(0.9)],
    ['p99', at(0.99)],
    ['p99.9', at(0.999)],
    ['max', at(1)],
  ];
  return values.map(([statistic, value]) => ({ name: `${name}, ${statistic}`, unit: 'ms', value }));
}

function paperRows(name: string, paper: PaperResults): Row[] {
  return Object.entries(paper).map(([statistic, value]) => {
    return { name: `paper, ${name}, ${statistic}`, unit: 'ms', value: value as number };
  });
}

/** Reports the measured share of split votes and the predicted one (`election-odds.ts`). */
async function splitRows(
  wanted: Range,
  trials: readonly Trial[],
  { seed, signal }: RunContext,
): Promise<Row[]> {
  const name = nameOf(wanted);
  const { minMs, maxMs } = wanted;
  const sum = (of: (trial: Trial) => number) => trials.reduce((all, it) => all + of(it), 0);
  const elections = sum((it) => it.elections);
  const latencies = trials.flatMap((it) => it.latenciesMs).sort((a, b) => a - b);
  const latenciesMs = latencies.length === 0 ? [0] : latencies;
  const latencyMs = percentile(latenciesMs, 0.5);
  const random = stream(seed, 'election odds');
  const electorate = { ...ELECTORATE, minMs, maxMs, latenciesMs };
  const limits = { crashes: MODEL_CRASHES, millis: MODEL_MS, signal };
  // Without randomized timeouts, the model's elections almost never finish.
  const odds = maxMs > minMs ? await oddsWithin(electorate, limits, random) : undefined;
  const share = expectedSplits(maxMs === minMs ? 1 : Math.min(1, latencyMs / (maxMs - minMs)));
  const unit = '% of elections';
  return [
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

/** Returns the cumulative distribution of the trials, sampled at the same times in every run. */
function cdf(wanted: Range, sorted: readonly number[]): Row[] {
  const plot = `cdf ${nameOf(wanted)}`;
  const { paper } = wanted;
  const points: { series: string; x: number; value: number }[] = [];
  const end = Math.max(paper?.p99 ?? paper?.max ?? 0, percentile(sorted, 0.99));
  const grid = gridUpTo(paper?.p99 ?? paper?.max ?? end);
  for (const x of grid) {
    const value = (100 * sorted.filter((ms) => ms <= x).length) / sorted.length;
    points.push({ series: 'Conclave', x, value });
  }
  if (paper !== undefined) {
    const known = [
      [paper.min, 0],
      [paper.median, 50],
      [paper.p90, 90],
      [paper.p99, 99],
    ] as const;
    for (const [x, value] of known) if (x !== undefined) points.push({ series: 'paper', x, value });
  }
  return points.map(({ series, x, value }) => ({
    name: `${plot}, ${series}, ${x}`,
    unit: '%',
    value,
    plot: { plot, series, x },
    isOnlyPlotted: true,
  }));
}

function gridUpTo(end: number): number[] {
  return Array.from({ length: CDF_POINTS }, (_, index) => ((index + 1) * end) / CDF_POINTS);
}

async function measureTransfers(context: RunContext): Promise<Row[]> {
  const count = Math.max(5, Math.round(context.option('trials') * TRANSFER.share));
  const sorted = await withTrials(TRANSFER, context, async (trials) => {
    const times: number[] = [];
    while (times.length < count) times.push(await trials.transfer());
    return times.sort((a, b) => a - b);
  });
  return [
    { name: 'transfer of the leadership, median', unit: 'ms', value: percentile(sorted, 0.5) },
    { name: 'transfer of the leadership, p99', unit: 'ms', value: percentile(sorted, 0.99) },
    { name: 'transfer of the leadership, max', unit: 'ms', value: percentile(sorted, 1) },
  ];
}

/** Returns the targets relative to the paper. Our p99.9 is compared with the paper's maximum. */
function comparisonsOf(context: RunContext): Comparison[] {
  return rangesOf(context).flatMap((wanted) => {
    if (wanted.paper === undefined) return [];
    const name = nameOf(wanted);
    const versusPaper = (of: string, to = of): Comparison => ({
      of: `${name}, ${of}`,
      to: `paper, ${name}, ${to}`,
    });
    const bounded = (of: string, to = of) => ({ ...versusPaper(of, to), atMost: 1 });
    if (wanted.maxMs === 24) return [bounded('mean'), bounded('p99'), bounded('p99.9', 'max')];
    if (wanted.maxMs === 300) return [bounded('median'), versusPaper('mean')];
    return [versusPaper('median'), versusPaper('mean')];
  });
}

function plotsOf(context: RunContext): PlotSpec[] {
  return rangesOf(context).map((wanted) => ({
    name: `cdf ${nameOf(wanted)}`,
    title: `Time without a leader, timeouts of ${nameOf(wanted)}`,
    xLabel: 'ms since the crash',
    yLabel: '% of trials',
  }));
}

export const election: Benchmark = {
  name: 'election',
  description:
    'time without a leader after a crash (Figure 16 of the Raft paper), and transfer time',
  options: [
    {
      name: 'trials',
      unit: 'trials',
      value: 1000,
      quick: 20,
      description: 'trials per range; a tenth as many for 150–151 ms, a fiftieth for 150–150 ms',
    },
    {
      name: 'systems',
      unit: 'systems',
      value: 6,
      quick: 3,
      description: 'five-node clusters run in parallel, for timeouts of 100 ms or more',
    },
    {
      name: 'from',
      unit: 'ms',
      value: 0,
      description: "minimum election timeout; 0 runs all of the paper's ranges",
    },
    { name: 'to', unit: 'ms', value: 0, description: 'maximum election timeout; use with from' },
    {
      name: 'protected',
      unit: '(1: yes)',
      value: 0,
      description: 'enable pre-vote and check-quorum',
    },
    {
      name: 'kill',
      unit: '(1: yes)',
      value: 0,
      description: "kill the leader's thread instead of pausing it",
    },
  ],
  runs: { full: 1, quick: 1 },
  warmUp: false,
  plots: plotsOf,
  comparisons: comparisonsOf,
  configuration: () => ({ nodes: 5, electable: 2, heartbeat: 'half the smallest time-out' }),
  async run(context) {
    const ranges = rangesOf(context);
    const done = await measureAll(ranges, context);
    const rows: Row[] = [];
    for (const it of ranges) rows.push(...(await rowsOf(it, done.get(it) ?? [], context)));
    return [...rows, ...(await measureTransfers(context))];
  },
};
