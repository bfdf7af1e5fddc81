/**
 * The values of one key, as `reduceIterator` receives them. An ordinary iterator looks empty after
 * its first pass, which would give a wrong result without an error. This iterator throws instead.
 */
import { quoted } from './output-line.js';
import type { Value } from './sort/record-stream.js';

export class ValueIterator implements IterableIterator<Value> {
  readonly #key: string;
  readonly #read: () => Value | undefined;
  /** `ended`: the app has seen the end of the values, or has left its loop. */
  #state: 'open' | 'ended' | 'closed' = 'open';
  #hasLoop = false;
  #readFailure: { readonly error: unknown } | undefined;

  /** `read` returns the next value, or undefined after the last one. */
  constructor(key: string, read: () => Value | undefined) {
    this.#key = key;
    this.#read = read;
  }

  static of(key: string, values: readonly Value[]): ValueIterator {
    let at = 0;
    return new ValueIterator(key, () => values[at++]);
  }

  // Without the next three members, code that expects an array would get `undefined` or `{}`.
  get length(): never {
    throw notAnArray('length');
  }

  get 0(): never {
    throw notAnArray('index');
  }

  toJSON(): never {
    throw notAnArray('JSON form');
  }

  /** Starts the only loop. A nested loop would take values away from the outer one. */
  [Symbol.iterator](): IterableIterator<Value> {
    if (this.#hasLoop || this.#state !== 'open') throw this.#misuse();
    this.#hasLoop = true;
    const loop: IterableIterator<Value> = {
      next: () => this.next(),
      return: () => this.return(),
      [Symbol.iterator]: () => loop,
    };
    return loop;
  }

  next(): IteratorResult<Value> {
    if (this.#state !== 'open') throw this.#misuse();
    try {
      if (this.#readFailure !== undefined) throw this.#readFailure.error;
      const value = this.#read();
      return value === undefined ? this.return() : { done: false, value };
    } catch (error) {
      this.#readFailure = { error };
      throw error;
    }
  }

  return(): IteratorResult<Value> {
    if (this.#state === 'open') this.#state = 'ended';
    return { done: true, value: undefined };
  }

  /** The engine calls this after the key. It throws a read error even if the app caught it. */
  close(): void {
    this.#state = 'closed';
    if (this.#readFailure !== undefined) throw this.#readFailure.error;
  }

  #misuse(): Error {
    const problem =
      this.#state === 'closed'
        ? 'were used after reduceIterator had ended; await the code that reads them'
        : 'can be read only once; compute the result in one pass, or export reduce to get an array';
    return new Error(`the values of the key ${quoted(this.#key)} ${problem}`);
  }
}

function notAnArray(missing: string): TypeError {
  return new TypeError(
    `reduceIterator receives an iterator, which has no ${missing}; read the values with for…of, ` +
      'or export reduce instead to get an array',
  );
}
