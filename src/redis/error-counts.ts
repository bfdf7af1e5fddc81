/** How often clients were told which errors, by their first words: `INFO errorstats`. */

/** Scripts may say any word. */
const CODES_MAX = 128;

export class ErrorCounts {
  readonly #counts = new Map<string, number>();
  total = 0;

  add(words: string): void {
    this.total++;
    const [code = ''] = words.split(' ', 1);
    const count = this.#counts.get(code);
    if (count !== undefined || this.#counts.size < CODES_MAX)
      this.#counts.set(code, 1 + (count ?? 0));
  }

  clear(): void {
    this.#counts.clear();
    this.total = 0;
  }

  entries(): readonly (readonly [code: string, count: number])[] {
    return [...this.#counts];
  }
}
