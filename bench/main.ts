/**
 * The entry point of `conclave bench`: selects benchmarks, runs them and writes the report. The
 * command line parses the options and loads this module on demand.
 */
import { writeFileSync } from 'node:fs';
import { hanging } from '../src/cli/hanging.js';
import { ConclaveError, messageOf } from '../src/support/errors.js';
import type { Benchmark } from './framework/benchmark.js';
import type { BenchmarkDocument } from './framework/document.js';
import { htmlReport } from './framework/html-report.js';
import { describeMachine, describeVersions } from './framework/machine.js';
import { type BenchmarkReport, runBenchmark } from './framework/runner.js';
import { textReport } from './framework/text-report.js';
import { BENCHMARKS } from './registry.js';

/** The systems that `--against` accepts. Each must be on the PATH. */
const PEERS: readonly string[] = ['etcd', 'redis'];

export interface BenchRequest {
  /** The benchmarks to run. An empty list runs all of them. */
  readonly names: readonly string[];
  readonly list?: boolean;
  readonly json?: boolean;
  /** The path of the HTML report to write. */
  readonly html?: string;
  readonly quick?: boolean;
  readonly against?: readonly string[];
  /** Default 1. */
  readonly seed?: number;
  /** The number of measured runs. Each benchmark has its own default. */
  readonly runs?: number;
  /** Values for the benchmarks' options, such as `{ size: 50 }`. */
  readonly options?: Readonly<Record<string, number>>;
}

export interface BenchOutput {
  /** Writes text to standard output. */
  readonly write: (text: string) => void;
  /** The text width. Default 100. */
  readonly columns?: number;
  /** Writes one line to standard error. */
  readonly progress: (message: string) => void;
  readonly signal: AbortSignal;
}

/**
 * Runs the requested benchmarks and writes the report. Throws `USAGE` for an unknown name, peer or
 * option before anything runs, and `OUTPUT` if the HTML report cannot be written. If a benchmark
 * fails or is aborted, the earlier results are written before the error is rethrown.
 */
export async function bench(
  request: BenchRequest,
  output: BenchOutput,
  all: readonly Benchmark[] = BENCHMARKS,
): Promise<void> {
  if (request.list === true) return list(request, output);
  const chosen = choose(request, all);
  checkPeers(request.against ?? []);
  checkOptions(chosen, request.options ?? {});
  const machine = describeMachine();
  const versions = describeVersions();
  if (request.json !== true) {
    output.write(
      `${machine.cpu}, ${machine.cores} cores, ${machine.memoryGB} GB, ${machine.system}\n`,
    );
    const lines = Object.entries(versions).map(([name, version]) => `${name} ${version}`);
    output.write(`${hanging('', lines.join(', '), columnsOf(output))}\n`);
  }
  const benchmarks: BenchmarkReport[] = [];
  const document: BenchmarkDocument = { machine, versions, benchmarks };
  const keep = () => {
    if (request.json === true) output.write(`${JSON.stringify(document, null, 2)}\n`);
    if (request.html !== undefined) writePage(request.html, document);
  };
  for (const benchmark of chosen) {
    try {
      benchmarks.push(await runBenchmark(benchmark, settingsOf(request, output)));
    } catch (error) {
      // Save the earlier results, which may have taken an hour.
      if (benchmarks.length > 0) keep();
      throw error;
    }
    const report = benchmarks.at(-1) as BenchmarkReport;
    if (request.json !== true) output.write(`\n${textReport(report, columnsOf(output))}\n`);
  }
  keep();
}

function list(request: BenchRequest, output: BenchOutput): void {
  const listed = BENCHMARKS.map(({ name, description, options }) => ({
    name,
    description,
    options: options.map((option) => ({ ...option })),
  }));
  if (request.json === true) {
    output.write(`${JSON.stringify({ benchmarks: listed }, null, 2)}\n`);
    return;
  }
  const columns = columnsOf(output);
  const width = Math.max(...listed.map(({ name }) => name.length));
  for (const { name, description, options } of listed) {
    output.write(`${hanging(`${name.padEnd(width)}  `, description, columns)}\n`);
    for (const option of options) {
      const { value, unit } = option;
      const text = `${option.name}=${value} ${unit}: ${option.description}`;
      output.write(`${hanging(' '.repeat(width + 4), text, columns)}\n`);
    }
  }
}

function columnsOf({ columns = 100 }: BenchOutput): number {
  return columns;
}

function choose({ names }: BenchRequest, all: readonly Benchmark[]): readonly Benchmark[] {
  const known = all.map(({ name }) => name);
  for (const name of names) {
    if (!known.includes(name)) {
      const choices = known.join(', ');
      throw new ConclaveError('USAGE', `there is no benchmark '${name}'; there are: ${choices}`);
    }
  }
  return names.length === 0 ? all : all.filter(({ name }) => names.includes(name));
}

function checkPeers(against: readonly string[]): void {
  for (const peer of against) {
    if (PEERS.includes(peer)) continue;
    throw new ConclaveError('USAGE', `--against accepts ${PEERS.join(' and ')}, not '${peer}'`);
  }
}

function checkOptions(
  chosen: readonly Benchmark[],
  options: Readonly<Record<string, number>>,
): void {
  const all = chosen.flatMap((benchmark) => benchmark.options);
  for (const [name, value] of Object.entries(options)) {
    const known = all.filter((option) => option.name === name);
    if (known.length === 0) {
      const names = all.length === 0 ? 'none' : all.map((option) => option.name).join(', ');
      throw new ConclaveError('USAGE', `there is no option '${name}' here; there are: ${names}`);
    }
    const choices = known.flatMap((option) => option.choices ?? [value]);
    if (choices.includes(value)) continue;
    throw new ConclaveError('USAGE', `${name} must be one of ${choices.join(', ')}, not ${value}`);
  }
}

function settingsOf(request: BenchRequest, output: BenchOutput) {
  return {
    quick: request.quick ?? false,
    seed: request.seed ?? 1,
    against: request.against ?? [],
    options: request.options ?? {},
    ...(request.runs === undefined ? {} : { runs: request.runs }),
    progress: output.progress,
    signal: output.signal,
  };
}

function writePage(file: string, document: BenchmarkDocument): void {
  try {
    writeFileSync(file, htmlReport(document));
  } catch (cause) {
    const reason = messageOf(cause);
    throw new ConclaveError('OUTPUT', `the report '${file}' cannot be written: ${reason}`, {
      cause,
    });
  }
}
