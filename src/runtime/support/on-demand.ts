/** A periodic check that runs only while it is needed, so that an idle thread does not wake up. */
import { clearTimeout, setTimeout } from './timers.js';

export class OnDemandCheck {
  readonly #intervalMs: number;
  readonly #check: () => boolean | Promise<boolean>;
  /** Set from the request until the end of the check. */
  #timer: NodeJS.Timeout | undefined;
  #isRequested = false;
  #isClosed = false;

  /** `check` returns true if it must run again. It must not reject. Its calls never overlap. */
  constructor(intervalMs: number, check: () => boolean | Promise<boolean>) {
    this.#intervalMs = intervalMs;
    this.#check = check;
  }

  /** Runs the check within one interval, or one interval after the check that is running. */
  request(): void {
    this.#isRequested = true;
    if (this.#timer !== undefined || this.#isClosed) return;
    this.#timer = setTimeout(() => void this.#run(), this.#intervalMs).unref();
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  async #run(): Promise<void> {
    this.#isRequested = false;
    const isNeeded = await this.#check();
    this.#timer = undefined;
    if (isNeeded || this.#isRequested) this.request();
  }
}
