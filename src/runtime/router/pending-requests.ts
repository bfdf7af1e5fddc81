/**
 * Tracks the pending requests of one actor or endpoint, and their timeouts. This code is pure: the
 * host keeps one timer at `nextDeadline()`. A request ends exactly once, by its reply, its timeout
 * or a reported loss. The host drops any later reply as a stray.
 *
 * The host registers every request, using the deadline `Infinity` if it has no timeout. Such a
 * request waits forever if its message is lost, so senders on a lossy network must set timeouts.
 */

import { BinaryHeap } from '../../../actors/binary-heap.js';
import type { MessageKind } from '../../../actors/message-kinds.js';
import { NumberTable } from '../../../actors/number-table.js';
import type { Address, Input, Micros } from '../../../actors/ports.js';

export type NoReply = Extract<Input, { type: 'noReply' }>;

export interface Pending {
  readonly to: Address;
  readonly kind: MessageKind;
  readonly correlation: number;
  /** `Infinity` if the request has no timeout. */
  readonly deadline: Micros;
}

/** `P` lets the host store extra fields with each request. */
export class PendingRequests<P extends Pending = Pending> {
  readonly #open = new NumberTable<P>();
  /** Closed requests stay in the heap until they reach the top, or outnumber the open ones. */
  readonly #deadlines = new BinaryHeap<P>(isBefore);

  /** The number of pending requests. */
  get size(): number {
    return this.#open.size;
  }

  has(correlation: number): boolean {
    return this.#open.has(correlation);
  }

  /** Registers a request that was sent. Throws if its correlation number is in use. */
  open(request: P): void {
    if (this.#open.has(request.correlation)) {
      throw new RangeError(`correlation ${request.correlation} is already waiting for a reply`);
    }
    this.#open.set(request.correlation, request);
    if (request.deadline === Number.POSITIVE_INFINITY) return;
    this.#deadlines.push(request);
    if (this.#deadlines.size > 64 && this.#deadlines.size > 2 * this.#open.size) {
      this.#deadlines.filter((pending) => this.#isOpen(pending));
    }
  }

  /** Ends a request on its reply. Returns undefined if it is not pending: drop the reply then. */
  close(correlation: number): P | undefined {
    const pending = this.#open.get(correlation);
    if (pending === undefined) return undefined;
    this.#open.delete(correlation);
    // Replies mostly arrive in deadline order, so this usually removes the request from the heap.
    this.nextDeadline();
    return pending;
  }

  /** Ends all requests to the address `to`, or all requests if it is omitted. */
  closeAll(to?: Address): readonly P[] {
    const closed = this.#open.values().filter((pending) => to === undefined || pending.to === to);
    for (const { correlation } of closed) this.#open.delete(correlation);
    return closed;
  }

  /**
   * Ends a request that was reported lost. Returns the input for the requester if it was pending.
   */
  lose(correlation: number): NoReply | undefined {
    const pending = this.close(correlation);
    return pending && noReply(pending);
  }

  /** The earliest deadline, or undefined if no pending request has one. */
  nextDeadline(): Micros | undefined {
    for (;;) {
      const first = this.#deadlines.peek();
      if (first === undefined || this.#isOpen(first)) return first?.deadline;
      this.#deadlines.pop();
    }
  }

  /** Times out the overdue requests. Returns one `NoReply` per request, in deadline order. */
  expire(now: Micros): NoReply[] {
    return this.closeDue(now).map(noReply);
  }

  /** Like `expire`, but returns the requests as they were registered. */
  closeDue(now: Micros): P[] {
    const expired: P[] = [];
    for (;;) {
      const deadline = this.nextDeadline();
      if (deadline === undefined || deadline > now) return expired;
      const pending = this.#deadlines.pop() as P;
      this.#open.delete(pending.correlation);
      expired.push(pending);
    }
  }

  #isOpen(pending: P): boolean {
    return this.#open.get(pending.correlation) === pending;
  }
}

function isBefore(a: Pending, b: Pending): boolean {
  return a.deadline < b.deadline || (a.deadline === b.deadline && a.correlation < b.correlation);
}

function noReply({ to, kind, correlation }: Pending): NoReply {
  return { type: 'noReply', to, kind, correlation };
}
