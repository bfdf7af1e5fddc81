/**
 * The timers of all members of a partition, in a heap. The actor loop's `TimerSet` scans its
 * timers, so it gets only one, for the earliest deadline here.
 */
import { BinaryHeap } from '../../../actors/binary-heap.js';
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Micros } from '../../../actors/ports.js';

interface MemberTimer<Member> {
  readonly member: Member;
  readonly name: string;
  readonly deadline: Micros;
  /** Breaks ties between equal deadlines: the timer that was set first fires first. */
  readonly sequence: number;
}

export class MemberTimers<Member> {
  /** A cancelled timer stays until it reaches the top, or the cancelled ones are the majority. */
  readonly #heap = new BinaryHeap<MemberTimer<Member>>(isBefore);
  readonly #pending = new Map<Member, Map<string, MemberTimer<Member>>>();
  #pendingCount = 0;
  #sequence = 0;

  set(member: Member, name: string, deadline: Micros): void {
    const timer = { member, name, deadline, sequence: this.#sequence++ };
    this.cancel(member, name);
    getOrAdd(this.#pending, member, () => new Map()).set(name, timer);
    this.#pendingCount++;
    this.#heap.push(timer);
  }

  has(member: Member, name: string): boolean {
    return this.#pending.get(member)?.has(name) === true;
  }

  cancel(member: Member, name: string): void {
    const timers = this.#pending.get(member);
    if (!timers?.delete(name)) return;
    if (timers.size === 0) this.#pending.delete(member);
    if (this.#heap.size > 2 * --this.#pendingCount) this.#heap.filter((it) => this.#isPending(it));
  }

  /** The earliest deadline, or undefined if no timer is set. */
  next(): Micros | undefined {
    for (;;) {
      const first = this.#heap.peek();
      if (first === undefined || this.#isPending(first)) return first?.deadline;
      this.#heap.pop();
    }
  }

  /** Removes and returns the most overdue timer at `now`, if any is due. */
  takeDue(now: Micros): MemberTimer<Member> | undefined {
    if ((this.next() ?? Infinity) > now) return undefined;
    const timer = this.#heap.pop() as MemberTimer<Member>;
    this.cancel(timer.member, timer.name);
    return timer;
  }

  #isPending(timer: MemberTimer<Member>): boolean {
    return this.#pending.get(timer.member)?.get(timer.name) === timer;
  }
}

function isBefore(a: MemberTimer<unknown>, b: MemberTimer<unknown>): boolean {
  return a.deadline < b.deadline || (a.deadline === b.deadline && a.sequence < b.sequence);
}
