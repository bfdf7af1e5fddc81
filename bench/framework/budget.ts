/** Divides a fixed time among steps, so that a benchmark ends on time on a slow machine too. */

export class Budget {
  readonly #endMs: number;

  constructor(seconds: number) {
    this.#endMs = performance.now() + 1000 * seconds;
  }

  get remainingMs(): number {
    return Math.max(0, this.#endMs - performance.now());
  }

  /**
   * Yields each step with its share of the remaining time, in proportion to its weight. If a step
   * takes longer than its share, the later steps get less.
   */
  *divide<T>(steps: readonly T[], weightOf: (step: T) => number): Generator<[T, ms: number]> {
    let weights = steps.reduce((sum, step) => sum + weightOf(step), 0);
    for (const step of steps) {
      yield [step, this.remainingMs * Math.min(1, weightOf(step) / weights)];
      weights -= weightOf(step);
    }
  }
}
