/**
 * One call of `acquire` or `tryAcquire`. A waiting attempt takes a place in the lock's queue,
 * renews it with heartbeats, and claims the lock when the leader notifies it.
 *
 * A timeout, an abort or `close()` rejects the caller at once. The attempt then continues in the
 * background until it has left the queue, or has released a lock that was granted too late.
 */

import {
  decodeAcquired,
  decodeShortageResult,
  decodeWaited,
  encodeAcquire,
  encodeLeave,
  encodeRelease,
  encodeWait,
  type WaitOutcome,
} from '../../../actors/kv/commands.js';
import { interrupted, onAbort } from '../../runtime/support/aborted.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import type { Timer } from '../../runtime/support/event-loop.js';
import { type AsyncBody, awaited, runAsync } from '../../runtime/support/promises.js';
import {
  type BaseClient,
  TIMEOUT_MS_MAX,
  withCloseReason,
} from '../../store/clients/base-client.js';
import { shortageError } from '../../store/replicas/shortage.js';
import type { ClerkRuntime } from './clerk-runtime.js';
import type { LockClaim, LockSession } from './lock-session.js';

/** A waiter's queue entry expires after the lock's TTL, clamped to these bounds. */
const PLACE_MS_MIN = 1_500;
const PLACE_MS_MAX = 6_000;
const HEARTBEATS_PER_PLACE = 3;
/** An attempt waits at least this long for each reply, even if the caller's timeout is shorter. */
export const ANSWER_MS_MIN = 1_000;

export interface AttemptOptions<Held> {
  readonly name: string;
  readonly owner: string;
  readonly ttlMicros: number;
  /** False: the attempt ends after the first answer, and takes no place in the queue. */
  readonly isWaiting: boolean;
  /**
   * The timeout of the whole attempt. If `isWaiting` is false, it is the timeout of the single
   * request, and `ANSWER_MS_MIN` does not apply.
   */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  /** The store's client, which stays open while the clerk closes. */
  readonly client: BaseClient;
  readonly session: LockSession;
  readonly runtime: ClerkRuntime;
  /** Throws while the lock's shard refuses writes that add data. */
  readonly assertCapacity?: (() => void) | undefined;
  /**
   * Creates the caller's handle for a granted lock. Returns undefined if the lock is already lost.
   */
  readonly hold: (token: number, askedMs: number) => Promise<Held | undefined> | Held;
}

export class LockAttempt<Held> implements LockClaim {
  readonly untilMs = Number.POSITIVE_INFINITY;
  /** Resolves with undefined only if the attempt does not wait. */
  readonly result: Promise<Held | undefined>;
  readonly #options: AttemptOptions<Held>;
  readonly #runtime: ClerkRuntime;
  readonly #ticket: string;
  readonly #endMs: number;
  readonly #placeMs: number;
  /** Settles when the attempt has no more requests in flight. Undefined until it has sent one. */
  #running: Promise<unknown> | undefined;
  #resolve: (held: Held | undefined) => void = () => {};
  #reject: (error: unknown) => void = () => {};
  #isSettled = false;
  readonly #unsubscribes: (() => void)[] = [];
  /** The timeout of the request in flight, or the pause before the next request. */
  #timer: Timer | undefined;
  #endPause: (() => void) | undefined;
  /** A notification has arrived since the last request was sent. */
  #isNotified = false;
  #hasQueued = false;

  constructor(options: AttemptOptions<Held>) {
    const { name, signal, session, client, timeoutMs, ttlMicros, runtime } = options;
    this.#options = options;
    this.#runtime = runtime;
    this.#ticket = runtime.randomUUID();
    this.#endMs = this.#runtime.elapsedMs() + timeoutMs;
    this.#placeMs = Math.min(Math.max(Math.ceil(ttlMicros / 1000), PLACE_MS_MIN), PLACE_MS_MAX);
    this.result = new runtime.Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    const abort = (): void =>
      this.#cancel(interrupted(`waiting for '${name}' was aborted`, signal));
    if (signal?.aborted) abort();
    else if (session.isClosed) void this.abandon();
    if (this.#isSettled) return;
    session.add(this);
    this.#armTimeout();
    this.#unsubscribes.push(
      onAbort(signal, abort),
      session.hub.subscribe(this.#ticket, () => this.#notified()),
      afterAbandoned(client, name, () => this.#start()),
    );
  }

  abandon(): Promise<unknown> {
    const { name, client } = this.#options;
    const error = new ConclaveError('CLOSED', `the clerk was closed; '${name}' is not held`);
    this.#cancel(withCloseReason(error, client.closeReason));
    return this.#running ?? this.#runtime.Promise.resolve();
  }

  #start(): void {
    this.#running = runAsync(this.#runtime.Promise, this.#run())
      .catch((error: unknown) => this.#settle(() => this.#reject(error)))
      .finally(() => this.#options.session.delete(this));
  }

  *#run(): AsyncBody<void> {
    const { name, isWaiting, timeoutMs, hold } = this.#options;
    for (;;) {
      const askedMs = this.#runtime.elapsedMs();
      this.#isNotified = false;
      const outcome = yield* this.#ask();
      if (outcome.isHeld) {
        const { token } = outcome.holder;
        const held = this.#isSettled ? undefined : yield* awaited(hold(token, askedMs));
        if (this.#isSettled) return yield* this.#cleanUp(encodeRelease(name, token));
        if (held !== undefined) return this.#settle(() => this.#resolve(held));
      } else if (isWaiting) yield* this.#pause(outcome.expiresInMicros);
      if (!isWaiting) return this.#settle(() => this.#resolve(undefined));
      if (this.#runtime.elapsedMs() >= this.#endMs) {
        this.#cancel(new ConclaveError('TIMEOUT', `'${name}' was not free within ${timeoutMs} ms`));
      }
      if (this.#isSettled && !this.#hasQueued) return;
      if (this.#isSettled) return yield* this.#cleanUp(encodeLeave(name, this.#ticket));
      this.#armTimeout();
    }
  }

  *#cleanUp(command: Uint8Array): AsyncBody<void> {
    yield* awaited(this.#options.client.ask('once', command));
  }

  *#ask(): AsyncBody<WaitOutcome> {
    const { name, owner, ttlMicros, client, session, isWaiting } = this.#options;
    if (!isWaiting) {
      const command = encodeAcquire(name, owner, ttlMicros);
      const acquired = client.result('once', command, this.#unlessRefused(decodeAcquired));
      const { isHeld, holder } = yield* awaited(acquired);
      return isHeld ? { isHeld, holder } : { isHeld, expiresInMicros: 0 };
    }
    this.#hasQueued = true;
    const place = { ticket: this.#ticket, address: session.hub.address };
    const placeMicros = 1000 * this.#placeMs;
    const command = encodeWait(name, { ...place, placeMicros, owner, ttlMicros });
    return yield* awaited(client.result('once', command, this.#unlessRefused(decodeWaited)));
  }

  /** Wraps a decoder so that it throws `MEMORY_FULL` or `DISK_FULL` for a refused command. */
  #unlessRefused<T>(decode: (result: Uint8Array) => T): (result: Uint8Array) => T {
    return (result) => {
      const resource = decodeShortageResult(result);
      // The capacity check knows which server's disk is full, so its error is more useful.
      if (resource === 'disk') this.#options.assertCapacity?.();
      if (resource !== undefined) throw shortageError(resource, 'delete keys or release locks');
      return decode(result);
    };
  }

  /** Waits for a notification, the holder's expiry, the next heartbeat or the caller's timeout. */
  *#pause(expiresInMicros: number): AsyncBody<void> {
    this.#runtime.loop.cancel(this.#timer);
    if (this.#isSettled || this.#isNotified) return;
    const pauseMs = Math.min(
      this.#placeMs / HEARTBEATS_PER_PLACE,
      this.#endMs - this.#runtime.elapsedMs(),
      expiresInMicros > 0 ? expiresInMicros / 1000 : Number.POSITIVE_INFINITY,
    );
    const pause = new this.#runtime.Promise<void>((resolve) => {
      this.#endPause = resolve;
      // Node's timers may fire up to a millisecond early.
      this.#timer = this.#runtime.loop.after(Math.max(0, Math.ceil(pauseMs)) + 1, resolve);
    });
    yield* awaited(pause);
    this.#endPause = undefined;
    this.#runtime.loop.cancel(this.#timer);
  }

  #notified(): void {
    this.#isNotified = true;
    this.#endPause?.();
  }

  /** Limits the wait for the next answer. */
  #armTimeout(): void {
    const { name, isWaiting, timeoutMs } = this.#options;
    const leftMs = isWaiting
      ? Math.max(ANSWER_MS_MIN, this.#endMs - this.#runtime.elapsedMs())
      : timeoutMs;
    this.#runtime.loop.cancel(this.#timer);
    if (leftMs > TIMEOUT_MS_MAX) return;
    this.#timer = this.#runtime.loop.after(leftMs, () => {
      this.#cancel(new ConclaveError('TIMEOUT', `the request timed out; '${name}' is not held`));
    });
  }

  #cancel(error: ConclaveError): void {
    if (this.#isSettled) return;
    this.#settle(() => this.#reject(error));
    this.#endPause?.();
    const { name, client, session } = this.#options;
    if (this.#running === undefined) session.delete(this);
    else trackAbandoned(client, name, this.#running);
  }

  #settle(answerCaller: () => void): void {
    this.#isSettled = true;
    this.#runtime.loop.cancel(this.#timer);
    for (const unsubscribe of this.#unsubscribes.splice(0)) unsubscribe();
    answerCaller();
  }
}

/**
 * Tracks lock attempts whose callers have stopped waiting. Each abandoned attempt still has to
 * leave the queue or release a late grant. The client's next attempt for the same lock waits for
 * that cleanup. Otherwise the new attempt could find the lock held by the old one, and retries
 * would pile up requests while the store has no majority.
 */
const ABANDONED = new WeakMap<BaseClient, Map<string, AbandonedAttempts>>();

/** The abandoned attempts for one lock, and the new attempts that wait for them. */
interface AbandonedAttempts {
  count: number;
  readonly waiters: Set<() => void>;
}

/** Tracks an attempt until `cleanedUp` settles. If that fails, the lock expires by its TTL. */
function trackAbandoned(client: BaseClient, name: string, cleanedUp: Promise<unknown>): void {
  const byName = ABANDONED.get(client) ?? new Map<string, AbandonedAttempts>();
  const attempts = byName.get(name) ?? { count: 0, waiters: new Set() };
  ABANDONED.set(client, byName.set(name, attempts));
  attempts.count++;
  const onSettled = (): void => {
    if (--attempts.count > 0) return;
    byName.delete(name);
    for (const waiter of attempts.waiters) waiter();
  };
  cleanedUp.then(onSettled, onSettled);
}

/** Calls `then` once no attempt is pending, possibly at once. Returns a function that cancels. */
function afterAbandoned(client: BaseClient, name: string, then: () => void): () => void {
  const waiters = ABANDONED.get(client)?.get(name)?.waiters;
  if (waiters === undefined) then();
  else waiters.add(then);
  return () => waiters?.delete(then);
}
