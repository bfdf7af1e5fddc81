/** The threads that run seeds. A seed that uses up its heap fails, and the others go on. */
import { TaskPool } from '../host/task-pool.js';
import { brokenOff } from './seed-runs.js';
import type { SeedOutcome, SeedTask } from './sim-worker.js';

export interface SeedPoolOptions {
  /** The module that runs a seed: `sim-worker.js`, or one like it. */
  readonly worker: URL;
  /** As `--jobs` says. */
  readonly jobs: number;
  /** Ends the seeds under way, which reject with its reason. */
  readonly signal: AbortSignal;
}

/** A thread that has done its seed soon gets another. */
const IDLE_MS = 1_000;

export class SeedPool {
  readonly #pool: TaskPool<SeedTask, SeedOutcome>;
  readonly #signal: AbortSignal;

  constructor({ worker, jobs, signal }: SeedPoolOptions) {
    this.#signal = signal;
    this.#pool = new TaskPool({
      what: `a thread of --jobs ${jobs}`,
      filename: worker.href,
      maxThreads: jobs,
      idleTimeout: IDLE_MS,
    });
  }

  async run(task: SeedTask): Promise<SeedOutcome> {
    const signal = this.#signal;
    try {
      return await this.#pool.run(task, { signal });
    } catch (error) {
      // Piscina rejects aborted tasks with an error of its own.
      signal.throwIfAborted();
      if ((error as { code?: unknown }).code !== 'ERR_WORKER_OUT_OF_MEMORY') throw error;
      return { result: brokenOff(task, 'the run has used up the heap of its thread') };
    }
  }

  destroy(): Promise<void> {
    return this.#pool.destroy();
  }
}
