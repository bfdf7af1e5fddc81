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
 *         return [{ name: 'router, 256 bytes', unit: 'messages/s', value: await measure(…) }, …];
 *       },
 *       comparisons: [{ of: 'router, 256 bytes', to: 'postMessage, 256 bytes', atLeast: 3 }],
 *     };
 *
 * The framework calls `run` once per run. Measure everything that is compared within one call,
 * because the machine's speed drifts between runs. Ratios are computed per run.
 */

/** A numeric setting that the user can override with `--option name=value`. */
export interface BenchmarkOption {
  readonly name: string;
  readonly unit: string;
  readonly description: string;
  readonly value: number;
  /** The default under `--quick`. Defaults to `value`. */
  readonly quick?: number;
  /** The allowed values. If omitted, any number is accepted. */
  readonly choices?: readonly number[];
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
  /** Prints one line on standard error. */
  progress(message: string): void;
  /** Aborted by Ctrl-C. The benchmark should then stop promptly and clean up. */
  readonly signal: AbortSignal;
}

/** One measurement from one run. Rows with the same name in all runs form one line of the table. */
export interface Row {
  readonly name: string;
  /** Printed as given, such as `messages/s`, `µs`, `MB` or `s`. */
  readonly unit: string;
  readonly value: number;
  /** Adds the value to a plot. The rows of one `series` form a line over `x`. */
  readonly plot?: { readonly plot: string; readonly series: string; readonly x: number };
  /** True if the row appears only in a plot and not in the table. */
  readonly isOnlyPlotted?: boolean;
}

/** A plot that rows refer to by name. A plot without rows is an error. */
export interface PlotSpec {
  readonly name: string;
  readonly title: string;
  readonly xLabel: string;
  readonly yLabel: string;
  /** Default `linear`. */
  readonly xScale?: 'linear' | 'log';
  readonly yScale?: 'linear' | 'log';
}

/** The ratio of the rows `of / to`, computed per run. The bounds apply to the median ratio. */
export interface Comparison {
  readonly of: string;
  readonly to: string;
  readonly atLeast?: number;
  readonly atMost?: number;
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
  /** Details of the setup to show in the report, such as sizes, flags and versions. */
  configuration?(context: RunContext): Readonly<Record<string, string | number | boolean>>;
  run(context: RunContext): Promise<readonly Row[]> | readonly Row[];
}
