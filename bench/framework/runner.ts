/** Runs one benchmark several times and aggregates the runs into a report. */
import type { Benchmark, Cell, Comparison, PlotSpec, Row, RunContext } from './benchmark.js';
import { describeValue } from './options.js';
import { type Summary, summarise } from './statistics.js';

export interface RunSettings {
  readonly quick: boolean;
  readonly seed: number;
  readonly against: readonly string[];
  /** Option values by name. Other options keep their defaults. */
  readonly options: Readonly<Record<string, number>>;
  /** Overrides the benchmark's own number of measured runs. */
  readonly runs?: number;
  readonly isDetailed?: boolean;
  readonly isOverview?: boolean;
  readonly progress: (message: string) => void;
  /** Called before each run, with the number of finished runs and of all runs. */
  readonly onRun?: (done: number, total: number) => void;
  readonly signal: AbortSignal;
}

export interface ReportedRow extends Summary, Pick<Row, 'headline'> {
  readonly name: string;
  readonly unit: string;
  /** Undefined for a detail row. */
  readonly cell?: Cell;
  readonly samples?: readonly number[];
  readonly hasHistogram?: boolean;
}

export interface ReportedComparison extends Comparison, Summary {
  /** Whether the median is within the bounds. Undefined if there are no bounds. */
  readonly holds?: boolean;
}

interface PlotPoint extends Summary {
  readonly x: number;
}

export interface ReportedPlot extends PlotSpec {
  readonly series: readonly { readonly name: string; readonly points: readonly PlotPoint[] }[];
}

export interface BenchmarkReport extends Pick<Benchmark, 'rivalries'> {
  readonly name: string;
  readonly description: string;
  readonly title: string;
  readonly notes: readonly string[];
  readonly quick: boolean;
  readonly seed: number;
  readonly runs: number;
  readonly configuration: Readonly<Record<string, string | number | boolean>>;
  /** The configuration as phrases for a reader, such as `size: 256 bytes`. */
  readonly settings: readonly string[];
  /** The user's flags that this benchmark cannot apply, such as `--loss`. */
  readonly ignoredFlags?: readonly string[];
  readonly rows: readonly ReportedRow[];
  readonly comparisons: readonly ReportedComparison[];
  readonly plots: readonly ReportedPlot[];
}

/** Runs a benchmark. Rethrows a run's error, or the signal's reason if it is aborted. */
export async function runBenchmark(
  benchmark: Benchmark,
  settings: RunSettings,
): Promise<BenchmarkReport> {
  const runs = settings.runs ?? benchmark.runs[settings.quick ? 'quick' : 'full'];
  const first = benchmark.warmUp === false ? 1 : 0;
  const measured: (readonly Row[])[] = [];
  for (let run = first; run <= runs; run++) {
    settings.signal.throwIfAborted();
    settings.onRun?.(run - first, runs + 1 - first);
    settings.progress(`${benchmark.name}: ${run === 0 ? 'warm-up' : `run ${run} of ${runs}`}`);
    const rows = await benchmark.run(contextFor(benchmark, settings, run));
    // Yield to the event loop, so that Ctrl-C works even if the benchmark never awaits.
    await new Promise((resolve) => setImmediate(resolve));
    settings.signal.throwIfAborted();
    if (run > 0) measured.push(rows);
  }
  const { name, description, rivalries } = benchmark;
  const { quick, seed } = settings;
  const context = contextFor(benchmark, settings, 0);
  const rows = gatherRows(measured);
  const resolved = <T>(given: readonly T[] | ((context: RunContext) => readonly T[]) = []) =>
    typeof given === 'function' ? given(context) : given;
  return {
    name,
    description,
    title: benchmark.title?.(context) ?? description,
    notes: benchmark.notes?.(context, rows) ?? [],
    quick,
    seed,
    runs,
    ...configurationOf(benchmark, context, rows),
    rows,
    ...(rivalries !== undefined && { rivalries }),
    comparisons: resolved(benchmark.comparisons).flatMap((each) => compare(each, measured)),
    plots: resolved(benchmark.plots).flatMap((plot) => gatherPlot(plot, measured)),
  };
}

/** Returns the context that a benchmark receives in the given run. */
export function contextFor(benchmark: Benchmark, settings: RunSettings, run: number): RunContext {
  const { quick, seed, against, progress, signal } = settings;
  return {
    run,
    seed,
    quick,
    against,
    signal,
    isDetailed: settings.isDetailed ?? false,
    isOverview: settings.isOverview ?? false,
    isSet: (name) => settings.options[name] !== undefined,
    progress: (message) => progress(`${benchmark.name}: ${message}`),
    option: (name) => optionValue(benchmark, settings, name),
  };
}

function optionValue(benchmark: Benchmark, settings: RunSettings, name: string): number {
  const declared = benchmark.options.find((option) => option.name === name);
  if (declared === undefined) {
    throw new RangeError(`benchmark '${benchmark.name}' declares no option '${name}'`);
  }
  const standard = settings.quick ? (declared.quick ?? declared.value) : declared.value;
  return settings.options[name] ?? standard;
}

function configurationOf(
  benchmark: Benchmark,
  context: RunContext,
  rows: readonly ReportedRow[],
): Pick<BenchmarkReport, 'configuration' | 'settings'> {
  const formatted = (format: typeof describeValue) => {
    const options = benchmark.options.map((it) => [it.name, format(it, context.option(it.name))]);
    return { ...Object.fromEntries(options), ...benchmark.configuration?.(context) };
  };
  return {
    configuration: formatted(({ unit }, value) => `${value} ${unit}`),
    settings: Object.entries({ ...formatted(describeValue), ...trialsRun(rows) }).map((pair) =>
      pair.join(': '),
    ),
  };
}

/** The option `trials` is only an upper limit, so the settings state the trials that were run. */
function trialsRun(rows: readonly ReportedRow[]): { trials?: string } {
  const counts = rows.flatMap(({ cell, values }) => (cell?.column === 'trials' ? values : []));
  if (counts.length === 0) return {};
  const range = new Set(
    [Math.min(...counts), Math.max(...counts)].map((it) => it.toLocaleString('en-US')),
  );
  return { trials: `${[...range].join(' to ')} per case and run` };
}

function gatherRows(measured: readonly (readonly Row[])[]): ReportedRow[] {
  const gathered = new Map<string, Row[]>();
  for (const row of measured.flat()) {
    if (row.isOnlyPlotted !== true)
      gathered.set(row.name, [...(gathered.get(row.name) ?? []), row]);
  }
  return [...gathered.values()].map((rows) => {
    const { name, unit, cell, isDetail, hasHistogram, headline, pooled } = rows[0] as Row;
    const other = rows.find((row) => row.unit !== unit);
    if (other) throw new Error(`the row '${name}' has the units ${unit} and ${other.unit}`);
    const samples = rows.flatMap((row) => row.samples ?? []);
    const summary = summarise(rows.map(({ value }) => value));
    return {
      name,
      unit,
      ...summary,
      ...(pooled === 'median' && { median: summarise(samples).median }),
      ...(pooled === 'max' && { median: summary.max }),
      ...(pooled === 'sum' && { median: summary.values.reduce((sum, value) => sum + value) }),
      ...(isDetail !== true && { cell: cell ?? { case: name, column: '' } }),
      ...(samples.length > 0 && { samples }),
      ...(hasHistogram === true && { hasHistogram }),
      ...(headline !== undefined && { headline }),
    };
  });
}

/** Computes the ratio within each run, because the machine's speed drifts between runs. */
function compare(
  { isOptional, ...comparison }: Comparison,
  measured: readonly (readonly Row[])[],
): ReportedComparison | [] {
  const hasBoth = (rows: readonly Row[]): boolean =>
    [comparison.of, comparison.to].every((name) => rows.some((row) => row.name === name));
  const ratios = (isOptional === true ? measured.filter(hasBoth) : measured).map(
    (rows) => valueOfRow(rows, comparison.of) / valueOfRow(rows, comparison.to),
  );
  if (ratios.length === 0) return [];
  const summary = summarise(ratios);
  const { atLeast, atMost } = comparison;
  if (atLeast === undefined && atMost === undefined) return { ...comparison, ...summary };
  const holds =
    summary.median >= (atLeast ?? Number.NEGATIVE_INFINITY) &&
    summary.median <= (atMost ?? Number.POSITIVE_INFINITY);
  return { ...comparison, ...summary, holds };
}

function valueOfRow(rows: readonly Row[], name: string): number {
  const row = rows.find((candidate) => candidate.name === name);
  if (row === undefined)
    throw new Error(`a comparison names the row '${name}', which does not exist`);
  return row.value;
}

function gatherPlot(spec: PlotSpec, measured: readonly (readonly Row[])[]): ReportedPlot | [] {
  const series = new Map<string, Map<number, number[]>>();
  for (const { plot, value } of measured.flat()) {
    if (plot?.plot !== spec.name) continue;
    const points = series.get(plot.series) ?? new Map<number, number[]>();
    series.set(plot.series, points);
    points.set(plot.x, [...(points.get(plot.x) ?? []), value]);
  }
  if (series.size === 0) return [];
  // The runs of a CDF cover different ranges. Each is 0 before its range and constant after it.
  const sharesAt = (name: string, x: number): number[] =>
    measured.flatMap((rows) => {
      const points = rows.filter(({ plot }) => plot?.plot === spec.name && plot.series === name);
      const shares = points.map(({ plot, value }) => (plot && plot.x <= x ? value : 0));
      return shares.length === 0 ? [] : Math.max(...shares);
    });
  return {
    ...spec,
    series: [...series].map(([name, points]) => ({
      name,
      points: [...points]
        .sort(([a], [b]) => a - b)
        .map(([x, values]) => ({
          x,
          ...summarise(spec.kind === 'cdf' ? sharesAt(name, x) : values),
        })),
    })),
  };
}
