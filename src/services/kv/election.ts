/**
 * Leader election for applications. The candidate that holds the lock is the leader, and renews the
 * lock in the background. A leader that cannot renew in time steps down by its own clock, before
 * another candidate can be elected.
 */

import { lockKey } from '../../../actors/kv/key-order.js';
import { type Abortable, signalOf } from '../../runtime/support/aborted.js';
import { usage } from '../../runtime/support/errors.js';
import { checkCallOptions, checkOptions } from '../../runtime/support/misspelt.js';
import { type AsyncBody, awaited, runAsync, tryAsync } from '../../runtime/support/promises.js';
import { REQUEST_OPTIONS, type RequestOptions } from '../../store/clients/base-client.js';
import type { ContactOptions } from './entries/contact-monitor.js';
import { byteStringOf } from './entries/keys.js';
import type { Source } from './entries/query.js';
import { Renewer } from './entries/renewer.js';
import type { Change } from './entries/watcher.js';
import { leaseSignal } from './lease-signal.js';
import { type HeldLock, Lock, type LockContext } from './lock.js';
import { SourceIterator } from './source-iterator.js';

/** The options of `Election.campaign`. */
export interface CampaignOptions {
  /** The value that other clients see for this leader, such as its address. */
  readonly value: string;
  /** A failed leader is replaced after about this many milliseconds; default 5,000. */
  readonly ttlMs?: number;
  /** Aborts the campaign, which then rejects with `INTERRUPTED`. */
  readonly signal?: AbortSignal;
}

/** The leader of an election. */
export interface Leader {
  /** The `value` that the leader passed to `campaign`. */
  readonly value: string;
  /** The fencing token, which is larger than that of every earlier leader. */
  readonly token: number;
}

const TTL_MS = 5_000;

/**
 * A named leader election. Candidates become leader in the order in which they campaign.
 *
 * @example
 * const election = clerk.election('scheduler');
 * const leadership = await election.campaign({ value: 'host-1' });
 * await election.leader(); // { value: 'host-1', token: leadership.token }
 */
export class Election {
  readonly #lock: Lock;
  readonly #context: LockContext;

  constructor(name: string, context: LockContext) {
    this.#lock = new Lock(name, context, { isElection: true });
    this.#context = context;
  }

  /** Waits until this candidate becomes the leader. */
  campaign(options: CampaignOptions): Promise<Leadership> {
    return tryAsync(this.#context.runtime.Promise, () => {
      checkOptions('campaign', options, { value: true, ttlMs: true, signal: true });
      const { value, ttlMs = TTL_MS, signal } = options;
      if (typeof value !== 'string') throw usage(`value must be a string, not ${typeof value}`);
      const acquired = this.#lock.acquire({ ttlMs, owner: value, signal });
      return acquired.then((held) => new Leadership(held, value, ttlMs, this.#context));
    });
  }

  /** The current leader, or null if there is none. */
  leader(options?: RequestOptions): Promise<Leader | null> {
    return this.#lock.holder(options).then((holder) => {
      return holder && { value: holder.owner, token: holder.token };
    });
  }

  /**
   * Yields the current leader and then every later one, with null whenever there is none. It ends
   * like `Clerk.watch`.
   *
   * @example
   * for await (const leader of clerk.election('scheduler').watch()) console.log(leader?.value);
   */
  watch(
    options?: Abortable & ContactOptions,
  ): AsyncIterableIterator<Leader | null> & AsyncDisposable {
    return new SourceIterator(this.#context.client, signalOf(options), (onReady) => {
      checkOptions('watch', options, { contactTimeoutMs: true, signal: true });
      const contactTimeoutMs = options?.contactTimeoutMs;
      const prefix = lockKey(byteStringOf(this.#lock.name));
      return leadersOf(this.#context.watch({ prefix, contactTimeoutMs }, onReady));
    });
  }
}

/** Converts the changes of a lock's key, whose value is the token, a space, and the owner. */
function leadersOf(watcher: Source<Change>): Source<Leader | null> {
  let hasYielded = false;
  const take = (): Leader | null | undefined => {
    const change = watcher.take();
    if (change === undefined) return undefined;
    if (change.type === 'synced' && hasYielded) return take();
    hasYielded = true;
    if (change.type !== 'put') return null;
    const { value } = change;
    return { value: value.slice(value.indexOf(' ') + 1), token: Number.parseInt(value, 10) };
  };
  return { take, close: () => watcher.close() };
}

/**
 * A candidate's period as leader. The leadership is renewed in the background until the leader
 * resigns or loses it.
 *
 * @example
 * const leadership = await clerk.election('scheduler').campaign({ value: 'host-1' });
 * leadership.signal.addEventListener('abort', () => console.log('no longer the leader'));
 * await leadership.resign();
 */
export class Leadership implements Leader {
  readonly value: string;
  readonly token: number;
  /** The name of the election's lock. With it, this object is a valid check of `Clerk.atomic`. */
  readonly lock: string;
  readonly #held: HeldLock;
  readonly #renewer: Renewer;
  readonly #signal: AbortSignal;
  readonly #Promise: PromiseConstructor;

  /** The leadership ends when `client` closes. */
  constructor(
    held: HeldLock,
    value: string,
    ttlMs: number,
    { runtime, client }: Pick<LockContext, 'runtime' | 'client'>,
  ) {
    this.value = value;
    this.token = held.token;
    this.lock = held.lock;
    this.#held = held;
    this.#Promise = runtime.Promise;
    const { loop } = runtime;
    const renew = (done: (isHeld: boolean) => void): void => {
      void runAsync(runtime.Promise, this.#renew(ttlMs, done));
    };
    const remainingMs = (): number => held.untilMs - loop.elapsedMs();
    this.#renewer = new Renewer({ subject: 'its lock', ttlMs, remainingMs, renew }, loop);
    const outcome = `'${value}' is no longer the leader`;
    this.#signal = leaseSignal(this.#renewer, outcome, runtime, client);
  }

  *#renew(ttlMs: number, done: (isHeld: boolean) => void): AsyncBody<void> {
    const isHeld = yield* awaited(this.#held.renew(ttlMs).catch(() => false));
    done(isHeld);
    // The renewal succeeded after this leader stepped down. Free the lock for the next one.
    if (isHeld && !this.isLeading) yield* awaited(this.#held.release().catch(() => false));
  }

  /**
   * Whether this candidate is still the leader. It checks the clock, because the timers of a
   * stalled thread fire late.
   */
  get isLeading(): boolean {
    return this.#renewer.check();
  }

  /**
   * Aborted when the leadership ends. `signal.reason` says why. Like `isLeading`, the signal checks
   * the clock whenever its state is read.
   */
  get signal(): AbortSignal {
    return this.#signal;
  }

  /** Steps down, so that the next candidate becomes leader. */
  resign(options?: RequestOptions): Promise<void> {
    return tryAsync(this.#Promise, () => {
      checkCallOptions('resign', options, REQUEST_OPTIONS);
      this.#renewer.end('it has resigned');
      return this.#held.release(options).then(() => {});
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#renewer.end('it has resigned');
    return this.#held[Symbol.asyncDispose]();
  }
}
