/**
 * The thread that runs attempts, separate from all actors. It loads user code, runs one map or
 * reduce attempt at a time, and converts exceptions to an `AttemptFailure`. The thread's owner
 * (attempt/attempt-pool.ts) handles the failures that the thread cannot catch: an exit, running out
 * of memory, or an endless loop.
 */

import type { MessagePort } from 'node:worker_threads';
import type { TaskAttempt } from '../../../../actors/mapreduce/tasks-port.js';
import type {
  AttemptFailure,
  Counters,
  JobSpec,
  ResultFile,
} from '../../../../machines/mapreduce/job-spec.js';
import { flushOutput, redirectOutput } from '../../../runtime/loader/thread-output.js';
import { threadCpuMicros } from '../../../runtime/platform/cpu-wait.js';
import { removeFile, removeTree } from '../../../runtime/storage/files/held-files.js';
import type { App } from '../app.js';
import { loadApp } from '../app-loader.js';
import { failureOf } from '../attempt-errors.js';
import { positionPath, resultPath, scratchPath } from './attempt-files.js';
import { ProgressWriter } from './attempt-progress.js';
import { BackgroundWork, type LateCallHandler } from './background-work.js';
import { lateCallError, reportLateCall } from './late-calls.js';
import { type AttemptContext, runMapAttempt } from './map-attempt.js';
import { runReduceAttempt } from './reduce-attempt.js';

redirectOutput();

/** A request to the thread. */
export interface WorkerRequest {
  readonly attempt: TaskAttempt;
  readonly progress: SharedArrayBuffer;
  /** Closes when the attempt ends or the thread dies. After that the attempt writes no files. */
  readonly alive: MessagePort;
}

export type WorkerReply =
  | {
      readonly type: 'finished';
      readonly files: readonly ResultFile[];
      readonly counters: Counters;
    }
  | { readonly type: 'failed'; readonly failure: AttemptFailure }
  /** No thread or process could be started, so nothing has run. */
  | { readonly type: 'notStarted'; readonly message: string };

/** The most recently loaded app. `key` identifies the app and its options. */
let loaded: { readonly key: string; readonly app: Promise<App> } | undefined;

const backgroundWork = new BackgroundWork({
  warn: (message) => void process.stderr.write(`${message}\n`),
});

function loadOnce(job: JobSpec): Promise<App> {
  const key = JSON.stringify([job.app, job.options]);
  if (loaded?.key !== key) loaded = { key, app: loadApp(job.app, job.options) };
  return loaded.app;
}

/** The entry point that Piscina calls. */
export default async function run(request: WorkerRequest): Promise<WorkerReply> {
  try {
    return await runAttempt(request.attempt, new ProgressWriter(request.progress));
  } catch (error) {
    return { type: 'failed', failure: failureOf(error) };
  } finally {
    request.alive.close();
    await flushOutput();
  }
}

async function runAttempt(attempt: TaskAttempt, progress: ProgressWriter): Promise<WorkerReply> {
  const { job, id } = attempt;
  const startMicros = threadCpuMicros();
  if (job.app.type === 'module') backgroundWork.beforeLoad();
  const app = await loadOnce(job);
  const scratch = scratchPath(job.directory, id);
  const path = resultPath(job.directory, id);
  let hasSucceeded = false;
  const lateCalls: LateCallHandler = {
    watchEmitter: (emitter) => backgroundWork.watchEmitter(emitter),
    calledLate: (callee, caller) => {
      // A late `count` does not change the output.
      if (hasSucceeded && callee === 'emit') {
        reportLateCall(job.directory, lateCallError(callee, caller));
      }
      return backgroundWork.calledLate(callee, caller);
    },
  };
  const context: AttemptContext = { app, job, progress, backgroundWork: lateCalls, scratch, path };
  if (job.app.type === 'module') {
    progress.keepPositionIn(positionPath(job.directory, id));
    await backgroundWork.begin();
  }
  try {
    const result =
      'skip' in attempt
        ? await runMapAttempt(attempt, context)
        : await runReduceAttempt(attempt, context);
    if (job.app.type === 'module') await backgroundWork.ended(job.taskTimeoutMicros / 1000);
    hasSucceeded = true;
    const counters: Counters = {
      bytesIn: progress.bytes,
      recordsIn: progress.records - (result.skipped?.count ?? 0),
      pairsOut: progress.pairs - (result.droppedPairs ?? 0),
      bytesOut: result.files.reduce((sum, file) => sum + file.bytes, 0),
      spills: result.spills,
      cpuMicros: threadCpuMicros() - startMicros,
      ...(result.skipped !== undefined && { skipped: result.skipped }),
      ...(result.named.length > 0 && { named: result.named }),
    };
    return { type: 'finished', files: result.files, counters };
  } finally {
    progress.close();
    removeFile(positionPath(job.directory, id));
    removeTree(scratch);
  }
}
