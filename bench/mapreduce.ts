/**
 * Measures word count on a large corpus, compared with a shell pipeline and a plain script. Each
 * method runs as its own process and is timed from start to exit. For Conclave that is the whole
 * `conclave mapreduce` command, including Node.js startup and committing the output. Runs with a
 * quarter and with four times the input show whether the cost scales linearly.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { HAS_PROC } from '../src/runtime/platform/system.js';
import { usage } from '../src/runtime/support/errors.js';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { CORPUS_SIZE_OPTION } from './framework/options.js';
import { makeCorpus, repeated } from './mapreduce-corpus.js';
import { measureProcess } from './process-tree.js';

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

async function measure({ option, progress, signal }: RunContext): Promise<readonly Row[]> {
  if (!HAS_PROC) throw usage('the MapReduce benchmark reads /proc: run it on Linux');
  // Use the working directory, because the temporary directory may be in memory.
  const directory = mkdtempSync('bench-mapreduce-');
  try {
    const corpus = join(directory, 'corpus');
    const megabytes = option('size');
    const files = makeCorpus({ directory: corpus, totalBytes: megabytes * 1e6, files: FILES });
    const rows: Row[] = [];
    for (const { name, command, args } of methods(corpus, files, directory)) {
      signal.throwIfAborted();
      const { seconds, cpuSeconds, peakMB } = await measureProcess(command, args, signal);
      progress(`${name}: ${seconds.toFixed(2)} s, ${peakMB.toFixed(0)} MB`);
      rows.push({ name, unit: 's', value: seconds, cell: { case: name, column: 'elapsed' } });
      rows.push({
        name: `${name}: processor`,
        cell: { case: name, column: 'CPU' },
        unit: 's',
        value: cpuSeconds,
      });
      rows.push({
        name: `${name}: memory`,
        cell: { case: name, column: 'memory' },
        unit: 'MB',
        value: peakMB,
      });
    }
    return rows;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

export const mapReduceBenchmark: Benchmark = {
  name: 'mapreduce',
  description:
    'word count on a generated corpus, compared with tr | sort | uniq and a plain script',
  options: [CORPUS_SIZE_OPTION],
  runs: { full: 3, quick: 1 },
  comparisons: [
    { of: SHELL, to: ENGINE, atLeast: 3 },
    { of: SCRIPT, to: ENGINE, atLeast: 2.5 },
    { of: `${ENGINE}: memory`, to: `${SCRIPT}: memory`, atMost: 1 },
    { of: SHELL, to: TEXT, atLeast: 1.5 },
    { of: ENGINE, to: SMALLER },
    // The time should be at most linear in the input. Both runs include the startup time.
    { of: LARGER, to: ENGINE, atMost: SCALE * 1.1 },
  ],
  configuration: () => ({ files: FILES, workers: WORKERS, reduces: 10, locale: 'LC_ALL=C' }),
  run: measure,
};
