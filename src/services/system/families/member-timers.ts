/**
 * The timers of all members of a partition, in a heap. The actor loop's `TimerSet` scans its
 * timers, so it gets only one, for the earliest deadline here.
 */
import { BinaryHeap } from '../../../../actors/binary-heap.js';
import type { Micros } from '../../../../actors/ports.js';

export interface DueTimer<Member> {
  readonly member: Member;
  readonly name: string;
}

interface MemberTimer<Member> extends DueTimer<Member> {
  readonly deadline: Micros;
  /** Breaks ties between equal deadlines: the timer that was set first fires first. */
  readonly sequence: number;
  /** False once the timer has fired, or has been cancelled. */
  isPending: boolean;
}

export class MemberTimers<Member> {
  /** A cancelled timer stays until it reaches the top, or the cancelled ones are the majority. */
  readonly #heap = new BinaryHeap<MemberTimer<Member>>(isBefore);
  /** Most members have one timer, for which a list of the exact size is far smaller than a map. */
  readonly #pending = new Map<Member, readonly MemberTimer<Member>[]>();
  #pendingCount = 0;
  #sequence = 0;

  set(member: Member, name: string, deadline: Micros): void {
    const timer = { member, name, deadline, sequence: this.#sequence++, isPending: true };
    this.cancel(member, name);
    this.#pending.set(member, this.#pending.get(member)?.concat(timer) ?? [timer]);
    this.#pendingCount++;
    this.#heap.push(timer);
  }

  cancel(member: Member, name: string): void {
    const timers = this.#pending.get(member);
    const at = timers?.findIndex((timer) => timer.name === name) ?? -1;
    if (timers === undefined || at < 0) return;
    (timers[at] as MemberTimer<Member>).isPending = false;
    if (timers.length === 1) this.#pending.delete(member);
    else this.#pending.set(member, timers.toSpliced(at, 1));
    if (this.#heap.size > 2 * --this.#pendingCount) this.#heap.filter((it) => it.isPending);
  }

  deadlineOf(member: Member, name: string): Micros | undefined {
    return this.#pending.get(member)?.find((timer) => timer.name === name)?.deadline;
  }

  /** The earliest deadline, or undefined if no timer is set. */
  next(): Micros | undefined {
    for (;;) {
      const first = this.#heap.peek();
      if (first === undefined || first.isPending) return first?.deadline;
      this.#heap.pop();
    }
  }

  /** Removes and returns the most overdue timer at `now`, if any is due. */
  takeDue(now: Micros): DueTimer<Member> | undefined {
    if ((this.next() ?? Infinity) > now) return undefined;
    const timer = this.#heap.pop() as MemberTimer<Member>;
    this.cancel(timer.member, timer.name);
    return timer;
  }

  /** Like `takeDue`, among the timers of one member. */
  takeDueOf(member: Member, now: Micros): MemberTimer<Member> | undefined {
    if ((this.next() ?? Infinity) > now) return undefined;
    const first = this.#pending.get(member)?.reduce((a, b) => (isBefore(b, a) ? b : a));
    if (first === undefined || first.deadline > now) return undefined;
    this.cancel(member, first.name);
    return first;
  }
}

function isBefore(a: MemberTimer<unknown>, b: MemberTimer<unknown>): boolean {
  return a.deadline < b.deadline || (a.deadline === b.deadline && a.sequence < b.sequence);
}
