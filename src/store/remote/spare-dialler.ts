/**
 * Opens a spare connection to a second server while the client holds a lease. When a server stops,
 * hundreds of clients could not all finish a TLS handshake before their leases end.
 *
 * The client dials one server at a time. All clients of a failed server lose their spares together,
 * so a replacement waits for a random time. `ServerPool` decides when to use the spare.
 */
import { getOrAdd } from '../../../actors/get-or-add.js';
import { placeText } from '../../runtime/gateway/place.js';
import type { Place } from '../../runtime/gateway/transport.js';
import type { EventLoop, Timer } from '../../runtime/support/event-loop.js';
import { HandshakeQueue } from './handshake-queue.js';
import type { ServerConnection } from './server-connection.js';
import type { ServerPool } from './server-pool.js';

/** `min` leaves the CPU to a failover. `spread` doubles whenever no server accepts, up to `max`. */
const DELAY_MS = { min: 500, spread: 3_000, max: 30_000 };
/** The spare outlasts the last lease, so that a series of short locks needs only one handshake. */
const LINGER_MS = 30_000;
/** The clients of one thread share its event loop. */
const QUEUES = new WeakMap<EventLoop, HandshakeQueue>();

interface SpareOwner {
  holdsLease(): boolean;
  candidates(): readonly Place[];
  /** Calls `done` once, when the handshake has failed or the pool has the connection. */
  dial(place: Place, done: () => void): ServerConnection;
}

export class SpareDialler {
  readonly #pool: ServerPool;
  readonly #loop: EventLoop;
  readonly #owner: SpareOwner;
  #stage: 'idle' | 'waiting' | 'dialling' | 'closed' = 'idle';
  #timer: Timer | undefined;
  #handshake: ServerConnection | undefined;
  #leaveQueue = (): void => {};
  /** Until the first attempt at a spare ends, the client dials at once, and callers may wait. */
  #isFirst = true;
  readonly #waiters = new Set<() => void>();
  #spreadMs = DELAY_MS.spread;
  /** When the client was last seen to hold a lease. */
  #leaseSeenMs = -Infinity;

  constructor(pool: ServerPool, loop: EventLoop, owner: SpareOwner) {
    this.#pool = pool;
    this.#loop = loop;
    this.#owner = owner;
  }

  /** Call this after each update of the pool, and thus at each heartbeat. */
  check(): void {
    const loop = this.#loop;
    if (this.#needsSpare) this.#leaseSeenMs = loop.elapsedMs();
    this.#pool.keepsSpare = loop.elapsedMs() < this.#leaseSeenMs + LINGER_MS;
    if (!this.#pool.keepsSpare) this.#isFirst = true;
    else if (this.#pool.spare !== undefined) this.#endFirstAttempt();
    if (!this.#pool.lacksSpare) this.#spreadMs = DELAY_MS.spread;
    if (this.#stage !== 'idle' || !this.#shouldDial) return;
    this.#stage = 'waiting';
    const delayMs = this.#isFirst ? 0 : DELAY_MS.min + (loop.random() % this.#spreadMs);
    this.#timer = loop.after(delayMs, () => {
      const queue = getOrAdd(QUEUES, loop, () => new HandshakeQueue(loop));
      this.#leaveQueue = queue.add(
        () => this.#dialNext(this.#owner.candidates()),
        () => this.#endFirstAttempt(),
      );
    });
  }

  /** Whether the client could have a spare, and its first attempt has not ended yet. */
  get isFirstAttemptDue(): boolean {
    return this.#isFirst && this.#pool.canAddSpare;
  }

  /** Requires `isFirstAttemptDue`. Calls `done` after that attempt, or at the timeout. */
  prepare(timeoutMs: number, done: () => void): void {
    const finish = (): void => {
      this.#loop.cancel(timer);
      if (this.#waiters.delete(finish)) done();
    };
    const timer = this.#loop.after(timeoutMs, finish);
    this.#waiters.add(finish);
    this.check();
  }

  close(): void {
    this.#stage = 'closed';
    this.#endFirstAttempt();
    this.#loop.cancel(this.#timer);
    this.#leaveQueue();
    this.#handshake?.close();
  }

  #endFirstAttempt(): void {
    this.#isFirst = false;
    for (const finish of this.#waiters) finish();
  }

  get #needsSpare(): boolean {
    return this.#waiters.size > 0 || this.#owner.holdsLease();
  }

  get #shouldDial(): boolean {
    return this.#pool.lacksSpare && this.#needsSpare;
  }

  #dialNext(untried: readonly Place[]): void {
    this.#handshake = undefined;
    if (this.#stage === 'closed') return;
    const [place, ...rest] = untried.filter((it) => !this.#pool.has(placeText(it)));
    if (place === undefined || !this.#shouldDial) {
      if (this.#shouldDial) this.#spreadMs = Math.min(DELAY_MS.max, 2 * this.#spreadMs);
      this.#stage = 'idle';
      this.#leaveQueue();
      return;
    }
    this.#stage = 'dialling';
    try {
      this.#handshake = this.#owner.dial(place, () => this.#dialNext(rest));
    } catch {
      // The client still has its server. A reconnection reports such an error.
      this.#dialNext(rest);
    }
  }
}
