/**
 * The interface of a benchmark. Each benchmark answers one question and is exported from
 * `bench/<name>.ts`. `bench/registry.ts` lists them all, and the command line calls
 * `bench/main.ts`.
 *
 * To add one, write the file and add a line to the registry:
 *
 *     export const mailbox: Benchmark = {
 *       name: 'mailbox',
 *       description: 'router throughput and round trip, compared with bare postMessage',
 *       options: [{ name: 'actors', unit: 'actors', value: 8, quick: 2, description: '…' }],
 *       runs: { full: 5, quick: 2 },
 *       async run({ option, run, seed }) {
 *         const cell = { case: '256 bytes', column: 'router' };
 *         return [{ name: 'router, 256 bytes', unit: 'messages/s', value: await measure(), cell }];
 *       },
 *       rivalries: [
 *         { ours: 'router', rivals: ['postMessage'], better: { 'messages/s': 'higher' } },
 *       ],
 *       comparisons: [{ of: 'router, 256 bytes', to: 'postMessage, 256 bytes', atLeast: 3 }],
 *     };
 *
 * The framework calls `run` once per run. Measure everything that is compared within one call,
 * because the machine's speed drifts between runs. Ratios are computed per run.
 */

/** The command-line flags that set options. `--timeout` sets the options `from` and `to`. */
export type Flag =
  'nodes' | 'timeout' | 'loss' | 'latency' | 'clients' | 'size' | 'groups' | 'duration' | 'rate';

/** A numeric setting that the user can override with `--option name=value`. */
export interface BenchmarkOption {
  readonly name: string;
  readonly unit: string;
  readonly description: string;
  readonly value: number;
  /** If `value` only tells the benchmark to choose, this describes the choice: `by time`. */
  readonly automatic?: string;
  /** The default under `--quick`. Defaults to `value`. */
  readonly quick?: number;
  /** The allowed values. If omitted, any number is accepted. */
  readonly choices?: readonly number[];
  /** The lowest and highest allowed value, apart from `value`. An option with a flag needs it. */
  readonly range?: readonly [min: number, max: number];
  /** True if an option with a `range` also accepts fractions. */
  readonly isFractional?: boolean;
  /** The flag that sets this option, if the flag's name differs from the option's. */
  readonly flag?: Flag;
}

export interface RunContext {
  /** The run's number, from 1. Run 0 is the warm-up, whose rows are discarded. */
  readonly run: number;
  /** Seeds every load generator, so that the same seed gives the same load. */
  readonly seed: number;
  readonly quick: boolean;
  /** Other systems to run the same load against, if they are installed: `etcd`, `redis`. */
  readonly against: readonly string[];
  /** Returns an option's value. Throws if the benchmark does not declare the option. */
  option(name: string): number;
  /** Whether the user set the option. */
  isSet(name: string): boolean;
  /** True with `--verbose`, `--json` or `--check`, which also report the detail rows. */
  readonly isDetailed: boolean;
  /** True in the overview (`npm run bench`), which has time only for the main cases. */
  readonly isOverview: boolean;
  /** Reports the current step. It is shown in the progress bar, and printed with `--verbose`. */
  progress(message: string): void;
  /** Aborted by Ctrl-C. The benchmark should then stop promptly and clean up. */
  readonly signal: AbortSignal;
}

/** A ratio of rates is written as `2.3× etcd`, and a ratio of times as `2.3× faster`. */
export type RatioKind = 'rates' | 'times';

/** The position of a value in the results table, which has a line per case. */
export interface Cell {
  readonly case: string;
  /** The statistic, such as `p99`. If it is empty, the unit alone is the column's header. */
  readonly column: string;
  /** A header above several columns, such as `etcd`. */
  readonly group?: string;
  /** Set if the value is Conclave's speed relative to the system that `column` names. */
  readonly ratio?: RatioKind;
}

/** One measurement from one run. The report shows the median of the rows with the same name. */
export interface Row {
  readonly name: string;
  /** Printed as given, such as `messages/s`, `µs`, `MB` or `s`. */
  readonly unit: string;
  readonly value: number;
  /** Default: the row's name is the case, and its unit is the column. */
  readonly cell?: Cell;
  /** True if the row is left out of the table. `--verbose` and `--json` still report it. */
  readonly isDetail?: boolean;
  /** The repeated measurements behind the value. They decide which system is faster. */
  readonly samples?: readonly number[];
  /**
   * Reports the median of all runs' `samples`, the highest value of any run, or their sum. Default:
   * the median of the runs' values.
   */
  readonly pooled?: 'median' | 'max' | 'sum';
  /** Marks an election time on threads for the headlines. */
  readonly headline?: {
    readonly title: string;
    /** Names the nodes, the timeouts and the faults. */
    readonly setup: string;
    /** A smaller sample is inconclusive. */
    readonly trialsMin?: number;
    /** The headlines prefer the election time that `failover` has measured with this signal. */
    readonly substituteFor?: 'SIGKILL' | 'SIGSTOP';
  };
  /** True if a histogram of `samples` is printed below the table. */
  readonly hasHistogram?: boolean;
  /** Adds the value to a plot. The rows of one `series` form a line over `x`. */
  readonly plot?: { readonly plot: string; readonly series: string; readonly x: number };
  /** True if the row appears only in a plot and not in the table. */
  readonly isOnlyPlotted?: boolean;
}

/** A plot that rows refer to by name. A plot without rows is left out of the report. */
export interface PlotSpec {
  readonly name: string;
  readonly title: string;
  readonly xLabel: string;
  readonly yLabel: string;
  /**
   * Default: a line per series. `bars` has a group of bars per x. `cdf` has cumulative lines.
   * `strips` has a row per series, with a dot at each x.
   */
  readonly kind?: 'bars' | 'cdf' | 'strips';
  /** Default `linear`. */
  readonly xScale?: 'linear' | 'log';
  readonly yScale?: 'linear' | 'log';
  /** A sentence that explains how to read the plot. */
  readonly caption?: string;
  /** Series that are quoted from a publication. They are drawn as hollow points. */
  readonly quoted?: readonly string[];
  /** True if the HTML report shows the plot with the collapsed tables instead of at the top. */
  readonly isDetail?: boolean;
}

/** The ratio of the rows `of / to`, computed per run. The bounds apply to the median ratio. */
export interface Comparison {
  readonly of: string;
  readonly to: string;
  readonly atLeast?: number;
  readonly atMost?: number;
  /** True if a run may lack one of the rows, for example a percentile of too few samples. */
  readonly isOptional?: boolean;
}

/**
 * Systems that a benchmark's tables compare. Each name is the `group`, the `column` or the `case`
 * of a system's cells, without a version. Two cells are compared if only that name differs.
 */
export interface Rivalry {
  readonly ours: string;
  readonly rivals: readonly string[];
  /** The better direction for each unit of the compared rows. */
  readonly better: Readonly<Record<string, 'higher' | 'lower'>>;
}

export interface Benchmark {
  readonly name: string;
  /** One line for `--list` and the report's heading. */
  readonly description: string;
  readonly options: readonly BenchmarkOption[];
  /** The number of measured runs. One warm-up run comes first unless `warmUp` is false. */
  readonly runs: { readonly full: number; readonly quick: number };
  readonly warmUp?: boolean;
  /** Like `comparisons`, this can be a function if it depends on the options. */
  readonly plots?: readonly PlotSpec[] | ((context: RunContext) => readonly PlotSpec[]);
  readonly comparisons?: readonly Comparison[] | ((context: RunContext) => readonly Comparison[]);
  /** The lists of losses come from these. Every comparison with another system needs one. */
  readonly rivalries?: readonly Rivalry[];
  /** Details of the setup to show in the report, such as sizes, flags and versions. */
  configuration?(context: RunContext): Readonly<Record<string, string | number | boolean>>;
  /** Throws `USAGE` if the options contradict each other. It is called before anything runs. */
  validate?(context: RunContext): void;
  /** The planned duration of one run in seconds, if it is known. The progress bar uses it. */
  seconds?(context: RunContext): number;
  /** The heading of the table. Default: `description`. */
  title?(context: RunContext): string;
  /** Sentences that are printed below the table, such as how the compared systems differ. */
  notes?(context: RunContext, rows: readonly Pick<Row, 'name' | 'samples'>[]): readonly string[];
  run(context: RunContext): Promise<readonly Row[]> | readonly Row[];
}

/** A row for the table cell in the line `name` and the given column. */
export function cellRow(name: string, column: string, unit: string, value: number): Row {
  return { name: `${name}, ${column}`, unit, value, cell: { case: name, column } };
}
