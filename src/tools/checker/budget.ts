/**
 * Limits how long a check may take. The checker counts its search steps and periodically reads a
 * clock that the caller provides. A step limit gives the same verdict on every machine.
 */
const STEPS_PER_CLOCK_CHECK = 256;

export interface Limits {
  /** The time limit in milliseconds, measured with `now`. Default: no limit. */
  readonly timeoutMs?: number;
  /** Returns the time in milliseconds. `checkLinearizable` defaults to `performance.now`. */
  readonly now?: () => number;
  /** The maximum number of search steps for the whole history. Default: no limit. */
  readonly steps?: number;
}

export class Budget {
  readonly #now: (() => number) | undefined;
  readonly #deadlineMs: number;
  #left: number;
  #spent = 0;
  #isLate = false;

  constructor({ timeoutMs, now, steps }: Limits) {
    const isTimed = now !== undefined && timeoutMs !== undefined;
    this.#now = isTimed ? now : undefined;
    this.#deadlineMs = isTimed ? now() + timeoutMs : Number.POSITIVE_INFINITY;
    this.#left = steps ?? Number.POSITIVE_INFINITY;
  }

  get isExhausted(): boolean {
    return this.#isLate || this.#left <= 0;
  }

  /** Counts one step. Returns false if the budget was already exhausted. */
  spend(): boolean {
    if (this.isExhausted) return false;
    this.#left--;
    this.#spent++;
    if (this.#spent % STEPS_PER_CLOCK_CHECK === 0) this.checkClock();
    return true;
  }

  /**
   * Checks the clock and returns false if the budget is exhausted. Use it during work that is not
   * counted in search steps.
   */
  checkClock(): boolean {
    if (this.#now !== undefined && this.#now() >= this.#deadlineMs) this.#isLate = true;
    return !this.isExhausted;
  }

  /** Returns a sub-budget of at most `steps`. Its steps also count against this budget. */
  share(steps: number): Pick<Budget, 'spend'> {
    let left = steps;
    return { spend: () => left-- > 0 && this.spend() };
  }
}
