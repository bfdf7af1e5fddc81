/**
 * A lock of the store. Whoever has it has a token that grows with every acquisition, and has it
 * until a time that the log decides: a resource that refuses smaller tokens than it has seen is
 * safe from a holder that was late and does not know it.
 */

import { randomUUID } from 'node:crypto';
import {
  decodeAcquired,
  decodeHolder,
  decodeWasHeld,
  encodeAcquire,
  encodeHolder,
  encodeRelease,
  encodeRenew,
  type Holder,
} from '../../actors/kv/commands.js';
import { ConclaveError } from '../errors.js';
import { refuseMisspelt } from '../misspelt.js';
import { type Asker, TIMEOUT_MS_MAX } from '../rsm/asker.js';
import { clearTimeout, performance, setTimeout } from '../timers.js';
import { ttlMicrosOf } from './arguments.js';
import { LateTries } from './late-tries.js';

export interface AcquireOptions {
  /** It ends by itself after that, unless it is renewed; default 10 000. */
  readonly ttlMs?: number;
  /** Rejects with `TIMEOUT` when it is not free, or nobody answers, for so long; default: waits. */
  readonly timeoutMs?: number;
  /** Rejects with `INTERRUPTED` when it is aborted. */
  readonly signal?: AbortSignal;
  /** What others are told of the holder; default: a name drawn for this lock. */
  readonly owner?: string;
}

/** A lock that is held, as far as its holder knows. */
export interface HeldLock {
  /** Larger than that of every holder before: the fencing token. */
  readonly token: number;
  /** By the holder's own clock (`performance.now()`); by the log's time it is a little later. */
  readonly untilMs: number;
  /** Has it for so long from now on. False: it has been lost. */
  renew(ttlMs?: number): Promise<boolean>;
  /** False: it had been lost. */
  release(): Promise<boolean>;
}

const TTL_MS = 10_000;
const RETRY_MS_MIN = 5;
const RETRY_MS_MAX = 100;
/** However little time is left, the store has so long to answer. */
const ANSWER_MS_MIN = 1_000;

export class Lock {
  readonly name: string;
  readonly #client: Asker;
  readonly #owner = randomUUID();
  readonly #timeoutMs: number | undefined;

  /** `timeoutMs` is for all that does not wait for the lock. */
  constructor(name: string, client: Asker, timeoutMs?: number) {
    this.#timeoutMs = timeoutMs;
    this.name = name;
    this.#client = client;
  }

  /** Waits until it is free, and takes it. */
  async acquire(options: AcquireOptions = {}): Promise<HeldLock> {
    const { timeoutMs = Number.POSITIVE_INFINITY, signal } = options;
    const end = performance.now() + timeoutMs;
    for (let retryMs = RETRY_MS_MIN; ; retryMs = Math.min(2 * retryMs, RETRY_MS_MAX)) {
      const held = await this.#try(options, Math.max(ANSWER_MS_MIN, end - performance.now()));
      if (held !== undefined) return held;
      const leftMs = end - performance.now();
      if (leftMs <= 0) {
        throw new ConclaveError('TIMEOUT', `'${this.name}' was not free within ${timeoutMs} ms`);
      }
      await pause(Math.min(retryMs, leftMs), signal);
    }
  }

  /** Takes it if it is free. */
  tryAcquire(options: AcquireOptions = {}): Promise<HeldLock | undefined> {
    const own = options.timeoutMs;
    return this.#try(options, own === undefined ? this.#timeoutMs : Math.max(ANSWER_MS_MIN, own));
  }

  /** Who has it now; null when nobody has. */
  async holder(): Promise<Holder | null> {
    const query = encodeHolder(this.name);
    return await this.#client.result('read', query, decodeHolder, this.#timeoutMs);
  }

  /** So long a renewal waits for its answer; undefined: for as long as it takes. */
  protected renewalMs(): number | undefined {
    return this.#timeoutMs;
  }

  /** What a try gives when the store has granted the lock; undefined: it is lost again. */
  protected granted(held: HeldLock, _ttlMs: number): Promise<HeldLock | undefined> | HeldLock {
    return held;
  }

  /** Who has been told of a time-out or an abort does not hold the lock: a late one goes back. */
  #try(options: AcquireOptions, timeoutMs = Number.POSITIVE_INFINITY) {
    return new Promise<HeldLock | undefined>((resolve, reject) => {
      const { ttlMs = TTL_MS, owner = this.#owner, signal } = options;
      refuseMisspelt('a lock', options, {
        ttlMs: true,
        timeoutMs: true,
        signal: true,
        owner: true,
      });
      if (signal?.aborted) throw interrupted(this.name);
      const command = encodeAcquire(this.name, owner, ttlMicrosOf(ttlMs));
      const late = LateTries.of(this.#client);
      let tried: Promise<HeldLock | undefined> | undefined;
      const end = (): void => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', abort);
        forget();
      };
      const stop = (error: ConclaveError): void => {
        end();
        reject(error);
        if (tried !== undefined) late.add(this.name, this.#giveBack(tried));
      };
      const abort = (): void => stop(interrupted(this.name));
      const timeOut = (): void => stop(unanswered(this.name));
      signal?.addEventListener('abort', abort);
      const timer = timeoutMs > TIMEOUT_MS_MAX ? undefined : setTimeout(timeOut, timeoutMs);
      const forget = late.whenNone(this.name, () => {
        tried = this.#ask(command, ttlMs);
        tried.finally(end).then(resolve, reject);
      });
    });
  }

  async #ask(command: Uint8Array, ttlMs: number): Promise<HeldLock | undefined> {
    const askedMs = performance.now();
    const { isHeld, holder } = await this.#client.result('once', command, decodeAcquired);
    return isHeld
      ? this.granted(this.#held(holder.token, askedMs + ttlMs, ttlMs), ttlMs)
      : undefined;
  }

  async #giveBack(tried: Promise<HeldLock | undefined>): Promise<void> {
    const held = await tried;
    if (held !== undefined) await this.#client.ask('once', encodeRelease(this.name, held.token));
  }

  #held(token: number, untilMs: number, ttlMs: number): HeldLock {
    const held = {
      token,
      untilMs,
      renew: async (nextMs = ttlMs): Promise<boolean> => {
        const askedMs = performance.now();
        const command = encodeRenew(this.name, token, ttlMicrosOf(nextMs));
        const isHeld = await this.#client.result('once', command, decodeWasHeld, this.renewalMs());
        if (isHeld) held.untilMs = Math.max(held.untilMs, askedMs + nextMs);
        return isHeld;
      },
      release: async (): Promise<boolean> => {
        const command = encodeRelease(this.name, token);
        return await this.#client.result('once', command, decodeWasHeld, this.#timeoutMs);
      },
    };
    return held;
  }
}

function interrupted(name: string): ConclaveError {
  return new ConclaveError('INTERRUPTED', `waiting for '${name}' was aborted`);
}

function unanswered(name: string): ConclaveError {
  return new ConclaveError('TIMEOUT', `no answer came in time; '${name}' is not held`);
}

export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', done);
      resolve();
    };
    const timer = setTimeout(done, ms);
    signal?.addEventListener('abort', done);
  });
}
