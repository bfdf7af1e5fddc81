/**
 * Reports an endless loop in a user's system. A thread in such a loop cannot send a message, so it
 * describes its activity in shared memory, which the main thread reads once per second.
 */
import { url as debuggerUrl } from 'node:inspector';
import { ConclaveError } from '../../runtime/support/errors.js';
import { clearInterval, setInterval } from '../../runtime/support/timers.js';

/** The seconds in one step, check or stub after which the watchdog warns, and stops the search. */
const LOOP_SECONDS = { warning: 3, limit: 60 };
const HEADER_BYTES = 8;
const TEXT_CHARS_MAX = 200;

export class ActivityBoard {
  readonly memory: SharedArrayBuffer;
  /** The number of activities so far, and the length of the current one's text. */
  readonly #header: Int32Array;
  readonly #text: Uint16Array;
  #activity = '';

  constructor(memory = new SharedArrayBuffer(HEADER_BYTES + 2 * TEXT_CHARS_MAX)) {
    this.memory = memory;
    this.#header = new Int32Array(memory, 0, 2);
    this.#text = new Uint16Array(memory, HEADER_BYTES);
  }

  during<T>(activity: string, work: () => T): T {
    const outer = this.#activity;
    this.#write(activity);
    try {
      return work();
    } finally {
      this.#write(outer);
    }
  }

  /** The activity is empty while none of the user's code runs. */
  read(): { readonly count: number; readonly activity: string } {
    const count = Atomics.load(this.#header, 0);
    return { count, activity: String.fromCharCode(...this.#text.subarray(0, this.#header[1])) };
  }

  #write(activity: string): void {
    this.#activity = activity;
    const length = Math.min(activity.length, TEXT_CHARS_MAX);
    for (let at = 0; at < length; at++) this.#text[at] = activity.charCodeAt(at);
    this.#header[1] = length;
    Atomics.add(this.#header, 0, 1);
  }
}

/** Calls `tick` once per second, until the returned function is called. */
type Ticker = (tick: () => void) => () => void;

const everySecond: Ticker = (tick) => {
  const timer = setInterval(tick, 1000).unref();
  return () => clearInterval(timer);
};

/** Names a run in the watchdog's messages. `flags` repeat it. */
export interface WatchedRun {
  readonly place: string;
  readonly flags: string;
}

export function seedRun(seed: number): WatchedRun {
  return { place: `seed ${seed}`, flags: `--seed ${seed}` };
}

export class LoopWatchdog {
  readonly #warn: (message: string) => void;
  readonly #ticker: Ticker;
  /** Many seeds may run into one loop. */
  readonly #reported = new Set<string>();

  constructor(warn: (message: string) => void, ticker = everySecond) {
    this.#warn = warn;
    this.#ticker = ticker;
  }

  /**
   * Runs a task, and rejects at the limit. The caller must then end the thread. It counts ticks
   * instead of reading a clock, so the time for which the process was suspended does not count.
   */
  watch<T>(
    { place, flags }: WatchedRun,
    run: (memory: SharedArrayBuffer) => Promise<T>,
  ): Promise<T> {
    const board = new ActivityBoard();
    const { warning, limit } = LOOP_SECONDS;
    let lastCount = 0;
    let seconds = 0;
    return new Promise((resolve, reject) => {
      const stop = this.#ticker(() => {
        const { count, activity } = board.read();
        seconds = count === lastCount && activity !== '' ? seconds + 1 : 0;
        lastCount = count;
        if (seconds < warning) return;
        const problem = `${activity} has run for ${seconds} s in ${place}`;
        const isDebugged = debuggerUrl() !== undefined;
        if (!this.#reported.has(activity)) {
          this.#reported.add(activity);
          const end = isDebugged ? '' : `. The search stops after ${limit} s`;
          this.#warn(`${problem}; look for an endless loop${end}`);
        }
        if (seconds < limit || isDebugged) return;
        const remedy = `look for an endless loop, or run ${flags} under a debugger`;
        reject(new ConclaveError('APP', `${problem}, so the search has stopped; ${remedy}`));
      });
      run(board.memory).then(resolve, reject).finally(stop);
    });
  }
}
