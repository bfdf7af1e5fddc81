/**
 * Measures word count on a large corpus, compared with a shell pipeline and a plain script. Each
 * method runs as its own process and is timed from start to exit. For Conclave that is the whole
 * `conclave mapreduce` command, including Node.js startup and committing the output. Runs with a
 * quarter and with four times the input show whether the cost scales linearly.
 *
 * It also sorts a log, compared with GNU sort and with DuckDB, if that is installed.
 */
import { createHash } from 'node:crypto';
import { createReadStream, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { HAS_PROC } from '../src/runtime/platform/system.js';
import { usage } from '../src/runtime/support/errors.js';
import type { Benchmark, BenchmarkOption, Row, RunContext } from './framework/benchmark.js';
import { localDirectory } from './framework/leftovers.js';
import { CORPUS_SIZE_OPTION } from './framework/options.js';
import { makeCorpus, makeLog, repeated } from './mapreduce-corpus.js';
import { measureProcess } from './process-tree.js';
import { isInstalled } from './systems/installed.js';

const FILES = 20;
const WORKERS = 2;
/**
 * The largest input is the corpus size times this factor, and the smallest is the corpus size
 * divided by it.
 */
const SCALE = 4;
const ENGINE = 'conclave mapreduce wc';
const TEXT = 'conclave mapreduce, map with strings';
const SMALLER = `${ENGINE}, a quarter of the text`;
const LARGER = `${ENGINE}, four times the text`;
const SHELL = 'tr | sort | uniq -c';
const SCRIPT = 'Node script with a Map';
const SORT = 'conclave mapreduce sort';
const GNU_SORT = 'GNU sort';
const DUCKDB_SORT = 'DuckDB, ORDER BY';
const COSTS = { s: 'lower', MB: 'lower' } as const;

const LOG_SIZE_OPTION: BenchmarkOption = {
  ...CORPUS_SIZE_OPTION,
  name: 'log',
  description: 'size of the log to sort',
};

function program(name: string): string {
  return fileURLToPath(new URL(name, import.meta.url));
}

interface Method {
  readonly name: string;
  readonly command: string;
  readonly args: readonly string[];
}

function job(name: string, app: string, inputs: readonly string[], out: string): Method {
  const settings = ['--workers', String(WORKERS), '--out', out, '--force', '--quiet'];
  const args = [program('../src/cli/main.js'), 'mapreduce', app, ...inputs, ...settings];
  return { name, command: process.execPath, args };
}

/** Lists the methods to measure. `files` are the corpus files, and output goes under `out`. */
function methods(corpus: string, files: readonly string[], out: string): readonly Method[] {
  const pipeline =
    'export LC_ALL=C; cat "$0"/* | tr -cs A-Za-z "\\n" | sort --parallel=2 | uniq -c > "$1"';
  const script = program('./baselines/word-count-map.js');
  const textApp = program('./baselines/word-count-app.js');
  return [
    job(ENGINE, 'wc', [corpus], join(out, 'engine')),
    { name: SHELL, command: 'sh', args: ['-c', pipeline, corpus, join(out, 'shell')] },
    { name: SCRIPT, command: process.execPath, args: [script, corpus, join(out, 'script')] },
    job(TEXT, textApp, [corpus], join(out, 'text')),
    job(SMALLER, 'wc', files.slice(0, FILES / SCALE), join(out, 'smaller')),
    job(LARGER, 'wc', [repeated(files, join(out, 'repeated'), SCALE)], join(out, 'larger')),
  ];
}

/** Each of these methods writes the sorted log to `out`, as a file or as a directory of files. */
function sortMethods(log: string, out: string): readonly Method[] {
  const csv = "header = false, quote = '', escape = '', delim = '\t'";
  const lines = `read_csv('${log}', columns = {line: 'VARCHAR'}, auto_detect = false, ${csv})`;
  const sql =
    `SET threads = ${WORKERS}; ` + `COPY (FROM ${lines} ORDER BY line) TO '${out}' (HEADER false)`;
  const gnu = ['LC_ALL=C', 'sort', `--parallel=${WORKERS}`, '-o', out, log];
  return [
    job(SORT, 'sort', [log], out),
    { name: GNU_SORT, command: 'env', args: gnu },
    ...(isInstalled('duckdb') ? [{ name: DUCKDB_SORT, command: 'duckdb', args: ['-c', sql] }] : []),
  ];
}

/** Throws unless all methods write the same bytes. */
async function measureSorts(directory: string, context: RunContext): Promise<readonly Row[]> {
  const log = join(directory, 'log');
  const out = join(directory, 'sorted');
  makeLog(log, context.option('log') * 1e6);
  const rows: Row[] = [];
  const hashes = new Set<string>();
  for (const method of sortMethods(log, out)) {
    rows.push(...(await measureMethod(method, context)));
    hashes.add(await hashOf(out));
    if (hashes.size > 1) throw new Error(`${SORT} and ${method.name} wrote different output`);
    rmSync(out, { recursive: true });
  }
  return rows;
}

async function hashOf(out: string): Promise<string> {
  const paths = statSync(out).isFile()
    ? [out]
    : readdirSync(out).map((_, index) => join(out, `mr-out-${index}`));
  const hash = createHash('sha1');
  for (const path of paths) for await (const chunk of createReadStream(path)) hash.update(chunk);
  return hash.digest('hex');
}

async function measureMethod(
  { name, command, args }: Method,
  { progress, signal }: RunContext,
): Promise<readonly Row[]> {
  signal.throwIfAborted();
  const { seconds, cpuSeconds, peakMB } = await measureProcess(command, args, signal);
  progress(`${name}: ${seconds.toFixed(2)} s, ${peakMB.toFixed(0)} MB`);
  const cell = (column: string) => ({ case: name, column });
  return [
    { name, cell: cell('elapsed'), unit: 's', value: seconds },
    { name: `${name}: processor`, cell: cell('CPU'), unit: 's', value: cpuSeconds },
    { name: `${name}: memory`, cell: cell('memory'), unit: 'MB', value: peakMB },
  ];
}

async function measure(context: RunContext): Promise<readonly Row[]> {
  if (!HAS_PROC) throw usage('the MapReduce benchmark reads /proc: run it on Linux');
  const directory = localDirectory();
  try {
    const corpus = join(directory, 'corpus');
    const megabytes = context.option('size');
    const files = makeCorpus({ directory: corpus, totalBytes: megabytes * 1e6, files: FILES });
    const rows: Row[] = [];
    for (const method of methods(corpus, files, directory)) {
      rows.push(...(await measureMethod(method, context)));
    }
    return [...rows, ...(await measureSorts(directory, context))];
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

export const mapReduceBenchmark: Benchmark = {
  name: 'mapreduce',
  description: 'word count and sort, compared with shell tools, a plain script and DuckDB',
  options: [CORPUS_SIZE_OPTION, LOG_SIZE_OPTION],
  runs: { full: 3, quick: 1 },
  rivalries: [
    { ours: ENGINE, rivals: [SHELL, SCRIPT], better: COSTS },
    { ours: TEXT, rivals: [SHELL, SCRIPT], better: COSTS },
    { ours: SORT, rivals: [GNU_SORT, DUCKDB_SORT], better: COSTS },
  ],
  comparisons: [
    { of: SHELL, to: ENGINE, atLeast: 3 },
    { of: SCRIPT, to: ENGINE, atLeast: 2.5 },
    { of: `${ENGINE}: memory`, to: `${SCRIPT}: memory`, atMost: 1 },
    { of: SHELL, to: TEXT, atLeast: 1.5 },
    { of: ENGINE, to: SMALLER },
    // The time should be at most linear in the input. Both runs include the startup time.
    { of: LARGER, to: ENGINE, atMost: SCALE * 1.1 },
    { of: SORT, to: GNU_SORT, atMost: 1.75 },
    { of: SORT, to: DUCKDB_SORT, isOptional: true },
  ],
  configuration: () => ({ files: FILES, workers: WORKERS, reduces: 10, locale: 'LC_ALL=C' }),
  run: measure,
};
