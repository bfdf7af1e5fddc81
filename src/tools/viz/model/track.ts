/** The history of a value over the positions of a run. It stores one item per change. */
import { countWhile } from './search.js';

export class Track<T> {
  #positions: number[] = [];
  #values: T[] = [];

  /** The latest value, or undefined if the track is empty. */
  get last(): T | undefined {
    return this.#values.at(-1);
  }

  /** Sets the value from `position` on. Positions must not decrease from call to call. */
  set(position: number, value: T): void {
    if (this.#positions.at(-1) === position) {
      this.#values[this.#values.length - 1] = value;
      return;
    }
    this.append(position, value);
  }

  /** Like `set`, but keeps earlier values of the same position in the history. */
  append(position: number, value: T): void {
    this.#positions.push(position);
    this.#values.push(value);
  }

  /** Returns the value at the position, or undefined before the first change. */
  at(position: number): T | undefined {
    return this.#values[this.#count(position) - 1];
  }

  /** Yields the changes after `from`, up to and including `to`. */
  *between(from: number, to: number): Generator<readonly [position: number, value: T]> {
    const end = this.#count(to);
    for (let at = this.#count(from); at < end; at++) {
      yield [this.#positions[at] as number, this.#values[at] as T];
    }
  }

  /** Yields the changes up to and including `position`, newest first. */
  *backFrom(position: number): Generator<readonly [position: number, value: T]> {
    for (let at = this.#count(position) - 1; at >= 0; at--) {
      yield [this.#positions[at] as number, this.#values[at] as T];
    }
  }

  /** Discards the first `count` positions. The value at `count` becomes the initial value. */
  drop(count: number): void {
    const gone = Math.max(0, this.#count(count) - 1);
    this.#positions = this.#positions.slice(gone).map((position) => Math.max(0, position - count));
    this.#values = this.#values.slice(gone);
  }

  truncate(length: number): void {
    const count = this.#count(length);
    this.#positions = this.#positions.slice(0, count);
    this.#values = this.#values.slice(0, count);
  }

  #count(position: number): number {
    return countWhile(this.#positions.length, (at) => (this.#positions[at] as number) <= position);
  }
}
