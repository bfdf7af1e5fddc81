/**
 * Leader election for applications. The candidate that holds the lock is the leader, and renews the
 * lock in the background. A leader that cannot renew in time steps down by its own clock, before
 * another candidate can be elected.
 */

import { processClock } from '../../runtime/host/clock.js';
import { refuseMisspelt } from '../../runtime/support/misspelt.js';
import { clearInterval, performance, setInterval, sleep } from '../../runtime/support/timers.js';
import type { BaseClient, RequestOptions } from '../../store/clients/base-client.js';
import { type HeldLock, Lock, type LockContext } from './lock.js';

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
 * A leader renews its lock after `RENEW_SHARE` of the TTL. It checks its deadline at intervals of
 * `MARGIN_SHARE` of the TTL, and steps down when less than two such intervals remain.
 */
const RENEW_SHARE = 1 / 3;
const MARGIN_SHARE = 1 / 10;

/**
 * A leader's lock. Its renewals ignore the clerk's timeout, because the TTL already limits them.
 */
class LeaderLock extends Lock {
  protected override renewalMs(): undefined {
    return undefined;
  }

  /** The TTL counts from the request, so a grant that arrives late is renewed before it is used. */
  protected override async granted(held: HeldLock, ttlMs: number): Promise<HeldLock | undefined> {
    return msToRenewal(held, ttlMs) > 0 || (await held.renew()) ? held : undefined;
  }
}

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
  readonly #client: BaseClient;

  constructor(name: string, context: LockContext) {
    this.#lock = new LeaderLock(name, context);
    this.#client = context.client;
  }

  /** Waits until this candidate becomes the leader. */
  async campaign(options: CampaignOptions): Promise<Leadership> {
    refuseMisspelt('campaign', options, { value: true, ttlMs: true, signal: true });
    const { value, ttlMs = TTL_MS, signal } = options;
    const held = await this.#lock.acquire({ ttlMs, owner: value, signal });
    return new Leadership(held, value, ttlMs, this.#client);
  }

  /** The current leader, or null if there is none. */
  async leader(options?: RequestOptions): Promise<Leader | null> {
    const holder = await this.#lock.holder(options);
    return holder && { value: holder.owner, token: holder.token };
  }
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
  readonly #held: HeldLock;
  readonly #ttlMs: number;
  readonly #end = new AbortController();
  #hasEnded = false;
  /** Ends the wait for the next renewal. */
  #wake = new AbortController();

  /** The leadership ends when `client` closes. */
  constructor(
    held: HeldLock,
    value: string,
    ttlMs: number,
    client?: Pick<BaseClient, 'onClose'> & Partial<Pick<BaseClient, 'closeReason'>>,
  ) {
    this.value = value;
    this.token = held.token;
    this.#held = held;
    this.#ttlMs = ttlMs;
    const forget = client?.onClose(() => {
      this.#stop(client.closeReason?.message ?? 'its clerk was closed');
    });
    this.#end.signal.addEventListener('abort', () => forget?.());
    checkOnRead(this.#end.signal, () => this.#check());
    void this.#keep();
  }

  /**
   * Whether this candidate is still the leader. It checks the clock, because the timers of a
   * stalled thread fire late.
   */
  get isLeading(): boolean {
    this.#check();
    return !this.#hasEnded;
  }

  /**
   * Aborted when the leadership ends. `signal.reason` says why. Like `isLeading`, the signal checks
   * the clock whenever its state is read.
   */
  get signal(): AbortSignal {
    return this.#end.signal;
  }

  /** Steps down, so that the next candidate becomes leader. */
  async resign(options?: RequestOptions): Promise<void> {
    this.#stop('it has resigned');
    await this.#held.release(options);
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#stop('it has resigned');
    return this.#held[Symbol.asyncDispose]();
  }

  async #keep(): Promise<void> {
    const watch = setInterval(() => this.#check(), Math.ceil(this.#ttlMs * MARGIN_SHARE));
    // Timers do not count a suspension, so they would step down or renew too late.
    const forget = processClock.onResume(() => {
      this.#check();
      this.#wake.abort();
    });
    this.#end.signal.addEventListener('abort', () => {
      clearInterval(watch);
      forget();
      this.#wake.abort();
    });
    while (this.isLeading) {
      this.#wake = new AbortController();
      await sleep(Math.max(0, msToRenewal(this.#held, this.#ttlMs)), this.#wake);
      if (!this.isLeading) return;
      const isHeld = await this.#held.renew(this.#ttlMs).catch(() => false);
      if (!isHeld) this.#stop('its lock was lost');
      // The renewal succeeded after this leader stepped down. Free the lock for the next one.
      else if (!this.isLeading) await this.#held.release().catch(() => false);
    }
  }

  /** Steps down if the lock is about to expire without a confirmed renewal. */
  #check(): void {
    const marginMs = 2 * this.#ttlMs * MARGIN_SHARE;
    if (performance.now() + marginMs > this.#held.untilMs)
      this.#stop('its lock was not renewed in time');
  }

  /** Ends the leadership. The signal's reason is an `AbortError`, as is conventional. */
  #stop(why: string): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#end.abort(
      new DOMException(`'${this.value}' is no longer the leader: ${why}`, 'AbortError'),
    );
  }
}

/** Calls `check` before each read of the signal's state, so that `check` can still abort it. */
function checkOnRead(signal: AbortSignal, check: () => void): void {
  const inherited: object = Object.getPrototypeOf(signal);
  for (const name of ['aborted', 'reason', 'throwIfAborted']) {
    const get = (): unknown => {
      check();
      return Reflect.get(inherited, name, signal);
    };
    Object.defineProperty(signal, name, { get, configurable: true });
  }
}

function msToRenewal({ untilMs }: HeldLock, ttlMs: number): number {
  return untilMs - (1 - RENEW_SHARE) * ttlMs - performance.now();
}
