/**
 * Locks with a holder, a fencing token, an expiry time and a queue of waiters.
 *
 * A lock that is not renewed expires by log time, at the same entry on every replica. Tokens
 * increase with each grant, so a resource can refuse a holder that has been replaced.
 *
 * A free lock is reserved for the first waiter in its queue, which claims it with its next `wait`.
 * The lock is never granted in the waiter's absence. A waiter that has died therefore delays the
 * queue only until its place expires, and not for the lock's whole time to live.
 *
 * The leader's wake-up message is only a hint: each waiter renews its place periodically, and a
 * renewal also claims a reserved lock.
 */

import { limit } from '../../machines/limits.js';
import type { ByteReader, ByteWriter } from '../codec/bytes.js';
import { blob, count, list, pair, struct, text } from '../codec/schema.js';
import type { Holder, WaitOutcome } from './commands.js';
import { type Deadline, DeadlineQueue } from './deadline-queue.js';

/** When the queue is full, a new waiter gets no place and retries with its next heartbeat. */
export const LOCK_WAITERS_MAX = limit('kv.lockWaiters', 10_000, [1, 2]);

/**
 * While memory or disk space is short, a shard's locks and queues may still grow to this size. An
 * application can then elect a leader, or take the lock that it needs to delete data. The limit
 * and the sizes below decide the results of commands, so a change needs a new cluster version.
 */
const ALLOWANCE_BYTES = limit('kv.lockAllowanceBytes', 64 * 1024, [1, 512]);
/** The approximate memory of a holder or a waiter, apart from its strings. */
const RECORD_BYTES = 160;

export interface Waiter {
  /** Identifies one call of `acquire`. */
  readonly ticket: string;
  /** The endpoint that receives the waiter's notifications. */
  readonly address: string;
  /** The place expires at this log time unless the waiter renews it. */
  readonly untilMicros: number;
}

/** The parameters of a request for a lock, and the log time of its command. */
export interface Claim {
  readonly owner: string;
  readonly untilMicros: number;
  readonly timeMicros: number;
}

/** Called when a lock gets a new holder, or loses its holder. */
type HolderListener = (name: string, holder: Holder | undefined) => void;

const HOLDER = struct({ token: count, untilMicros: count, owner: text });
const HOLDERS = struct({ tokens: count, held: list(pair(blob, HOLDER)) });
const QUEUES = list(pair(blob, list(struct({ ticket: blob, address: blob, untilMicros: count }))));

export class Locks {
  readonly #held = new Map<string, Holder>();
  /** The waiters of each lock by ticket, in arrival order. No queue is empty. */
  readonly #queues = new Map<string, Map<string, Waiter>>();
  readonly #notify: (waiter: Waiter) => void;
  readonly #onChange: HolderListener;
  #tokens = 0;
  #sizeBytes = 0;
  /** For each lock, the expiry of its holder or of its first waiter, whichever is earlier. */
  readonly #deadlineOf = new Map<string, Deadline>();
  #deadlines = new DeadlineQueue();

  /**
   * `notify` is called when a waiter reaches the front of a queue, and when the lock becomes free
   * for that waiter.
   */
  constructor(onChange: HolderListener, notify: (waiter: Waiter) => void = () => {}) {
    this.#onChange = onChange;
    this.#notify = notify;
  }

  get hasWaiters(): boolean {
    return this.#queues.size > 0;
  }

  /** The approximate memory of all holders and waiters. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** Whether a claim is too large to accept during a shortage. A queued waiter keeps its turn. */
  exceedsAllowance(name: string, claim: Claim, ticket?: string): boolean {
    if (ticket !== undefined && this.#queues.get(name)?.has(ticket) === true) return false;
    return this.#sizeBytes + holderBytes(name, claim) > ALLOWANCE_BYTES();
  }

  /** Returns the lock's holder at `timeMicros`, if any. */
  holder(name: string, timeMicros: number): Holder | undefined {
    const holder = this.#held.get(name);
    return holder !== undefined && holder.untilMicros > timeMicros ? holder : undefined;
  }

  /**
   * Grants the lock if it has no holder and no waiter. Otherwise returns the holder, whose token is
   * 0 while the lock is reserved for a waiter.
   */
  acquire(name: string, claim: Claim): { readonly isHeld: boolean; readonly holder: Holder } {
    const holder = this.holder(name, claim.timeMicros);
    if (holder !== undefined) return { isHeld: false, holder };
    if (!this.#queues.has(name)) return { isHeld: true, holder: this.#grant(name, claim) };
    return { isHeld: false, holder: { token: 0, untilMicros: 0, owner: '' } };
  }

  /**
   * Grants the lock if it is the waiter's turn. Otherwise adds the waiter to the queue, or renews
   * the waiter's place.
   */
  wait(name: string, waiter: Waiter, claim: Claim): WaitOutcome {
    const { timeMicros } = claim;
    const holder = this.holder(name, timeMicros);
    const isFirst = (this.#first(name) ?? waiter).ticket === waiter.ticket;
    if (isFirst && holder === undefined) {
      this.leave(name, waiter.ticket, timeMicros);
      return { isHeld: true, holder: this.#grant(name, claim) };
    }
    const queue = this.#queues.get(name) ?? new Map<string, Waiter>();
    this.#queues.set(name, queue);
    const before = queue.get(waiter.ticket);
    if (queue.size < LOCK_WAITERS_MAX() || before !== undefined) {
      queue.set(waiter.ticket, waiter);
      this.#sizeBytes += waiterBytes(name, waiter) - waiterBytes(name, before);
    }
    if (!isFirst || holder === undefined) return { isHeld: false, expiresInMicros: 0 };
    this.#schedule(name);
    return { isHeld: false, expiresInMicros: holder.untilMicros - timeMicros };
  }

  /** Removes a waiter from the queue, if it is there. */
  leave(name: string, ticket: string, timeMicros: number): void {
    const wasFirst = this.#first(name)?.ticket === ticket;
    this.#removeWaiter(name, ticket);
    if (wasFirst) this.#notifyNext(name, timeMicros);
  }

  /** Returns false if the token does not hold the lock. */
  renew(name: string, token: number, untilMicros: number, timeMicros: number): boolean {
    const holder = this.holder(name, timeMicros);
    if (holder?.token !== token) return false;
    this.#put(name, { ...holder, untilMicros: Math.max(untilMicros, holder.untilMicros) });
    return true;
  }

  release(name: string, token: number, timeMicros: number): boolean {
    if (this.holder(name, timeMicros)?.token !== token) return false;
    this.#removeHolder(name);
    this.#notifyNext(name, timeMicros);
    return true;
  }

  /** Makes all later tokens exceed `floor`. The current holders keep their tokens. */
  raiseTokens(floor: number): void {
    this.#tokens = Math.max(this.#tokens, floor);
  }

  /** When the next holder or first waiter expires, or Infinity. */
  get dueMicros(): number {
    return this.#deadlines.dueMicros;
  }

  /** Drops the holders and first waiters that have expired. Call this before every command. */
  sweep(timeMicros: number): void {
    while (this.dueMicros <= timeMicros) {
      const name = this.#deadlines.firstName;
      if (this.#held.has(name) && !this.holder(name, timeMicros)) this.#removeHolder(name);
      this.#notifyNext(name, timeMicros);
    }
  }

  /** Writes the holders, and then the queues if `hasWaiters`. */
  write(writer: ByteWriter): void {
    HOLDERS.write(writer, { tokens: this.#tokens, held: [...this.#held] });
    if (!this.hasWaiters) return;
    const queues = [...this.#queues].map(([name, queue]) => [name, [...queue.values()]] as const);
    QUEUES.write(writer, queues);
  }

  read(reader: ByteReader, hasWaiters: boolean): void {
    this.#held.clear();
    this.#queues.clear();
    this.#deadlineOf.clear();
    this.#deadlines = new DeadlineQueue();
    this.#sizeBytes = 0;
    const { tokens, held } = HOLDERS.read(reader);
    this.#tokens = tokens;
    for (const [name, holder] of held) this.#put(name, holder);
    for (const [name, waiters] of hasWaiters ? QUEUES.read(reader) : []) {
      this.#queues.set(name, new Map(waiters.map((waiter) => [waiter.ticket, waiter])));
      for (const waiter of waiters) this.#sizeBytes += waiterBytes(name, waiter);
      this.#schedule(name);
    }
  }

  #first(name: string): Waiter | undefined {
    return this.#queues.get(name)?.values().next().value;
  }

  /** Drops expired waiters from the front of the queue, and notifies the first one that is left. */
  #notifyNext(name: string, timeMicros: number): void {
    let first: Waiter | undefined;
    for (const waiter of this.#queues.get(name)?.values() ?? []) {
      if (waiter.untilMicros > timeMicros) {
        first = waiter;
        break;
      }
      this.#removeWaiter(name, waiter.ticket);
    }
    if (first === undefined) this.#queues.delete(name);
    else this.#notify(first);
    this.#schedule(name);
  }

  /** Updates a lock's deadline after its holder or its first waiter has changed. */
  #schedule(name: string): void {
    const untilMicros = Math.min(
      this.#held.get(name)?.untilMicros ?? Infinity,
      this.#first(name)?.untilMicros ?? Infinity,
    );
    this.#deadlines.remove(this.#deadlineOf.get(name));
    if (untilMicros === Infinity) this.#deadlineOf.delete(name);
    else this.#deadlineOf.set(name, this.#deadlines.add(name, untilMicros));
  }

  #grant(name: string, { owner, untilMicros }: Claim): Holder {
    const holder = { token: ++this.#tokens, untilMicros, owner };
    this.#put(name, holder);
    this.#onChange(name, holder);
    return holder;
  }

  #put(name: string, holder: Holder): void {
    this.#sizeBytes += holderBytes(name, holder) - holderBytes(name, this.#held.get(name));
    // A renewed lock keeps its position in the map. The order is part of the snapshot.
    this.#held.set(name, holder);
    this.#schedule(name);
  }

  #removeHolder(name: string): void {
    this.#sizeBytes -= holderBytes(name, this.#held.get(name));
    this.#held.delete(name);
    this.#onChange(name, undefined);
  }

  #removeWaiter(name: string, ticket: string): void {
    const queue = this.#queues.get(name);
    this.#sizeBytes -= waiterBytes(name, queue?.get(ticket));
    queue?.delete(ticket);
  }
}

function holderBytes(name: string, holder: Pick<Holder, 'owner'> | undefined): number {
  return holder === undefined ? 0 : RECORD_BYTES + name.length + holder.owner.length;
}

function waiterBytes(name: string, waiter: Waiter | undefined): number {
  if (waiter === undefined) return 0;
  return RECORD_BYTES + name.length + waiter.ticket.length + waiter.address.length;
}
