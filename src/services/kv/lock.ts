/**
 * A lock of the store. Each grant has a larger fencing token than the one before, and expires by
 * log time unless it is renewed. Callers of `acquire` get the lock in the order in which their
 * requests reach the store.
 */
import {
  decodeHolder,
  decodeWasHeld,
  encodeHolder,
  encodeRelease,
  encodeRenew,
  type Holder,
} from '../../../actors/kv/commands.js';
import { signalOf } from '../../runtime/support/aborted.js';
import { hasCode } from '../../runtime/support/errors.js';
import { BOOLEAN, checkOptions, NUMBER, STRING } from '../../runtime/support/misspelt.js';
import { tryAsync } from '../../runtime/support/promises.js';
import { type BaseClient, limitsOf, type RequestOptions } from '../../store/clients/base-client.js';
import { ttlMicrosOf } from './arguments.js';
import type { ClerkRuntime } from './clerk-runtime.js';
import { GUARANTEED_SHARE } from './entries/renewer.js';
import type { OpenWatch } from './entries/watcher.js';
import { ANSWER_MS_MIN, LockAttempt } from './lock-attempt.js';
import type { LockClaim, LockSession } from './lock-session.js';

/** The options of `Lock.acquire` and `Lock.tryAcquire`. */
export interface AcquireOptions {
  /** The lock expires after this many milliseconds unless it is renewed; default 10,000. */
  readonly ttlMs?: number;
  /** Rejects with `TIMEOUT` if the lock is not granted in time; by default `acquire` waits. */
  readonly timeoutMs?: number;
  /** Aborts the attempt, which then rejects with `INTERRUPTED`. */
  readonly signal?: AbortSignal | undefined;
  /** The name that other clients see as the holder; default: a random UUID for each `Lock`. */
  readonly owner?: string;
  /**
   * If false, the lock stays held after its clerk or store closes, until its TTL ends; default
   * true.
   */
  readonly releaseOnClose?: boolean;
}

/** A granted lock. It can expire without notice, so check `untilMs` or use the fencing token. */
export interface HeldLock {
  /** The lock's name. With it, this object is a valid check of `Clerk.atomic`. */
  readonly lock: string;
  /** The fencing token, which is larger than that of every earlier holder. */
  readonly token: number;
  /**
   * The lock is held at least until this time, by the holder's `performance.now()`. That clock
   * stops while the machine is suspended, so a suspension lowers this value: read it each time.
   */
  readonly untilMs: number;
  /** Extends the lock to at least `ttlMs` from now. Resolves with false if it has been lost. */
  renew(ttlMs?: number, options?: RequestOptions): Promise<boolean>;
  /** Releases the lock. Resolves with false if it had already been lost. */
  release(options?: RequestOptions): Promise<boolean>;
  /** Releases the lock, unless it was released already or its clerk has closed. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** The services that a clerk provides to its locks. */
export interface LockContext {
  /** The clerk's client for this lock. Its requests reject once the clerk closes. */
  readonly client: BaseClient;
  /** The store's client, which stays open to release locks while the clerk closes. */
  readonly storeClient: BaseClient;
  readonly session: LockSession;
  readonly runtime: ClerkRuntime;
  readonly watch: OpenWatch;
  /**
   * Throws while the lock's shard refuses writes that add data.
   * @internal
   */
  readonly assertCapacity?: () => void;
  /** The clerk's timeout. It applies to calls that do not wait in the lock's queue. */
  readonly timeoutMs?: number | undefined;
}

const TTL_MS = 10_000;
const OPTIONS = { ttlMs: 0, timeoutMs: NUMBER, signal: 0, owner: STRING, releaseOnClose: BOOLEAN };

/**
 * A named lock with a TTL, fencing tokens and a first-come, first-served queue.
 *
 * @example
 * const held = await clerk.lock('job').acquire({ ttlMs: 5000 });
 * console.log(held.token); // pass it to the resource that the lock protects
 * await held.release();
 */
export class Lock {
  readonly name: string;
  readonly #context: LockContext;
  readonly #owner: string;

  constructor(name: string, context: LockContext) {
    this.name = name;
    this.#context = context;
    this.#owner = context.runtime.randomUUID();
  }

  /** Waits in the lock's queue, and takes the lock when it is the caller's turn. */
  acquire(options: AcquireOptions = {}): Promise<HeldLock> {
    return this.#try(() => this.#attempt(options, true, options.timeoutMs) as Promise<HeldLock>);
  }

  /** Takes the lock if it has no holder and no waiter. */
  tryAcquire(options: AcquireOptions = {}): Promise<HeldLock | undefined> {
    return this.#try(() => {
      const own = options.timeoutMs;
      const timeoutMs = own === undefined ? this.#context.timeoutMs : Math.max(ANSWER_MS_MIN, own);
      return this.#attempt(options, false, timeoutMs);
    });
  }

  /** The current holder, or null. */
  holder(options?: RequestOptions): Promise<Holder | null> {
    const { client, timeoutMs } = this.#context;
    return this.#try(() => {
      const limits = limitsOf('holder', options, timeoutMs);
      return client.result('read', encodeHolder(this.name), decodeHolder, ...limits);
    });
  }

  /** The timeout of a renewal, or undefined for none. */
  protected renewalMs(): number | undefined {
    return this.#context.timeoutMs;
  }

  /** Called with each grant. Returns the caller's result, or undefined if the lock is lost. */
  protected granted(held: HeldLock, _ttlMs: number): Promise<HeldLock | undefined> | HeldLock {
    return held;
  }

  #try<T>(start: () => Promise<T>): Promise<T> {
    return tryAsync(this.#context.runtime.Promise, start);
  }

  #attempt(options: AcquireOptions, isWaiting: boolean, timeoutMs = Number.POSITIVE_INFINITY) {
    checkOptions('a lock', options, OPTIONS);
    const { ttlMs = TTL_MS, owner = this.#owner, releaseOnClose = true } = options;
    const { storeClient: client, session, runtime } = this.#context;
    return new LockAttempt({
      name: this.name,
      owner,
      ttlMicros: ttlMicrosOf(ttlMs),
      isWaiting,
      timeoutMs,
      signal: signalOf(options),
      client,
      session,
      runtime,
      assertCapacity: this.#context.assertCapacity,
      hold: (token, askedMs) => {
        const endMs = askedMs + GUARANTEED_SHARE * ttlMs;
        return this.granted(this.#held(token, endMs, ttlMs, releaseOnClose), ttlMs);
      },
    }).result;
  }

  /** `endMs` is a value of `ClerkRuntime.elapsedMs`. */
  #held(token: number, endMs: number, ttlMs: number, releaseOnClose: boolean): HeldLock {
    const { client, storeClient, session, runtime, timeoutMs } = this.#context;
    const release = encodeRelease(this.name, token);
    let isReleased = false;
    const held = {
      lock: this.name,
      token,
      get untilMs() {
        return endMs - runtime.suspendedMs();
      },
      renew: (nextMs = ttlMs, options?: RequestOptions): Promise<boolean> =>
        this.#try(() => {
          const askedMs = runtime.elapsedMs();
          const command = encodeRenew(this.name, token, ttlMicrosOf(nextMs));
          const limits = limitsOf('renew', options, this.renewalMs());
          // A duplicate only extends the lock, and a `plain` command overtakes queued writes.
          return client.result('plain', command, decodeWasHeld, ...limits).then((isHeld) => {
            const renewedMs = askedMs + GUARANTEED_SHARE * nextMs;
            if (isHeld && !session.isClosed) endMs = Math.max(endMs, renewedMs);
            return isHeld;
          });
        }),
      release: (options?: RequestOptions): Promise<boolean> =>
        this.#try(() => {
          const limits = limitsOf('release', options, timeoutMs);
          return client.result('once', release, decodeWasHeld, ...limits).then((wasHeld) => {
            session.delete(claim);
            isReleased = true;
            return wasHeld;
          });
        }),
      [Symbol.asyncDispose]: (): Promise<void> => {
        if (isReleased) return runtime.Promise.resolve();
        return held.release().then(
          () => {},
          (error: unknown) => {
            if (!hasCode(error, 'CLOSED')) throw error;
          },
        );
      },
    };
    const claim: LockClaim = {
      get untilMs() {
        return held.untilMs;
      },
      abandon: () => {
        if (!releaseOnClose) return runtime.Promise.resolve();
        endMs = Math.min(endMs, runtime.elapsedMs());
        return storeClient.ask('once', release);
      },
    };
    session.add(claim);
    return held;
  }
}
