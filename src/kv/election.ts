/**
 * Leader election for applications: whoever has the lock leads, and keeps it by renewing it. A
 * leader that cannot renew in time stops leading before anybody else can begin, by its own clock.
 */

import { refuseMisspelt } from '../misspelt.js';
import type { Asker, RequestOptions } from '../rsm/asker.js';
import { clearInterval, performance, setInterval, sleep } from '../timers.js';
import { type HeldLock, Lock, type LockContext } from './lock.js';

export interface CampaignOptions {
  /** What the others are told of the leader, such as its address. */
  readonly value: string;
  /** A leader that is gone is replaced after about so long; default 5 000. */
  readonly ttlMs?: number;
  /** Ends the waiting. */
  readonly signal?: AbortSignal;
}

export interface Leader {
  readonly value: string;
  /** Larger than that of every leader before: a fencing token. */
  readonly token: number;
}

const TTL_MS = 5_000;
/** It renews after this share of its time, and stops leading this much before its end. */
const RENEW_SHARE = 1 / 3;
const MARGIN_SHARE = 1 / 10;

/** A leader renews for as long as its time lasts, whatever its clerk's time-out is. */
class LeaderLock extends Lock {
  protected override renewalMs(): undefined {
    return undefined;
  }

  /** Its time counts from the request: after a late answer little of it is certain. */
  protected override async granted(held: HeldLock, ttlMs: number): Promise<HeldLock | undefined> {
    return msToRenewal(held, ttlMs) > 0 || (await held.renew()) ? held : undefined;
  }
}

export class Election {
  readonly #lock: Lock;
  readonly #client: Asker;

  constructor(name: string, context: LockContext) {
    this.#lock = new LeaderLock(name, context);
    this.#client = context.client;
  }

  /** Waits until it leads. */
  async campaign(options: CampaignOptions): Promise<Leadership> {
    refuseMisspelt('campaign', options, { value: true, ttlMs: true, signal: true });
    const { value, ttlMs = TTL_MS, signal } = options;
    const held = await this.#lock.acquire({ ttlMs, owner: value, signal });
    return new Leadership(held, value, ttlMs, this.#client);
  }

  /** Who leads now; null when nobody does. */
  async leader(options?: RequestOptions): Promise<Leader | null> {
    const holder = await this.#lock.holder(options);
    return holder && { value: holder.owner, token: holder.token };
  }
}

export class Leadership implements Leader {
  readonly value: string;
  readonly token: number;
  readonly #held: HeldLock;
  readonly #ttlMs: number;
  readonly #end = new AbortController();

  /** It ends when `client` closes. */
  constructor(held: HeldLock, value: string, ttlMs: number, client?: Pick<Asker, 'onClose'>) {
    this.value = value;
    this.token = held.token;
    this.#held = held;
    this.#ttlMs = ttlMs;
    const forget = client?.onClose(() => this.#stop('its clerk was closed'));
    this.#end.signal.addEventListener('abort', () => forget?.());
    void this.#keep();
  }

  /** By the clock, not by the last timer: the thread may have stood still since. */
  get isLeading(): boolean {
    this.#check();
    return !this.#end.signal.aborted;
  }

  /** Aborted when it leads no more, for whatever reason. */
  get signal(): AbortSignal {
    return this.#end.signal;
  }

  /** Steps down, so that the next candidate becomes leader. */
  async resign(options?: RequestOptions): Promise<void> {
    this.#stop('it has resigned');
    await this.#held.release(options);
  }

  async #keep(): Promise<void> {
    const watch = setInterval(() => this.#check(), Math.ceil(this.#ttlMs * MARGIN_SHARE));
    this.#end.signal.addEventListener('abort', () => clearInterval(watch));
    while (this.isLeading) {
      await sleep(Math.max(0, msToRenewal(this.#held, this.#ttlMs)), this.#end);
      if (!this.isLeading) return;
      const isHeld = await this.#held.renew(this.#ttlMs).catch(() => false);
      if (!isHeld) this.#stop('its lock was lost');
      // A renewal that came too late would keep the office for nobody.
      else if (!this.isLeading) await this.#held.release().catch(() => false);
    }
  }

  /** No answer to a renewal: the time that is certain is nearly over. */
  #check(): void {
    const marginMs = 2 * this.#ttlMs * MARGIN_SHARE;
    if (performance.now() + marginMs > this.#held.untilMs) this.#stop('no renewal came in time');
  }

  /** The reason is an `AbortError`, as that of any signal. */
  #stop(why: string): void {
    if (this.#end.signal.aborted) return;
    this.#end.abort(new DOMException(`'${this.value}' leads no more: ${why}`, 'AbortError'));
  }
}

function msToRenewal({ untilMs }: HeldLock, ttlMs: number): number {
  return untilMs - (1 - RENEW_SHARE) * ttlMs - performance.now();
}
