/**
 * The timers of all members of a partition, in a heap. The actor loop gets only one timer, for the
 * earliest deadline here.
 */
import { BinaryHeap } from '../../../../actors/binary-heap.js';
import type { Micros } from '../../../../actors/ports.js';
import { firesBefore, type QueuedTimer, TimerQueue } from '../../../../actors/timer-queue.js';

export interface DueTimer<Member> {
  readonly member: Member;
  readonly name: string;
}

interface MemberTimer<Member> extends DueTimer<Member>, QueuedTimer {
  /** False once the timer has fired, or has been cancelled. */
  isPending: boolean;
}

export class MemberTimers<Member> {
  /** A cancelled timer stays until it reaches the top, or the cancelled ones are the majority. */
  readonly #heap = new BinaryHeap<MemberTimer<Member>>(firesBefore);
  /** Most members have one timer, which is far smaller without a queue. */
  readonly #pending = new Map<Member, MemberTimer<Member> | TimerQueue<MemberTimer<Member>>>();
  #pendingCount = 0;
  #sequence = 0;

  set(member: Member, name: string, deadline: Micros): void {
    const timer = { member, name, deadline, sequence: this.#sequence++, isPending: true };
    this.cancel(member, name);
    const own = this.#pending.get(member);
    if (own === undefined) this.#pending.set(member, timer);
    else if (own instanceof TimerQueue) own.add(timer);
    else this.#pending.set(member, new TimerQueue<MemberTimer<Member>>().add(own).add(timer));
    this.#pendingCount++;
    this.#heap.push(timer);
  }

  cancel(member: Member, name: string): void {
    const timer = this.#find(member, name);
    if (timer === undefined) return;
    timer.isPending = false;
    const own = this.#pending.get(member);
    if (own instanceof TimerQueue && own.size > 1) own.delete(name);
    else this.#pending.delete(member);
    if (this.#heap.size > 2 * --this.#pendingCount) this.#heap.filter((it) => it.isPending);
  }

  deadlineOf(member: Member, name: string): Micros | undefined {
    return this.#find(member, name)?.deadline;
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
    const own = this.#pending.get(member);
    const first = own instanceof TimerQueue ? own.first() : own;
    if (first === undefined || first.deadline > now) return undefined;
    this.cancel(member, first.name);
    return first;
  }

  #find(member: Member, name: string): MemberTimer<Member> | undefined {
    const own = this.#pending.get(member);
    if (own instanceof TimerQueue) return own.get(name);
    return own?.name === name ? own : undefined;
  }
}
