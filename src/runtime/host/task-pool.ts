/**
 * A Piscina pool that handles threads that fail to start. That happens when the thread limit is
 * reached, or when a thread dies before its first task. Piscina would keep the task queued,
 * possibly forever. This pool rejects the task and never runs it.
 */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { MessagePort, Worker } from 'node:worker_threads';
import { Piscina } from 'piscina';
import { ConclaveError, messageOf } from '../support/errors.js';
import { startFailure } from '../support/start-failure.js';

type PiscinaOptions = NonNullable<ConstructorParameters<typeof Piscina>[0]>;

export interface TaskPoolOptions extends Omit<PiscinaOptions, 'atomics' | 'minThreads'> {
  /** Describes the threads in error messages, for example `a thread for the app`. */
  readonly what: string;
  /** The URL of the file that the threads run. */
  readonly filename: string;
  /** Called when a started thread dies of an error, possibly between two tasks. */
  readonly onStray?: () => void;
}

export interface RunOptions {
  readonly transferList?: readonly MessagePort[];
  /** Aborts the task by terminating its thread. */
  readonly signal?: AbortSignal;
}

/** No thread could be started; the message has the reason. */
export class NoThreadError extends ConclaveError {
  constructor(what: string, cause: unknown) {
    super('ACTOR_FAILED', startFailure(what, cause), { cause });
  }
}

export class TaskPool<Task, Result> {
  readonly #what: string;
  readonly #filename: string;
  readonly #onStray: () => void;
  readonly #pool: Piscina<Task, Result>;
  readonly #threads = new Set<Worker>();
  /** The reject functions of the pending tasks. */
  readonly #rejects = new Set<(error: Error) => void>();
  #failure: NoThreadError | undefined;
  #isClosed = false;

  constructor({ what, onStray = () => {}, ...options }: TaskPoolOptions) {
    this.#what = what;
    this.#filename = options.filename;
    this.#onStray = onStray;
    this.#pool = new Piscina({ ...options, atomics: 'disabled', minThreads: 0 });
    // Errors are handled per thread, in `#watch`.
    this.#pool.on('error', () => {});
  }

  /**
   * Runs a task. Rejects with the error of the task or its thread, or with a `NoThreadError`. Once
   * a thread has failed to start, all tasks of this pool reject.
   */
  run(task: Task, { transferList = [], signal }: RunOptions = {}): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) throw this.#failure;
      if (!existsSync(fileURLToPath(this.#filename))) {
        throw this.#fail(new Error(`Cannot find module '${this.#filename}'`));
      }
      // Piscina keeps a task that it failed to start. Aborting that task later would cause an
      // unhandled rejection, so the caller's signal is forwarded only after a successful start.
      const abort = new AbortController();
      const pass = (): void => abort.abort(signal?.reason);
      const over = (): void => {
        this.#rejects.delete(reject);
        signal?.removeEventListener('abort', pass);
      };
      if (signal?.aborted) pass();
      // Piscina passes on an array, but infers its type from the wrong overload of `postMessage`.
      const options = { transferList: [...transferList] as never, signal: abort.signal };
      let running: Promise<Result>;
      try {
        running = this.#pool.run(task, options);
      } catch (error) {
        throw this.#fail(error);
      }
      signal?.addEventListener('abort', pass);
      this.#rejects.add(reject);
      for (const thread of this.#pool.threads) this.#watch(thread);
      const failed = (error: unknown): void => {
        // A dependency of the entry file is missing. A user's module fails with another error.
        const isIncomplete = /^Cannot find (module|package)/.test(messageOf(error));
        reject(isIncomplete ? new NoThreadError(this.#what, error) : error);
      };
      running.then(resolve, failed).finally(over);
    });
  }

  /** Terminates all threads and their tasks. Resolves when the threads have exited. */
  async destroy(): Promise<void> {
    this.#isClosed = true;
    // Avoid Piscina's `destroy`: it causes an unhandled rejection for a task it failed to start.
    await Promise.all([...this.#threads].map((thread) => thread.terminate()));
    for (const reject of this.#rejects) reject(new Error("the pool's threads were terminated"));
  }

  /** The number of threads that have not exited, busy or idle. */
  get size(): number {
    return this.#threads.size;
  }

  /** Resolves when all current threads have exited. */
  async gone(): Promise<void> {
    const ends = [...this.#threads].map(
      (thread) => new Promise((resolve) => thread.once('exit', resolve)),
    );
    await Promise.all(ends);
  }

  /** Tracks a thread's startup and exit. Repeated calls are ignored. */
  #watch(thread: Worker): void {
    if (this.#threads.has(thread)) return;
    this.#threads.add(thread);
    let hasBegun = false;
    let failure: unknown = new Error('it exited during startup');
    thread.once('message', () => {
      hasBegun = true;
    });
    thread.once('error', (error) => {
      failure = error;
      if (hasBegun) this.#onStray();
    });
    thread.once('exit', () => {
      this.#threads.delete(thread);
      if (!hasBegun && !this.#isClosed) this.#fail(failure);
    });
  }

  #fail(cause: unknown): NoThreadError {
    this.#failure ??= new NoThreadError(this.#what, cause);
    // Otherwise Piscina would retry after each finished task, and throw an uncaught exception.
    this.#pool.options.maxThreads = 0;
    for (const reject of this.#rejects) reject(this.#failure);
    return this.#failure;
  }
}
