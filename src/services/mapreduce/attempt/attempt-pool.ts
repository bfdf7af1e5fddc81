/**
 * Runs attempts in one Piscina thread. The thread starts on demand and is reused after a successful
 * attempt. After a failure or an abort it is discarded, together with any state that user code left
 * in it.
 */
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import type { TaskAttempt } from '../../../../actors/mapreduce/tasks-port.js';
import type { AttemptFailure } from '../../../../machines/mapreduce/job-spec.js';
import { NoThreadError, TaskPool } from '../../../runtime/host/task-pool.js';
import { bundle } from '../../../runtime/platform/bundle.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { failureOf } from '../attempt-errors.js';
import { baseHeapMebibytes, wholeFileMebibytes } from '../input/text-limit.js';
import type { WorkerReply, WorkerRequest } from './attempt-worker.js';

/** An idle thread exits after this long. Starting a new one takes about 40 ms. */
const IDLE_MILLIS = 30_000;

/**
 * Returns the heap limit for an attempt. The limit includes space for the attempt's largest unsplit
 * file.
 */
export function heapMebibytes({ job, task }: TaskAttempt): number {
  return baseHeapMebibytes(job) + (task.kind === 'map' ? wholeFileMebibytes(job, task.splits) : 0);
}

/** Returns the error message for an attempt that has exhausted its heap. */
export function memoryMessage(heapMebibytes: number): string {
  const limit = `its limit is ${heapMebibytes} MiB`;
  return (
    `the app ran out of memory: ${limit}; to raise it, set --memory to more than that per ` +
    'worker'
  );
}

export interface RunningAttempt {
  /** Resolves once the thread or process has stopped writing for this attempt. Never rejects. */
  readonly ended: Promise<WorkerReply>;
  /** Terminates the attempt. `ended` still resolves. */
  kill(): void;
}

/**
 * Runs attempts in isolation from the actors: in a thread, or in a process
 * (attempt/process-pool.ts).
 */
export interface AttemptRunner {
  /** Runs one attempt. The caller must await `ended` before it runs the next. */
  run(attempt: TaskAttempt, progress: SharedArrayBuffer): RunningAttempt;
  /** Terminates the thread or process. */
  close(): Promise<void>;
}

type Pool = TaskPool<WorkerRequest, WorkerReply>;

export class AttemptPool implements AttemptRunner {
  #pool: Pool | undefined;
  #heapMebibytes = 0;

  run(attempt: TaskAttempt, progress: SharedArrayBuffer): RunningAttempt {
    const heap = heapMebibytes(attempt);
    if (heap > this.#heapMebibytes) {
      this.#heapMebibytes = heap;
      void this.close();
    }
    const pool = this.#open();
    const { port1, port2 } = new MessageChannel();
    const closed = closeOf(port1);
    const controller = new AbortController();
    const reply = pool
      .run(
        { attempt, progress, alive: port2 },
        { transferList: [port2], signal: controller.signal },
      )
      .catch((error: unknown): WorkerReply => {
        // If the thread never started, it never took its end of the channel.
        port2.close();
        return replyOf(error, memoryMessage(this.#heapMebibytes));
      });
    const ended = reply.then(async (result) => {
      if (result.type === 'failed' || result.type === 'notStarted') await this.close();
      await closed;
      return result;
    });
    return { ended, kill: () => controller.abort() };
  }

  async close(): Promise<void> {
    const pool = this.#pool;
    this.#pool = undefined;
    await pool?.destroy();
  }

  #open(): Pool {
    if (this.#pool !== undefined) return this.#pool;
    const pool: Pool = new TaskPool({
      what: 'a thread for the app',
      filename: bundle('mapreduce-attempt') ?? new URL('./attempt-entry.cjs', import.meta.url).href,
      maxThreads: 1,
      concurrentTasksPerWorker: 1,
      idleTimeout: IDLE_MILLIS,
      resourceLimits: { maxOldGenerationSizeMb: this.#heapMebibytes },
      // Background work that user code started can throw after the attempt has ended. In that case,
      // replace the thread.
      onStray: () => {
        if (this.#pool === pool) void this.close();
      },
    });
    this.#pool = pool;
    return pool;
  }
}

function closeOf(port: MessagePort): Promise<void> {
  return new Promise((resolve) => {
    port.once('close', () => resolve());
    // A port delivers events and keeps its thread alive only after `start` and `ref`.
    port.start();
    port.ref();
  });
}

function replyOf(error: unknown, memory: string): WorkerReply {
  if (error instanceof NoThreadError) return { type: 'notStarted', message: error.message };
  return { type: 'failed', failure: crashOf(error, memory) };
}

/** Converts the error with which a thread died into the failure of its attempt. */
function crashOf(error: unknown, memory: string): AttemptFailure {
  const message = messageOf(error);
  const exit = /worker exited with code: (\d+)/i.exec(message);
  if (exit !== null)
    return { kind: 'exit', message: `the app ended its thread (exit code ${exit[1]})` };
  if ((error as { code?: unknown }).code === 'ERR_WORKER_OUT_OF_MEMORY') {
    return { kind: 'memory', message: memory };
  }
  return failureOf(error);
}
