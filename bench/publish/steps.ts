/** The commands whose results the documentation publishes. */

export interface Step {
  /** The name of the step's section in the HTML report. */
  readonly name: string;
  /** The arguments of `conclave bench` in a full run. */
  readonly full: string;
  /** The arguments with `--quick`. */
  readonly quick: string;
  /** The step is stopped after this time, so that it cannot use up the time of later steps. */
  readonly secondsMax: number;
  /** Tells the step's losses apart from those of the same benchmark in another step. */
  readonly setting?: string;
  /** Matches the names of the rows and plots that the documentation leaves out. */
  readonly omitted?: RegExp;
}

/** Every step has this many runs, and a figure with fewer is not published. */
export const RUNS = 3;
/** The limit of all steps together. */
export const SECONDS_MAX = 5_400;
/** A run with a `--duration` may overrun it by this much. */
const OVERRUN_SECONDS = 25;

/** A step whose runs each last `full` seconds, or `quick` seconds. */
function timed(name: string, words: string, full: number, quick: number): Step {
  return {
    name,
    full: `${words} --duration ${full}s --runs ${RUNS}`,
    quick: `${words} --duration ${quick}s --runs ${RUNS}`,
    secondsMax: RUNS * (full + OVERRUN_SECONDS),
  };
}

function sized(name: string, secondsMax: number, full: string, quick = full): Step {
  const command = (words: string): string => `${name} ${words} --runs ${RUNS}`;
  return { name, full: command(full), quick: command(quick), secondsMax };
}

const THROUGHPUT = 'throughput --option details=0 --option sweep=0';

/** The step that runs `npm run bench`, for the README. */
export const OVERVIEW = 'overview';

/** Throughput and failover with this one-way latency between the servers. */
function atDistance(name: string, latencyMs: number): Step[] {
  const latency = `--latency ${latencyMs}ms`;
  const load = `${THROUGHPUT} ${latency} --clients 50 --rate 500 --against etcd`;
  const trials = `${latency} --quick --option trials=2 --option load=10`;
  const failover = sized('failover', 480, trials, `${latency} --quick --duration 12s`);
  const setting = `${2 * latencyMs} ms round trip`;
  return [
    { ...timed(name, load, 50, 14), setting, omitted: /idle/ },
    { ...failover, name: `${name}-failover`, setting, omitted: /^trials$|thread/ },
  ];
}

/**
 * The most important steps come first. The limits of those up to `mapreduce` add up to less than
 * `SECONDS_MAX`.
 */
export const STEPS: readonly Step[] = [
  {
    name: OVERVIEW,
    full: `--overview --runs ${RUNS}`,
    quick: `--overview --quick --runs ${RUNS}`,
    secondsMax: 400,
  },
  {
    ...timed('cluster', `${THROUGHPUT} --option servers=3 --against etcd`, 65, 14),
    omitted: /^write latency$/,
  },
  {
    ...sized('failover', 1100, '--option trials=3', '--quick --duration 12s'),
    omitted: /^trials$/,
  },
  { ...timed('election', 'election', 52, 24), omitted: /, (max|p99)$/ },
  {
    ...timed('server', `${THROUGHPUT} --against redis`, 30, 12),
    omitted: /^(writes|reads|write latency)$/,
  },
  // With fewer messages, the first timed rounds of the statecharts include V8's compilation.
  { ...sized('mailbox', 300, '--option messages=409600', '--quick'), omitted: /^one pair$/ },
  sized('mapreduce', 320, '--size 50 --option log=200', '--size 1 --option log=1'),
  sized('store', 520, '--against etcd', '--against etcd --quick'),
  ...atDistance('zones', 1),
  ...atDistance('regions', 10),
  sized('capacity', 720, '--option servers=9', '--quick'),
  // The CPU use of idle instances is too small to tell from noise.
  {
    ...sized(
      'durable',
      240,
      '--duration 15s --option idle=50000',
      '--duration 1s --option idle=1000',
    ),
    omitted: /, CPU$/,
  },
  sized('families', 400, '--duration 28s', '--quick'),
  sized('replicated', 480, '--duration 21s', '--quick'),
  sized('memory', 180, '--option keys=100000', '--option keys=5000'),
  sized('restart', 150, '--quick', '--option keys=5000'),
  sized('amplification', 120, '--option megabytes=100', '--quick'),
  sized('exhaustive', 240, '--option bound=2', '--quick'),
];
