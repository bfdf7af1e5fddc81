/** The main thread's handle to a worker that runs seeds with mutants. */
import { Worker } from 'node:worker_threads';
import type { Outcome, Task, Watched } from './evaluate.js';
import type { Said, WorkerData } from './worker.js';

/**
 * Last-resort limit for a hang outside the counted loops. A seed takes less than a second. This is
 * CPU time of all threads, so a busy machine does not trigger it.
 */
const SILENT_CPU_MICROS = 20_000_000;
const LOOK_MS = 10_000;
const HEAP_MB = 1500;

/** The thread has died of a mutant, or hangs. */
export class Lost extends Error {
  /** Those that ran; none: the thread was not even loaded. */
  readonly party: readonly number[];

  constructor(party: readonly number[], reason: string) {
    super(reason);
    this.party = party;
  }
}

export class MutantThread {
  readonly #worker: Worker;
  readonly #waiting: Said[] = [];
  #wake: () => void = () => {};
  #party: readonly number[] = [];
  #end: string | undefined;

  constructor(data: WorkerData) {
    this.#worker = new Worker(new URL('./worker.js', import.meta.url), {
      workerData: data,
      resourceLimits: { maxOldGenerationSizeMb: HEAP_MB },
    });
    this.#worker.on('message', (said: Said) => {
      this.#waiting.push(said);
      this.#wake();
    });
    this.#worker.on('error', (error: Error) => this.#over(error.message));
    this.#worker.on('exit', (code) => this.#over(`the thread ended with ${code}`));
  }

  /**
   * The mutants that were reached while loading. Rejects with `Lost` if the modules fail to load.
   */
  async loaded(): Promise<Watched> {
    const said = await this.#next();
    if (said.type !== 'loaded') throw new Error(`a thread that begins says '${said.type}'`);
    return said.watched;
  }

  /** Rejects with `Lost`: the thread is of no use any more. */
  async evaluate(task: Task): Promise<Outcome> {
    this.#party = [];
    this.#worker.postMessage(task);
    for (;;) {
      const said = await this.#next();
      if (said.type === 'outcome') return said.outcome;
      if (said.type === 'party') this.#party = said.party;
    }
  }

  async close(): Promise<void> {
    this.#worker.removeAllListeners('exit');
    await this.#worker.terminate();
  }

  #over(reason: string): void {
    this.#end ??= reason;
    this.#wake();
  }

  async #next(): Promise<Said> {
    while (this.#waiting.length === 0) {
      if (this.#end !== undefined) throw new Lost(this.#party, this.#end);
      await this.#news();
    }
    return this.#waiting.shift() as Said;
  }

  /** Resolves when it has said something, or is over. */
  async #news(): Promise<void> {
    const { user, system } = process.cpuUsage();
    await new Promise<void>((resolve) => {
      const timer = setInterval(() => {
        const now = process.cpuUsage();
        if (now.user + now.system - user - system > SILENT_CPU_MICROS) this.#over('it hangs');
      }, LOOK_MS);
      this.#wake = () => {
        clearInterval(timer);
        resolve();
      };
    });
  }
}
