/**
 * The demo's MapReduce stage. It builds an inverted index on worker threads while faults are
 * injected, then compares the output byte for byte with a sequential run.
 */

import { copyFileSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatCount, plural } from '../../../runtime/support/counts.js';
import { mapReduce } from '../../../services/mapreduce/job/job.js';
import type {
  JobControl,
  MapReduceOptions,
  MapReduceReport,
} from '../../../services/mapreduce/options.js';
import { runSequentially, sequentialApp } from '../../../services/mapreduce/sequential.js';
import type { RedisServer } from '../../../services/redis/server/serve-redis.js';
import type { LivePage } from '../../live/live-page.js';
import type { Lives } from '../../live/system-faults.js';
import { formatBytes, formatDuration } from '../quantities.js';
import type { DemoStore } from './demo-store.js';
import { documentTitles, findDocuments } from './documents.js';
import { Faults } from './faults.js';
import type { StageContext, StageReport, StageRow } from './stage.js';

const WORKERS = 3;
const REDUCES = 4;
/** A short timeout, so that a stalled task does not hold up the demo. */
const TASK_TIMEOUT_MS = 2000;
/** The demo shows the first of these words that occurs in the index. */
const SAMPLES = ['worker', 'license', 'the'];

export const MAPREDUCE_TITLE =
  'MapReduce: an inverted index of the documentation that npm installed';

export interface IndexStage {
  /** The lines of the index. Each has a word, a space and the documents that contain the word. */
  readonly index: readonly string[];
  readonly report: StageReport;
}

/** Runs the job while the clerks use the store. The visualizer, if open, shows both. */
export async function indexStage(
  context: StageContext,
  store: DemoStore,
  page: LivePage | undefined,
): Promise<IndexStage> {
  const { narrate, scratch } = context;
  const { files, packageCount, sizeBytes } = findDocuments();
  const input = gather(files, join(scratch, 'documents'));
  narrate(
    `${plural(files.length, 'document')} of ${plural(packageCount, 'package')}, ` +
      `${formatBytes(sizeBytes)}`,
  );
  narrate(`a coordinator and ${WORKERS} workers, each an actor on its own thread`);
  const faults = new Faults(context, store);
  const report = await indexShown(store.server, page, {
    inputs: [input],
    out: join(scratch, 'index'),
    signal: context.signal,
    onStart: (control) => {
      faults.control = control;
    },
    onProgress: (progress) => faults.see(progress),
    onEvent: ({ message }) => context.output.detail(message),
  });
  context.output.progress().stop();
  await faults.over();
  const index = sortedLines(report.files.flatMap(linesOf));
  const took = formatDuration(report.wallSeconds * 1000);
  narrate(`${describeRetries(report)}; done in ${took}`);
  narrate(`${plural(index.length, 'word')} in the index${sampleOf(index)}`);
  const sequentialMs = context.nowMs();
  const expected = await reference(input);
  const durationMs = context.nowMs() - sequentialMs;
  const isSame = Buffer.from(index.join('\n')).equals(Buffer.from(expected.join('\n')));
  const outcome = isSame ? 'identical output' : 'DIFFERENT OUTPUT';
  narrate(`a sequential run produces ${outcome}`);
  const { map, reduce, wallSeconds } = report;
  const sequential = { atMs: sequentialMs, what: 'sequential run', outcome, durationMs };
  return {
    index,
    report: {
      rows: [...rowsOf(report, faults), ...faults.rows, sequential],
      checks: [
        { claim: 'a worker was killed while the job ran', holds: faults.has('worker') },
        {
          claim: 'a Raft leader was killed and a new leader was elected',
          holds: faults.has('leader'),
        },
        { claim: 'a shard moved while it was in use', holds: faults.has('move') },
        { claim: 'the job output is identical to that of a sequential run', holds: isSame },
      ],
      facts: {
        documents: files.length,
        packages: packageCount,
        sizeBytes,
        words: index.length,
        faults: faults.rows,
        job: { map, reduce, wallSeconds },
      },
    },
  };
}

/** Runs the job and shows its threads in the visualizer until it ends. */
async function indexShown(
  { system }: RedisServer,
  page: LivePage | undefined,
  options: Omit<MapReduceOptions, 'app'>,
): Promise<MapReduceReport> {
  let leave: (() => void) | undefined;
  try {
    return await mapReduce({
      app: 'indexer',
      reduces: REDUCES,
      workers: WORKERS,
      taskTimeoutMs: TASK_TIMEOUT_MS,
      epochMicros: system.epochMicros,
      ...options,
      onStart: (control) => {
        leave = page?.beside({ system: control.system, lives: livesOf(control) });
        options.onStart?.(control);
      },
    });
  } finally {
    leave?.();
  }
}

/** Lets the visualizer kill and restart the job's workers. */
function livesOf({ system, workers, killWorker }: JobControl): Lives {
  return {
    get nodes() {
      return workers();
    },
    kill: killWorker,
    restart: (worker) => system.restart(worker),
  };
}

/** Reruns the job when the user asks for it in the visualizer. */
export async function indexAgain(
  { scratch, signal }: StageContext,
  server: RedisServer,
  page: LivePage,
): Promise<string> {
  const inputs = [join(scratch, 'documents')];
  const out = join(scratch, 'index-again');
  const report = await indexShown(server, page, { inputs, out, force: true, signal });
  const took = formatDuration(report.wallSeconds * 1000);
  return `an inverted index of ${plural(report.inputs, 'document')}, in ${took}`;
}

/** Copies the documents to unique names, because the index identifies files by base name. */
function gather(files: readonly string[], folder: string): string {
  mkdirSync(folder);
  for (const [file, title] of documentTitles(files)) copyFileSync(file, join(folder, title));
  return folder;
}

function linesOf(file: string): string[] {
  return readFileSync(file, 'utf8').split('\n').slice(0, -1);
}

/** Sorts bytewise, like `LC_ALL=C sort`. */
function sortedLines(lines: readonly string[]): string[] {
  return lines
    .map((line) => Buffer.from(line))
    .sort(Buffer.compare)
    .map(String);
}

/** Computes the expected index on this thread, with the separate sequential implementation. */
async function reference(folder: string): Promise<string[]> {
  const app = await sequentialApp({ type: 'builtin', name: 'indexer' }, {});
  const names = readdirSync(folder);
  const files = names.map((name) => ({ file: name, path: join(folder, name) }));
  return sortedLines(await runSequentially(app, files));
}

/** Describes how many tasks had to be retried after the worker was killed. */
function describeRetries({ map, reduce }: MapReduceReport): string {
  const again = map.attempts - map.tasks + reduce.attempts - reduce.tasks;
  if (again === 0) return 'the killed worker had no task, so none was retried';
  return `the other workers finished the job; ${plural(again, 'task')} retried`;
}

function sampleOf(index: readonly string[]): string {
  for (const word of SAMPLES) {
    const [, count] = index.find((line) => line.startsWith(`${word} `))?.split(' ') ?? [];
    if (count !== undefined) return `; '${word}' is in ${plural(Number(count), 'document')}`;
  }
  return '';
}

function rowsOf({ map, reduce }: MapReduceReport, { phases }: Faults): StageRow[] {
  const row = (phase: 'map' | 'reduce', { tasks, attempts, wallSeconds }: typeof map) => {
    const outcome = `${plural(tasks, 'task')}, ${formatCount(attempts - tasks)} retried`;
    return { atMs: phases.get(phase) ?? 0, what: phase, outcome, durationMs: wallSeconds * 1000 };
  };
  return [row('map', map), row('reduce', reduce)];
}
