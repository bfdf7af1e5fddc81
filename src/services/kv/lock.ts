/**
 * A lock of the store. Each grant has a larger fencing token than the one before, and expires by
 * log time unless it is renewed. A lock without `ttlMs` renews itself in the background. Callers of
 * `acquire` get the lock in the order in which their requests reach the store.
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
import {
  BOOLEAN,
  checkCallOptions,
  checkOptions,
  NUMBER,
  STRING,
} from '../../runtime/support/misspelt.js';
import { tryAsync } from '../../runtime/support/promises.js';
import {
  type BaseClient,
  limitsOf,
  REQUEST_OPTIONS,
  type RequestOptions,
} from '../../store/clients/base-client.js';
import { ttlMicrosOf } from './arguments.js';
import type { ClerkRuntime } from './clerk-runtime.js';
import { GUARANTEED_SHARE, msToRenewal, Renewer } from './entries/renewer.js';
import type { OpenWatch } from './entries/watcher.js';
import { leaseSignal } from './lease-signal.js';
import { ANSWER_MS_MIN, LockAttempt } from './lock-attempt.js';
import type { LockClaim, LockSession } from './lock-session.js';

/** The options of `Lock.acquire` and `Lock.tryAcquire`. */
export interface AcquireOptions {
  /**
   * The lock expires after this many milliseconds unless the holder renews it; default: the lock
   * renews itself, and expires 10 s after its holder has stopped.
   */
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

/** A lock that was acquired without `ttlMs`. The clerk renews it until it is released or lost. */
export interface RenewingLock extends HeldLock {
  /**
   * Aborted when the renewals end: on release, on close, or before the lock can expire because the
   * store has not confirmed a renewal. The signal checks the clock whenever its state is read.
   */
  readonly signal: AbortSignal;
}

/** The options of a lock that renews itself. */
type RenewingOptions = Omit<AcquireOptions, 'ttlMs'> & { readonly ttlMs?: undefined };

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

interface GrantTerms {
  readonly ttlMs: number;
  readonly releaseOnClose: boolean;
  /** The default timeout of a renewal, or undefined for none. */
  readonly renewalMs: number | undefined;
}

/** The TTL of a lock that renews itself. */
const TTL_MS = 10_000;
const OPTIONS = { ttlMs: 0, timeoutMs: NUMBER, signal: 0, owner: STRING, releaseOnClose: BOOLEAN };

/**
 * A named lock with a TTL, fencing tokens and a first-come, first-served queue.
 *
 * @example
 * const held = await clerk.lock('job').acquire();
 * held.signal.addEventListener('abort', () => console.log('no longer held'));
 * console.log(held.token); // pass it to the resource that the lock protects
 * await held.release();
 */
export class Lock {
  readonly name: string;
  readonly #context: LockContext;
  readonly #owner: string;
  /** An election renews each grant of its lock in the background, whatever the TTL is. */
  readonly #isElection: boolean;

  constructor(name: string, context: LockContext, { isElection = false } = {}) {
    this.#isElection = isElection;
    this.name = name;
    this.#context = context;
    this.#owner = context.runtime.randomUUID();
  }

  /** Waits in the lock's queue, and takes the lock when it is the caller's turn. */
  acquire(options?: RenewingOptions): Promise<RenewingLock>;
  acquire(options: AcquireOptions): Promise<HeldLock>;
  acquire(options: AcquireOptions | RenewingOptions = {}): Promise<HeldLock> {
    return this.#try(() => this.#attempt(options, true, options.timeoutMs) as Promise<HeldLock>);
  }

  /** Takes the lock if it has no holder and no waiter. */
  tryAcquire(options?: RenewingOptions): Promise<RenewingLock | undefined>;
  tryAcquire(options: AcquireOptions): Promise<HeldLock | undefined>;
  tryAcquire(options: AcquireOptions | RenewingOptions = {}): Promise<HeldLock | undefined> {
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

  #try<T>(start: () => Promise<T>): Promise<T> {
    return tryAsync(this.#context.runtime.Promise, start);
  }

  #attempt(
    options: AcquireOptions | RenewingOptions,
    isWaiting: boolean,
    timeoutMs = Number.POSITIVE_INFINITY,
  ) {
    checkOptions('a lock', options, OPTIONS);
    const { ttlMs = TTL_MS, owner = this.#owner, releaseOnClose = true } = options;
    const { storeClient: client, session, runtime } = this.#context;
    const renewsItself = options.ttlMs === undefined;
    const isRenewed = renewsItself || this.#isElection;
    // Renewals in the background ignore the clerk's timeout, because the TTL already limits them.
    const renewalMs = isRenewed ? undefined : this.#context.timeoutMs;
    const { result } = new LockAttempt({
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
        const held = this.#held(token, endMs, { ttlMs, releaseOnClose, renewalMs });
        // The TTL counts from the request, so a grant that arrives late is renewed before its use.
        if (!isRenewed || msToRenewal(held.untilMs - runtime.loop.elapsedMs(), ttlMs) > 0)
          return held;
        return held.renew().then((isHeld) => (isHeld ? held : undefined));
      },
    });
    return renewsItself ? result.then((held) => held && renewing(held, this.#context)) : result;
  }

  /** `endMs` is a value of `ClerkRuntime.elapsedMs`. */
  #held(token: number, endMs: number, { ttlMs, releaseOnClose, renewalMs }: GrantTerms): HeldLock {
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
          const limits = limitsOf('renew', options, renewalMs);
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

/**
 * Starts renewing a grant. If the renewals end early, the lock is left to expire. A release would
 * let the next holder in while this one may still rely on `untilMs`.
 */
function renewing(held: HeldLock, { runtime, client, timeoutMs }: LockContext): RenewingLock {
  const { loop } = runtime;
  const remainingMs = (): number => held.untilMs - loop.elapsedMs();
  const renew = (done: (isHeld: boolean) => void): void => {
    void held.renew().then(done, () => done(false));
  };
  const renewer = new Renewer({ subject: 'it', ttlMs: TTL_MS, remainingMs, renew }, loop);
  const signal = leaseSignal(renewer, `the lock '${held.lock}' is no longer held`, runtime, client);
  return {
    lock: held.lock,
    token: held.token,
    signal,
    get untilMs() {
      return held.untilMs;
    },
    renew: (ttlMs, options) =>
      tryAsync(runtime.Promise, () => {
        const [limitMs, abort] = limitsOf('renew', options, timeoutMs);
        const limits = { signal: abort, ...(limitMs !== undefined && { timeoutMs: limitMs }) };
        return held.renew(ttlMs, limits).then((isHeld) => {
          if (!isHeld) renewer.end('it was lost');
          return isHeld;
        });
      }),
    release: (options) =>
      tryAsync(runtime.Promise, () => {
        checkCallOptions('release', options, REQUEST_OPTIONS);
        renewer.end('it was released');
        // The end of the renewals aborts `signal`, which must not abort the release too.
        return held.release(
          options?.signal === signal ? { ...options, signal: undefined } : options,
        );
      }),
    [Symbol.asyncDispose]: () => {
      renewer.end('it was released');
      return held[Symbol.asyncDispose]();
    },
  };
}
