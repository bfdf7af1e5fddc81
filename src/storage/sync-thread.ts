/**
 * Syncs that nobody waits for. The thread pool has four threads for the whole process, which the
 * replicas of a slow disk would keep busy for each other and for everybody else: a log that meets
 * one gets a thread that does nothing but wait.
 */

import { fdatasync } from 'node:fs';
import { Worker } from 'node:worker_threads';
import { clearTimeout, performance, setTimeout } from '../timers.js';
import type { SyncedMessage } from './sync-worker.js';

type Done = (error: Error | null) => void;

/** Where they take so long, and have for a while, a thread of its own costs less than the pool. */
const SLOW_MS = 5;
const SLOW_MS_TOTAL = 300;
/** A thread that has had nothing to do for so long ends. */
const IDLE_MS = 10_000;
const ENTRY = new URL('./sync-worker.js', import.meta.url);

export class SyncThread {
  #worker: Worker | undefined;
  /** What the latest syncs took, if all of them were slow. */
  #slowMs = 0;
  #idle: NodeJS.Timeout | undefined;
  readonly #waiting: Done[] = [];

  /** Calls `done` once, later, with what went wrong. */
  sync(fd: number, done: Done): void {
    if (this.#slowMs > SLOW_MS_TOTAL) {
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

  /** Nothing is under way. */
  close(): void {
    clearTimeout(this.#idle);
    void this.#worker?.terminate();
    this.#worker = undefined;
    this.#slowMs = 0;
  }

  #start(): Worker {
    const worker = new Worker(ENTRY, { name: 'sync', stdout: false, stderr: false });
    worker.unref();
    worker.on('message', (synced: SyncedMessage) => {
      const error = synced === null ? null : Object.assign(new Error(synced.message), synced);
      this.#idle = setTimeout(() => this.close(), IDLE_MS).unref();
      this.#waiting.shift()?.(error);
    });
    // Nobody knows what became of a sync whose thread is gone.
    worker.on('error', (error) => {
      for (const done of this.#waiting.splice(0)) done(error);
    });
    return worker;
  }
}
