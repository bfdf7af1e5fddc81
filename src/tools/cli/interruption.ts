/**
 * Turns SIGINT, SIGTERM, SIGHUP and SIGBREAK (Ctrl-Break) into an `AbortSignal`. The first signal
 * asks the command to stop cleanly. A second signal, unless it is SIGHUP, ends the process
 * immediately.
 */

import { OUTLIVES_TERMINAL, STOP_SIGNALS } from '../../runtime/platform/system.js';
import { ConclaveError } from '../../runtime/support/errors.js';

type StopSignal = keyof typeof STOP_SIGNALS;

export interface InterruptionOptions {
  /** Called on the first signal, for example to print a message. */
  readonly onFirst: () => void;
  /** Called on the second signal. It must end the process. */
  readonly onSecond: (exitCode: number, name: StopSignal) => void;
  /**
   * Whether the output goes to a terminal. SIGHUP stops the command only in that case, so that
   * `nohup` works. Node.js resets ignored signals at startup, so redirected output is the only way
   * to detect `nohup`.
   */
  readonly hasTerminal: boolean;
}

/**
 * Under `npm start`, one Ctrl-C arrives twice: once from the terminal and once forwarded by npm.
 * Signals within this time of the first one count as the same request.
 */
const SAME_REQUEST_MS = 100;

export class Interruption {
  readonly #controller = new AbortController();
  readonly #nowMs: () => number;
  #isHungUp = false;
  #first: { readonly name: StopSignal; readonly atMs: number } | undefined;

  /** `nowMs` must be a monotonic clock. */
  constructor(nowMs: () => number = () => performance.now()) {
    this.#nowMs = nowMs;
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** 128 plus the number of the first signal, or undefined if no signal has arrived. */
  get exitCode(): number | undefined {
    return this.#first === undefined ? undefined : STOP_SIGNALS[this.#first.name];
  }

  /** Whether SIGHUP has arrived. After that, the parent shell is expected to exit. */
  get isHungUp(): boolean {
    return this.#isHungUp;
  }

  listen(source: Pick<NodeJS.Process, 'on'>, options: InterruptionOptions): void {
    for (const name of Object.keys(STOP_SIGNALS) as StopSignal[]) {
      source.on(name, () => {
        if (name === 'SIGHUP') this.#isHungUp = true;
        const goesOn = name === 'SIGHUP' && OUTLIVES_TERMINAL && !options.hasTerminal;
        if (!goesOn) this.#handle(name, options);
      });
    }
  }

  #handle(name: StopSignal, { onFirst, onSecond }: InterruptionOptions): void {
    const nowMs = this.#nowMs();
    if (this.#first === undefined) {
      this.#first = { name, atMs: nowMs };
      onFirst();
      const reason = new ConclaveError('INTERRUPTED', `stopped by ${name}`, { cause: name });
      this.#controller.abort(reason);
    } else if (name !== 'SIGHUP' && nowMs - this.#first.atMs > SAME_REQUEST_MS) {
      // SIGHUP is excluded because a closing terminal sends it more than once.
      onSecond(STOP_SIGNALS[name], name);
    }
  }

  /** Stops the command because standard output was closed. This does not set an exit code. */
  abandon(): void {
    this.#controller.abort(new ConclaveError('INTERRUPTED', 'standard output was closed'));
  }
}
