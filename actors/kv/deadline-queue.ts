/**
 * Orders the deadlines of keys or locks, as a binary heap that can remove any element. Names break
 * ties, so a replica that has restored a snapshot expires them in the same order as the others.
 */

export interface Deadline {
  readonly name: string;
  /** In log time. */
  readonly untilMicros: number;
  /** The position in the heap. */
  index: number;
}

/** The end of a time to live, capped at the largest value that a snapshot can store. */
export function endOf(timeMicros: number, ttlMicros: number): number {
  return Math.min(timeMicros + ttlMicros, Number.MAX_SAFE_INTEGER);
}

export class DeadlineQueue {
  readonly #heap: Deadline[] = [];

  get size(): number {
    return this.#heap.length;
  }

  /** The earliest deadline, or Infinity. */
  get dueMicros(): number {
    return this.#heap[0]?.untilMicros ?? Number.POSITIVE_INFINITY;
  }

  /** The name with the earliest deadline. The queue must not be empty. */
  get firstName(): string {
    return (this.#heap[0] as Deadline).name;
  }

  add(name: string, untilMicros: number): Deadline {
    const deadline = { name, untilMicros, index: this.#heap.length };
    this.#sift(deadline, deadline.index);
    return deadline;
  }

  remove(deadline: Deadline | undefined): void {
    if (deadline === undefined) return;
    const last = this.#heap.pop() as Deadline;
    if (last !== deadline) this.#sift(last, deadline.index);
  }

  /** Moves a free position up or down the heap until the deadline belongs there. */
  #sift(deadline: Deadline, free: number): void {
    const heap = this.#heap;
    let index = free;
    while (index > 0 && isBefore(deadline, heap[(index - 1) >> 1])) {
      index = this.#move(heap[(index - 1) >> 1] as Deadline, index);
    }
    for (;;) {
      const left = heap[2 * index + 1];
      const right = heap[2 * index + 2];
      const child = isBefore(right, left) ? right : left;
      if (!isBefore(child, deadline)) break;
      index = this.#move(child as Deadline, index);
    }
    this.#move(deadline, index);
  }

  /** Returns the deadline's previous position. */
  #move(deadline: Deadline, to: number): number {
    const from = deadline.index;
    deadline.index = to;
    this.#heap[to] = deadline;
    return from;
  }
}

function isBefore(a: Deadline | undefined, b: Deadline | undefined): boolean {
  if (a === undefined || b === undefined) return false;
  return a.untilMicros === b.untilMicros ? a.name < b.name : a.untilMicros < b.untilMicros;
}
