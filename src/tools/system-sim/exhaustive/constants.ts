/**
 * Tells the module's frozen constants from equal data. A machine may compare a constant with `===`,
 * which is false for another constant with the same fields, and for a copy that a restart has read
 * from the disk. Frozen data that a step creates must still be compared by value, or no state would
 * ever repeat.
 *
 * A call that returns an unknown frozen object therefore runs again. A constant is the object that
 * both runs return.
 */

/** The number of all frozen objects that are not constants. */
export const BY_VALUE = 0;

export class Constants {
  readonly #numbers = new WeakMap<object, number>();
  #count = 0;
  /** Whether an unknown object counts as a constant. */
  #isFirstRun = false;

  /** Returns the number that stands for the identity of a frozen object. */
  numberOf(frozen: object): number {
    let number = this.#numbers.get(frozen);
    if (number === undefined) {
      number = this.#isFirstRun ? ++this.#count : BY_VALUE;
      this.#numbers.set(frozen, number);
    }
    return number;
  }

  /** Calls `run` once, or twice if it meets new frozen objects. It must repeat the same call. */
  discover<T>(run: () => T): T {
    const known = this.#count;
    this.#isFirstRun = true;
    try {
      const result = run();
      if (this.#count === known) return result;
    } finally {
      this.#isFirstRun = false;
    }
    // No state can reach the objects that only the first run has created.
    return run();
  }
}
