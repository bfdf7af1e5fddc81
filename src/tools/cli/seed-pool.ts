/**
 * The thread pool that runs seeds. If a run exhausts its memory, that seed fails and the other
 * seeds continue. Node aborts the whole process only if an allocation far exceeds the heap limit.
 */
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { TaskPool } from '../../runtime/host/task-pool.js';
import type { Exploration } from '../system-sim/exhaustive/exploration.js';
import { type LoopWatchdog, seedRun, type WatchedRun } from './loop-watchdog.js';
import type { ExploreTask, SeedOutcome, SeedTask } from './run-seed.js';
import { crashedRun } from './seed-runs.js';

export interface SeedPoolOptions {
  /** The worker module: `sim-worker.js` or `sim-coverage-worker.js`. */
  readonly worker: URL;
  /** The number of threads, from `--jobs`. */
  readonly jobs: number;
  /** Aborts the running seeds, which then reject with the signal's reason. */
  readonly signal: AbortSignal;
  readonly watchdog?: LoopWatchdog | undefined;
}

/** Keeps an idle thread alive long enough to receive the next seed. */
const IDLE_MS = 1_000;

export class SeedPool {
  readonly #create: () => TaskPool<object, unknown>;
  #pool: TaskPool<object, unknown>;
  readonly #signal: AbortSignal;
  readonly #watchdog: LoopWatchdog | undefined;

  constructor({ worker, jobs, signal, watchdog }: SeedPoolOptions) {
    this.#watchdog = watchdog;
    this.#signal = signal;
    this.#create = () =>
      new TaskPool({
        what: `a thread of --jobs ${jobs}`,
        filename: worker.href,
        maxThreads: jobs,
        idleTimeout: IDLE_MS,
      });
    this.#pool = this.#create();
  }

  /** Replaces the threads with new ones, which load their modules again. */
  async renew(): Promise<void> {
    await this.destroy();
    this.#pool = this.#create();
  }

  async run(task: SeedTask): Promise<SeedOutcome> {
    const run =
      task.path === undefined ? seedRun(task.seed) : { place: 'the path', flags: '--path' };
    try {
      return (await this.#submit(task, run)) as SeedOutcome;
    } catch (error) {
      if ((error as { code?: unknown }).code !== 'ERR_WORKER_OUT_OF_MEMORY') throw error;
      return { result: crashedRun(task, 'the run exceeded the heap limit of its thread') };
    }
  }

  /** Runs the exhaustive search of the task's module. */
  async explore(
    task: SeedTask,
    options: Omit<ExploreTask, 'progress'>,
    onProgress: (result: Exploration) => void,
  ): Promise<Exploration> {
    const { port1, port2: progress } = new MessageChannel();
    port1.on('message', onProgress);
    const run = { place: 'the exhaustive search', flags: '--exhaustive' };
    try {
      const explore = { ...options, progress };
      return (await this.#submit({ ...task, explore }, run, [progress])) as Exploration;
    } finally {
      port1.off('message', onProgress).close();
    }
  }

  async #submit(
    task: object,
    watched: WatchedRun,
    transferList: MessagePort[] = [],
  ): Promise<unknown> {
    const signal = this.#signal;
    const run = (more: object) => this.#pool.run({ ...task, ...more }, { signal, transferList });
    try {
      return await (this.#watchdog?.watch(watched, (activity) => run({ activity })) ?? run({}));
    } catch (error) {
      // Piscina rejects aborted tasks with its own error. Throw the signal's reason instead.
      signal.throwIfAborted();
      throw error;
    }
  }

  destroy(): Promise<void> {
    return this.#pool.destroy();
  }
}
