/**
 * The locks that clerks hold or wait for. When a clerk or its store closes, the held locks are
 * released and the waiters leave their queues, so that other clients need not wait for an expiry.
 */
import type { Timer } from '../../runtime/support/event-loop.js';
import { type AsyncBody, awaited, runAsync } from '../../runtime/support/promises.js';
import type { Notifications, StoreAccess } from '../../store/store-access.js';
import type { ClerkRuntime } from './clerk-runtime.js';

/** `close()` waits this long for the store to confirm. After that, locks expire by their TTL. */
export const RELEASE_MS_MAX = 2_000;
/** A set of claims or sessions is not pruned of expired locks while it is smaller than this. */
const PRUNE_SIZE_MIN = 64;
const ENDPOINT = 'lock-waiters';

/** A held lock, or a pending attempt to get one. */
export interface LockClaim {
  /** When the claim expires, by `performance.now()`. After that it needs no release. */
  readonly untilMs: number;
  /** Releases the claim. Resolves when the store has confirmed that, or the request has failed. */
  abandon(): Promise<unknown>;
}

/**
 * The lock state that all clerks of one store share.
 *
 * @internal
 */
export class LockHub {
  readonly runtime: ClerkRuntime;
  readonly prepareSpare: StoreAccess['prepareSpare'];
  /** The sessions that have claims. */
  readonly sessions = new Set<LockSession>();
  readonly #waiters = new Map<string, () => void>();
  readonly #notifications: Notifications | undefined;
  #address: string | undefined;
  #pruneSize = PRUNE_SIZE_MIN;
  #isClosed = false;

  /** Without notifications, waiters rely on their heartbeats. */
  constructor(
    runtime: ClerkRuntime,
    notifications?: Notifications,
    prepareSpare?: StoreAccess['prepareSpare'],
  ) {
    this.prepareSpare = prepareSpare;
    this.runtime = runtime;
    this.#notifications = notifications;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Whether any clerk keeps a key alive, or holds or awaits a lock. */
  get hasLiveClaim(): boolean {
    for (const session of this.sessions) if (session.hasLiveClaim) return true;
    return false;
  }

  /** Where the leader sends notifications. The endpoint is opened for the first waiter. */
  get address(): string {
    this.#address ??= this.#notifications?.listen(ENDPOINT, (ticket) => this.wake(ticket));
    return this.#address ?? '';
  }

  /** Calls `wake` with each notification for the ticket. Returns a function that unsubscribes. */
  subscribe(ticket: string, wake: () => void): () => void {
    this.#waiters.set(ticket, wake);
    return () => this.#waiters.delete(ticket);
  }

  wake(ticket: string): void {
    this.#waiters.get(ticket)?.();
  }

  /** Registers a session. Whenever their number has doubled, drops those without live claims. */
  add(session: LockSession): void {
    if (this.sessions.size >= this.#pruneSize) {
      for (const other of this.sessions) if (!other.prune()) this.sessions.delete(other);
      this.#pruneSize = Math.max(PRUNE_SIZE_MIN, 2 * this.sessions.size);
    }
    this.sessions.add(session);
  }

  /** Closes the clerks that have claims. Never rejects. */
  close(): Promise<void> {
    this.#isClosed = true;
    const closed = [...this.sessions].map((session) => session.close());
    return this.runtime.Promise.all(closed).then(() => {});
  }
}

/**
 * The claims of one clerk.
 *
 * @internal
 */
export class LockSession {
  readonly hub: LockHub;
  readonly #claims = new Set<LockClaim>();
  readonly #onClose: () => void;
  #pruneSize = PRUNE_SIZE_MIN;
  #isClosed = false;
  #closing: Promise<void> | undefined;

  /** `onClose` is called before anything is released, so that leaders step down first. */
  constructor(hub: LockHub, onClose: () => void = () => {}) {
    this.hub = hub;
    this.#onClose = onClose;
  }

  get isClosed(): boolean {
    return this.#isClosed || this.hub.isClosed;
  }

  get hasLiveClaim(): boolean {
    const nowMs = this.hub.runtime.loop.elapsedMs();
    for (const claim of this.#claims) if (claim.untilMs >= nowMs) return true;
    return false;
  }

  add(claim: LockClaim): void {
    if (this.#claims.size >= this.#pruneSize) this.prune();
    this.#claims.add(claim);
    this.hub.add(this);
  }

  delete(claim: LockClaim): void {
    this.#claims.delete(claim);
    if (this.#claims.size === 0 && !this.#isClosed) this.hub.sessions.delete(this);
  }

  /** Gives up all claims. Never rejects. */
  close(): Promise<void> {
    this.#closing ??= runAsync(this.hub.runtime.Promise, this.#close());
    return this.#closing;
  }

  *#close(): AsyncBody<void> {
    this.#isClosed = true;
    this.#onClose();
    this.prune();
    if (this.#claims.size > 0) {
      const { runtime } = this.hub;
      const abandoned = runtime.Promise.allSettled([...this.#claims].map((it) => it.abandon()));
      let timer: Timer | undefined;
      const timeout = new runtime.Promise<void>((resolve) => {
        timer = runtime.loop.after(RELEASE_MS_MAX, resolve);
      });
      yield* awaited(runtime.Promise.race([abandoned, timeout]));
      runtime.loop.cancel(timer);
    }
    this.hub.sessions.delete(this);
  }

  /** Forgets the locks that their holders have left to expire. Returns true if claims remain. */
  prune(): boolean {
    const nowMs = this.hub.runtime.loop.elapsedMs();
    for (const claim of this.#claims) if (claim.untilMs < nowMs) this.#claims.delete(claim);
    this.#pruneSize = Math.max(PRUNE_SIZE_MIN, 2 * this.#claims.size);
    return this.#claims.size > 0;
  }
}
