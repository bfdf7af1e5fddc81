/**
 * A queue whose operations take constant time per item. `shift` and `slice` of a long array copy
 * all remaining items, so draining an array with them takes quadratic time.
 */
export class Fifo<T> {
  /** The older items, with the oldest one last. */
  #front: T[] = [];
  /** The newer items, with the newest one last. */
  #back: T[] = [];

  get length(): number {
    return this.#front.length + this.#back.length;
  }

  push(item: T): void {
    this.#back.push(item);
  }

  /** Removes and returns the oldest item, or undefined if the queue is empty. */
  shift(): T | undefined {
    if (this.#front.length === 0) this.#front = this.#takeBack().reverse();
    return this.#front.pop();
  }

  /** Removes and returns the oldest items, at most `countMax`. */
  take(countMax: number): T[] {
    if (this.#front.length === 0 && this.#back.length <= countMax) return this.#takeBack();
    const items: T[] = [];
    while (items.length < countMax && this.length > 0) items.push(this.shift() as T);
    return items;
  }

  /** Puts items back in their order, ahead of all others. */
  putBack(items: readonly T[]): void {
    for (const item of items.toReversed()) this.#front.push(item);
  }

  #takeBack(): T[] {
    const items = this.#back;
    this.#back = [];
    return items;
  }
}
