/**
 * SIGINT, SIGTERM, SIGHUP and SIGBREAK (Ctrl-Break) as an `AbortSignal`. The first one asks the
 * command to stop cleanly; a second, but for SIGHUP, ends the process at once.
 */
import { ConclaveError } from '../errors.js';
import { OUTLIVES_TERMINAL, STOP_SIGNALS } from '../system.js';

type StopSignal = keyof typeof STOP_SIGNALS;

export interface InterruptionOptions {
  /** May tell the user. */
  readonly onFirst: () => void;
  /** Must end the process. */
  readonly onSecond: (exitCode: number, name: StopSignal) => void;
  /**
   * Whether the output goes to a terminal. SIGHUP, which says that the terminal is closed, ends the
   * work only then. `nohup` takes the output away from it, and that is all that there is to see of
   * `nohup`: Node.js listens to signals that it was told to ignore.
   */
  readonly hasTerminal: boolean;
}

/**
 * Under `npm start` one Ctrl-C arrives twice: from the terminal, and passed on by npm. What follows
 * the first within this time is the same request.
 */
const SAME_REQUEST_MS = 100;

export class Interruption {
  readonly #controller = new AbortController();
  readonly #nowMs: () => number;
  #isHungUp = false;
  #first: { readonly name: StopSignal; readonly atMs: number } | undefined;

  /** `nowMs` is monotonic. */
  constructor(nowMs: () => number = () => performance.now()) {
    this.#nowMs = nowMs;
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** 128 and its number, once a signal has come. */
  get exitCode(): number | undefined {
    return this.#first === undefined ? undefined : STOP_SIGNALS[this.#first.name];
  }

  /** The terminal was closed. Whoever has gone with it is not missed. */
  get isHungUp(): boolean {
    return this.#isHungUp;
  }

  listen(source: Pick<NodeJS.Process, 'on'>, options: InterruptionOptions): void {
    for (const name of Object.keys(STOP_SIGNALS) as StopSignal[]) {
      source.on(name, () => {
        if (name === 'SIGHUP') this.#isHungUp = true;
        const goesOn = name === 'SIGHUP' && OUTLIVES_TERMINAL && !options.hasTerminal;
        if (!goesOn) this.#hear(name, options);
      });
    }
  }

  #hear(name: StopSignal, { onFirst, onSecond }: InterruptionOptions): void {
    const nowMs = this.#nowMs();
    if (this.#first === undefined) {
      this.#first = { name, atMs: nowMs };
      onFirst();
      const reason = new ConclaveError('INTERRUPTED', `stopped by ${name}`, { cause: name });
      this.#controller.abort(reason);
    } else if (name !== 'SIGHUP' && nowMs - this.#first.atMs > SAME_REQUEST_MS) {
      // A terminal that closes says so more than once.
      onSecond(STOP_SIGNALS[name], name);
    }
  }

  /** Ends the work because nobody reads its output any more; there is no exit code for it. */
  abandon(): void {
    this.#controller.abort(new ConclaveError('INTERRUPTED', 'standard output was closed'));
  }
}
