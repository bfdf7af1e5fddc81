/** Counts error replies by prefix, for `INFO errorstats`. */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';

/** Scripts can return arbitrary prefixes, so their number and length are limited. */
const CODES_MAX = 128;
const CODE_BYTES_MAX = 64;

export class ErrorCounts {
  readonly #counts = new Map<string, number>();
  readonly #onCode: ((code: string, words: string) => void) | undefined;
  total = 0;

  /** `onCode` is called with the prefix and the text of each error. */
  constructor(onCode?: (code: string, words: string) => void) {
    this.#onCode = onCode;
  }

  add(words: string): void {
    this.total++;
    const [first = ''] = words.slice(0, CODE_BYTES_MAX).split(' ', 1);
    // Copy the prefix, because a substring would keep the whole message in memory.
    const code = stringOf(bytesOf(first));
    this.#onCode?.(code, words);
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
