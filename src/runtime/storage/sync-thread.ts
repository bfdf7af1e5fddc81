/**
 * Runs syncs in the background. They start on Node's thread pool, which has only four threads for
 * the whole process. Replicas on a slow disk would occupy all four, so a log whose syncs stay slow
 * gets a dedicated thread.
 */

import { fdatasync } from 'node:fs';
import { Worker } from 'node:worker_threads';
import { clearTimeout, performance, setTimeout } from '../support/timers.js';
import type { SyncedMessage } from './sync-worker.js';

type Done = (error: Error | null) => void;

/** The log gets its thread once consecutive syncs slower than this add up to `SLOW_MS_TOTAL`. */
const SLOW_MS = 5;
const SLOW_MS_TOTAL = 300;
/** The thread exits after being idle for this long. */
const IDLE_MS = 10_000;
/** A thread with many logs starts at most this many workers. Its other logs stay on the pool. */
const WORKERS_MAX = 4;
const ENTRY = new URL('./sync-worker.js', import.meta.url);

export class SyncThread {
  /** The number of workers that this thread has started and not ended. */
  static #workerCount = 0;
  #worker: Worker | undefined;
  /** The total duration of the current run of slow syncs. */
  #slowMs = 0;
  #idle: NodeJS.Timeout | undefined;
  readonly #waiting: Done[] = [];

  /** Calls `done` once, asynchronously, with the error or null. */
  sync(fd: number, done: Done): void {
    const hasWorker = this.#worker !== undefined || SyncThread.#workerCount < WORKERS_MAX;
    if (this.#slowMs > SLOW_MS_TOTAL && hasWorker) {
      clearTimeout(this.#idle);
      this.#worker ??= this.#start();
      this.#waiting.push(done);
      this.#worker.postMessage(fd);
      return;
    }
    const started = performance.now();
    fdatasync(fd, (error) => {
      const tookMs = performance.now() - started;
      this.#slowMs = tookMs > SLOW_MS ? this.#slowMs + tookMs : 0;
      done(error);
    });
  }

  /** No sync may be in flight. */
  close(): void {
    clearTimeout(this.#idle);
    if (this.#worker !== undefined) SyncThread.#workerCount--;
    void this.#worker?.terminate();
    this.#worker = undefined;
    this.#slowMs = 0;
  }

  #start(): Worker {
    const worker = new Worker(ENTRY, { name: 'sync', stdout: false, stderr: false });
    SyncThread.#workerCount++;
    worker.unref();
    worker.on('message', (synced: SyncedMessage) => {
      const error = synced === null ? null : Object.assign(new Error(synced.message), synced);
      if (this.#waiting.length === 1) this.#idle = setTimeout(() => this.close(), IDLE_MS).unref();
      this.#waiting.shift()?.(error);
    });
    // If the thread dies, the outcome of its pending syncs is unknown, so they fail.
    worker.on('error', (error) => {
      if (this.#worker === worker) this.close();
      for (const done of this.#waiting.splice(0)) done(error);
    });
    return worker;
  }
}
