/** Timers with distinct names, in the order in which they fire. */
import { BinaryHeap } from './binary-heap.js';
import type { Micros } from './ports.js';

export interface QueuedTimer {
  readonly name: string;
  readonly deadline: Micros;
  /** Breaks ties between equal deadlines: the timer that was set first fires first. */
  readonly sequence: number;
}

/** A queue may keep this many removed timers, plus one for each pending timer. */
const REMOVED_SLACK = 8;

export class TimerQueue<T extends QueuedTimer> {
  readonly #pending = new Map<string, T>();
  /** A removed timer stays until it reaches the top, or the removed ones exceed their limit. */
  readonly #heap = new BinaryHeap<T>(firesBefore);

  get size(): number {
    return this.#pending.size;
  }

  get(name: string): T | undefined {
    return this.#pending.get(name);
  }

  /** Replaces the timer of the same name, if there is one. */
  add(timer: T): this {
    this.#pending.set(timer.name, timer);
    this.#heap.push(timer);
    this.#trim();
    return this;
  }

  delete(name: string): void {
    if (this.#pending.delete(name)) this.#trim();
  }

  first(): T | undefined {
    return this.#heap.peek();
  }

  /** Leaves a pending timer at the top of the heap, or else none. */
  #trim(): void {
    const heap = this.#heap;
    while (heap.size > 0 && !this.#isPending(heap.peek() as T)) heap.pop();
    if (heap.size > 2 * this.size + REMOVED_SLACK) heap.filter((it) => this.#isPending(it));
  }

  #isPending(timer: T): boolean {
    return this.#pending.get(timer.name) === timer;
  }
}

export function firesBefore(a: QueuedTimer, b: QueuedTimer): boolean {
  return a.deadline < b.deadline || (a.deadline === b.deadline && a.sequence < b.sequence);
}
