/**
 * Runs file operations in the background, on workers that belong to the calling thread. Node's own
 * thread pool has four threads for the whole process. An application can occupy them for seconds,
 * for example with password hashes, and no write to a store may wait for that.
 *
 * A worker starts when a call finds no idle one, and exits when it has been idle for a while. Only
 * the caller's thread opens and closes files, because Node closes the descriptors that a thread has
 * opened when that thread ends. On Deno, a worker cannot use the caller's descriptors, so all calls
 * run on the runtime's own pool.
 */
import fs from 'node:fs';
import { Worker } from 'node:worker_threads';
import { SHARES_DESCRIPTORS } from '../../platform/system.js';
import { clearTimeout, performance, setTimeout } from '../../support/timers.js';

/** The name and the arguments of a function of `node:fs`. Buffers are copied unless shared. */
export type IoCall =
  | readonly ['fdatasync' | 'fsync', fd: number]
  | readonly ['writev', fd: number, buffers: readonly Uint8Array[], position: number]
  | readonly ['unlink', path: string]
  | IoRead;

type IoRead =
  | readonly ['stat' | 'statfs', path: string]
  | readonly ['readdir', path: string, options: { readonly recursive: boolean }];

export interface IoReply {
  readonly value?: unknown;
  readonly error?: Readonly<Record<'message', string> & Record<string, unknown>>;
}

/** Called once, asynchronously. `value` is the result of the call, as plain data. */
export type IoDone = (error: NodeJS.ErrnoException | null, value?: unknown) => void;

interface IoRequest {
  readonly call: IoCall;
  readonly done: IoDone;
  readonly isBulk: boolean;
}

interface IoThread {
  readonly worker: Worker;
  state: 'starting' | 'idle' | IoRequest;
  /** When the worker last finished a call. */
  usedMs: number;
}

/** The most workers of one thread. Further calls wait in a queue; each log has few in flight. */
const WORKERS_MAX = 5;
/** At this interval, the workers that have been idle for at least as long exit. */
const IDLE_MS = 5_000;
/** A thread's first worker stays longer if it runs syncs, because a start would delay a write. */
const FIRST_IDLE_MS = 60_000;
/** After a worker has failed to start, as at the thread limit, none is started for this long. */
const START_BACKOFF_MS = 5_000;
/** A read that Node's thread pool has not answered after this long is repeated on a worker. */
const HEDGE_MS = 100;
const ENTRY = new URL('./io-worker.cjs', import.meta.url);
/** The application's flags and preloaded modules would only slow a worker down. */
const WORKER_OPTIONS = {
  name: 'io',
  execArgv: [],
  env: {},
  resourceLimits: { maxYoungGenerationSizeMb: 1 },
};

export class IoThreads {
  readonly #startWorker: () => Worker;
  #threads: IoThread[] = [];
  readonly #urgent: IoRequest[] = [];
  readonly #bulk: IoRequest[] = [];
  #isBulkRunning = false;
  #hasRunUrgent = false;
  #mayStartAtMs = 0;
  #idleTimer: NodeJS.Timeout | undefined;

  constructor(startWorker = (): Worker => new Worker(ENTRY, WORKER_OPTIONS)) {
    this.#startWorker = startWorker;
  }

  /** Runs a call that clients may be waiting for, such as the sync of a log. */
  urgent(call: IoCall, done: IoDone): void {
    this.#hasRunUrgent = true;
    this.#urgent.push({ call, done, isBulk: false });
    this.#dispatch();
  }

  /** Runs a call that may take long. Bulk calls run in order, and occupy at most one worker. */
  bulk(call: IoCall, done: IoDone): void {
    this.#bulk.push({ call, done, isBulk: true });
    this.#dispatch();
  }

  /**
   * Runs a periodic read on Node's thread pool, and repeats it on a worker if the pool is busy. An
   * idle process then needs no worker for it. Only a read is safe to run twice.
   */
  hedgedRead<T>(call: IoRead): Promise<T> {
    return new Promise((resolve, reject) => {
      const done: IoDone = (error, value) => {
        clearTimeout(timer);
        if (error === null) resolve(value as T);
        else reject(error);
      };
      const timer = setTimeout(() => this.bulk(call, done), HEDGE_MS).unref();
      runOnNodePool(call, done);
    });
  }

  #dispatch(): void {
    for (let queue = this.#nextQueue(); queue !== undefined; queue = this.#nextQueue()) {
      // Always taking the first idle worker lets the others expire.
      const thread = this.#threads.find(({ state }) => state === 'idle');
      if (thread === undefined && this.#expectWorker()) return;
      const request = queue.shift() as IoRequest;
      this.#isBulkRunning ||= request.isBulk;
      if (thread === undefined) {
        runOnNodePool(request.call, (error, value) => this.#finish(request, error, value));
        continue;
      }
      thread.state = request;
      thread.worker.ref();
      thread.worker.postMessage(request.call);
    }
  }

  #nextQueue(): IoRequest[] | undefined {
    if (this.#urgent.length > 0) return this.#urgent;
    return this.#bulk.length > 0 && !this.#isBulkRunning ? this.#bulk : undefined;
  }

  /** Starts a worker if one is missing. Returns false if the call must run on Node's pool. */
  #expectWorker(): boolean {
    if (!SHARES_DESCRIPTORS) return false;
    const isStarting = this.#threads.some(({ state }) => state === 'starting');
    if (isStarting || this.#threads.length === WORKERS_MAX) return true;
    if (performance.now() < this.#mayStartAtMs) return false;
    try {
      const thread: IoThread = { worker: this.#startWorker(), state: 'starting', usedMs: 0 };
      thread.worker.on('message', (reply: IoReply) => this.#replied(thread, reply));
      thread.worker.on('error', (error: Error) => this.#failed(thread, error));
      this.#threads.push(thread);
      return true;
    } catch {
      this.#mayStartAtMs = performance.now() + START_BACKOFF_MS;
      return false;
    }
  }

  #replied(thread: IoThread, { value, error }: IoReply): void {
    const { state } = thread;
    thread.state = 'idle';
    thread.usedMs = performance.now();
    thread.worker.unref();
    this.#scheduleExpiry();
    if (typeof state === 'string') this.#dispatch();
    else this.#finish(state, error ? Object.assign(new Error(error.message), error) : null, value);
  }

  /** The outcome of a dead worker's call is unknown, so the call fails. */
  #failed(thread: IoThread, error: Error): void {
    this.#threads = this.#threads.filter((it) => it !== thread);
    this.#mayStartAtMs = performance.now() + START_BACKOFF_MS;
    if (typeof thread.state === 'string') this.#dispatch();
    else this.#finish(thread.state, error, undefined);
  }

  #finish({ done, isBulk }: IoRequest, error: Error | null, value: unknown): void {
    if (isBulk) this.#isBulkRunning = false;
    this.#dispatch();
    done(error, value);
  }

  #scheduleExpiry(): void {
    if (this.#threads.length === 0) return;
    this.#idleTimer ??= setTimeout(() => {
      this.#idleTimer = undefined;
      const expired = this.#threads.filter(({ state, usedMs }, at) => {
        const idleMsMax = at === 0 && this.#hasRunUrgent ? FIRST_IDLE_MS : IDLE_MS;
        return state === 'idle' && performance.now() - usedMs >= idleMsMax;
      });
      this.#threads = this.#threads.filter((it) => !expired.includes(it));
      for (const { worker } of expired) void worker.terminate();
      this.#scheduleExpiry();
    }, IDLE_MS).unref();
  }
}

function runOnNodePool([name, ...args]: IoCall, done: IoDone): void {
  (fs[name] as (...all: unknown[]) => void)(...args, done);
}

/** The workers of this thread. */
export const ioThreads = new IoThreads();
