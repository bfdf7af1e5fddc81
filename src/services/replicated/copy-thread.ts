/**
 * A thread with a separate copy of a user's module, on which `restore()` cannot affect a replica.
 * The thread loads the module at the start, so it has the replicas' code even after a deploy has
 * replaced the files.
 */
import { flagsOfThreads, refusedFlags } from '../../runtime/host/actor-thread-pool.js';
import { TaskPool } from '../../runtime/host/task-pool.js';
import { messageOf } from '../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import type { LoadedCode } from './load-machine.js';
import type { CopyTask } from './module-copy.js';
import type { Sample } from './snapshot-check.js';

const ENTRY = new URL('./module-copy-entry.cjs', import.meta.url).href;
/** A task may take a minute, and another second for each megabyte of the state. */
const TIMEOUT_MS = 60_000;
const BYTES_PER_MS = 1000;

/** @internal */
export class CopyThread {
  /** Resolves when the module has loaded, or has failed to. The next check then loads it again. */
  readonly loaded: Promise<unknown>;
  isClosed = false;
  readonly #code: LoadedCode;
  /** This process's flags that Node.js refuses for worker threads. */
  readonly #refused = new Set<string>();
  #pool: TaskPool<CopyTask, string | null> | undefined;
  /** The last task. Each replica waits for its answer, which bounds the queue. */
  #last: Promise<unknown>;

  constructor(code: LoadedCode) {
    this.#code = code;
    this.loaded = this.#run(undefined);
    this.#last = this.loaded;
  }

  /** Resolves with the reason why the sample must not become a snapshot, or null. Never rejects. */
  problemOf(sample: Sample): Promise<string | null> {
    const problem = this.#last.then(() => this.#run(sample));
    this.#last = problem;
    return problem;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.#pool?.destroy();
  }

  async #run(sample: Sample | undefined): Promise<string | null> {
    if (this.isClosed) return 'the state machine has been closed';
    const flags = flagsOfThreads(process.execArgv, this.#refused);
    const sizeBytes = sample !== undefined && 'bytes' in sample ? sample.bytes.length : 0;
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), TIMEOUT_MS + sizeBytes / BYTES_PER_MS);
    try {
      this.#pool ??= new TaskPool({
        what: 'a thread for the check',
        filename: ENTRY,
        maxThreads: 1,
        idleTimeout: Number.POSITIVE_INFINITY,
        recordTiming: false,
        ...(flags !== undefined && { execArgv: flags }),
      });
      return await this.#pool.run({ code: this.#code, sample }, { signal: timeout.signal });
    } catch (error) {
      await this.#pool?.destroy();
      this.#pool = undefined;
      const refused = refusedFlags(flags ?? [], error);
      for (const flag of refused) this.#refused.add(flag);
      if (refused.length > 0) return this.#run(sample);
      const why = timeout.signal.aborted ? 'it took too long' : messageOf(error);
      return `a copy of the module could not check restore() (${why})`;
    } finally {
      clearTimeout(timer);
    }
  }
}
