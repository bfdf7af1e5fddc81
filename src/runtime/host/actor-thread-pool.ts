/**
 * Starts the actors' threads. Each is a never-ending task in its own Piscina pool. In a shared
 * pool, a task whose thread failed to start would stay queued for the next thread, and two threads
 * could end up running the same actor.
 */
import { bundleOfActors } from '../platform/bundle.js';
import { messageOf } from '../support/errors.js';
import type { ThreadBoot } from './control-protocol.js';
import { NoThreadError, TaskPool } from './task-pool.js';

/** A thread's memory limits in MiB, enforced by V8. Exceeding them crashes only that thread. */
export interface ResourceLimits {
  readonly maxOldGenerationSizeMb?: number;
  readonly maxYoungGenerationSizeMb?: number;
  readonly stackSizeMb?: number;
}

const ENTRY = new URL('./thread-entry.cjs', import.meta.url).href;
/** Idle threads exit quickly. Otherwise their memory would accumulate in long runs. */
const IDLE_TIMEOUT_MS = 100;

/** A handle to a started thread. */
export interface RunningThread {
  /** Terminates the thread at once, without flushing. */
  abort(): void;
  /** Resolves with the reason when the task has ended. The thread may still be running then. */
  readonly ended: Promise<Error>;
}

type Pool = TaskPool<ThreadBoot, never>;

/** @internal */
export class ActorThreadPool {
  readonly #pools = new Set<Pool>();
  /** This process's flags that Node.js refuses for worker threads. */
  readonly #refused = new Set<string>();
  /** Threads that are still exiting. They count against the operating system's thread limit. */
  readonly #leaving = new Set<Promise<void>>();

  /**
   * Starts a thread. It counts as dead only once its control port has closed. If it cannot be
   * started, `ended` resolves with the reason and its resources are released. `modules` are those
   * of its first actors. If they are all built in, the thread can run only built-in actors.
   */
  run(boot: ThreadBoot, limits: ResourceLimits, modules: readonly string[]): RunningThread {
    const abort = new AbortController();
    const filename = bundleOfActors(modules) ?? ENTRY;
    const ended = this.#startIncarnation(boot, filename, limits, abort.signal).finally(() => {
      // A thread that was aborted during startup never received its port, so close it here. Closing
      // a port that has been transferred does nothing.
      boot.control.close();
    });
    return { abort: () => abort.abort(), ended };
  }

  /** Ends all threads at once. */
  async destroy(): Promise<void> {
    await Promise.all([...this.#pools].map((pool) => pool.destroy()));
  }

  async #startIncarnation(
    boot: ThreadBoot,
    filename: string,
    limits: ResourceLimits,
    signal: AbortSignal,
  ): Promise<Error> {
    for (;;) {
      const flags = flagsOfThreads(process.execArgv, this.#refused);
      const pool = makePool(filename, limits, flags);
      this.#pools.add(pool);
      try {
        await pool.run(boot, { transferList: [boot.control], signal });
        return new Error('the task of an actor thread ended');
      } catch (error) {
        const refused = refusedFlags(flags ?? [], error);
        for (const flag of refused) this.#refused.add(flag);
        if (refused.length > 0) continue;
        if (!(error instanceof NoThreadError) || this.#leaving.size === 0) return error as Error;
        await Promise.race(this.#leaving);
      } finally {
        this.#leave(pool);
      }
    }
  }

  #leave(pool: Pool): void {
    const gone = pool.gone().then(() => {
      this.#leaving.delete(gone);
      this.#pools.delete(pool);
    });
    if (pool.size > 0) this.#leaving.add(gone);
  }
}

function makePool(filename: string, limits: ResourceLimits, execArgv: string[] | undefined): Pool {
  return new TaskPool({
    what: 'its thread',
    filename,
    maxThreads: 1,
    idleTimeout: IDLE_TIMEOUT_MS,
    resourceLimits: limits,
    ...(execArgv !== undefined && { execArgv }),
    recordTiming: false,
  });
}

const LOADER_FLAG = /^(--import|--require|--loader|--experimental-loader|-r)(=|$)/;

/**
 * The Node.js flags for actor threads, or undefined to inherit this process's flags. Loader flags
 * are removed: actors are compiled modules, and a loader such as a TypeScript compiler costs each
 * thread about 0.3 s and can exceed its memory limit. If there are loader flags, the process-wide
 * flags in `refused` are removed too.
 */
export function flagsOfThreads(
  flags: readonly string[],
  refused: ReadonlySet<string> = new Set(),
): string[] | undefined {
  if (!flags.some((flag) => LOADER_FLAG.test(flag))) return undefined;
  const isLeftOut = (flag: string): boolean => LOADER_FLAG.test(flag) || refused.has(flag);
  return flags.filter((flag, at) => {
    const before = flags[at - 1];
    const isValue = before !== undefined && !flag.startsWith('-') && !before.includes('=');
    return !isLeftOut(flag) && !(isValue && isLeftOut(before));
  });
}

/** The flags that a worker startup error rejects. If it names none of them, returns all. */
export function refusedFlags(flags: readonly string[], error: unknown): readonly string[] {
  const [, list] = /invalid execArgv flags: (.*)/s.exec(messageOf(error)) ?? [];
  if (list === undefined) return [];
  const named = flags.filter((flag) => flag.startsWith('-') && list.includes(flag));
  return named.length > 0 ? named : flags;
}
