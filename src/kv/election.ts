/**
 * Leader election for applications: whoever has the lock leads, and keeps it by renewing it. A
 * leader that cannot renew in time stops leading before anybody else can begin, by its own clock.
 */
import type { Asker } from '../rsm/asker.js';
import { type HeldLock, Lock, pause } from './lock.js';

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
class Office extends Lock {
  protected override renewalMs(): undefined {
    return undefined;
  }
}

export class Election {
  readonly #lock: Lock;

  constructor(name: string, client: Asker, timeoutMs?: number) {
    this.#lock = new Office(name, client, timeoutMs);
  }

  /** Waits until it leads. */
  async campaign({ value, ttlMs = TTL_MS, signal }: CampaignOptions): Promise<Leadership> {
    const wait = signal === undefined ? {} : { signal };
    const held = await this.#lock.acquire({ ttlMs, owner: value, ...wait });
    return new Leadership(held, value, ttlMs);
  }

  /** Who leads now; null when nobody does. */
  async leader(): Promise<Leader | null> {
    const holder = await this.#lock.holder();
    return holder && { value: holder.owner, token: holder.token };
  }
}

export class Leadership implements Leader {
  readonly value: string;
  readonly token: number;
  readonly #held: HeldLock;
  readonly #ttlMs: number;
  readonly #end = new AbortController();

  constructor(held: HeldLock, value: string, ttlMs: number) {
    this.value = value;
    this.token = held.token;
    this.#held = held;
    this.#ttlMs = ttlMs;
    void this.#keep();
  }

  get isLeading(): boolean {
    return !this.#end.signal.aborted;
  }

  /** Aborted when it leads no more, for whatever reason. */
  get signal(): AbortSignal {
    return this.#end.signal;
  }

  /** Gives the office to whoever campaigns. */
  async resign(): Promise<void> {
    this.#end.abort();
    await this.#held.release();
  }

  async #keep(): Promise<void> {
    const watch = setInterval(() => this.#check(), Math.ceil(this.#ttlMs * MARGIN_SHARE));
    this.#end.signal.addEventListener('abort', () => clearInterval(watch));
    while (this.isLeading) {
      await pause(this.#ttlMs * RENEW_SHARE, this.#end.signal);
      if (!this.isLeading) return;
      const isHeld = await this.#held.renew(this.#ttlMs).catch(() => false);
      if (!isHeld) this.#end.abort();
    }
  }

  /** No answer to a renewal: the time that is certain is nearly over. */
  #check(): void {
    const marginMs = 2 * this.#ttlMs * MARGIN_SHARE;
    if (performance.now() + marginMs > this.#held.untilMs) this.#end.abort();
  }
}
