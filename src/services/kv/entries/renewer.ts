/**
 * Renews a lock or a key in the background. If no renewal is confirmed in time, the owner gives the
 * lease up by its own clock, before the store can expire it.
 */
import type { EventLoop, Timer } from '../../../runtime/support/event-loop.js';
import { TIMEOUT_MS_MAX } from '../../../store/clients/base-client.js';

/** The owner can rely on this fraction of a TTL. The rest allows for clock drift. */
export const GUARANTEED_SHARE = 0.999;
/** A lease is renewed after `RENEW_SHARE` of its TTL, and ends when only `MARGIN_SHARE` is left. */
const RENEW_SHARE = 1 / 3;
const MARGIN_SHARE = 1 / 5;

export interface Lease {
  /** Names the lease in the reason for its end. */
  readonly subject: string;
  readonly ttlMs: number;
  /** The store keeps the lease for at least this long. */
  remainingMs(): number;
  renew(done: (isHeld: boolean) => void): void;
}

export function msToRenewal(remainingMs: number, ttlMs: number): number {
  return remainingMs - (1 - RENEW_SHARE) * ttlMs;
}

export class Renewer {
  /** Called once, and never during the constructor. */
  onEnd: (why: string) => void = () => {};
  readonly #lease: Lease;
  readonly #loop: EventLoop;
  #stage: 'waiting' | 'renewing' | 'ended' = 'waiting';
  #timer: Timer | undefined;

  constructor(lease: Lease, loop: EventLoop) {
    this.#lease = lease;
    this.#loop = loop;
    this.#setTimer();
  }

  /** Returns whether the lease is still held. It reads the clock, because timers can be late. */
  check(): boolean {
    if (this.#msToEnd <= 0) this.end(`${this.#lease.subject} was not renewed in time`);
    return this.#stage !== 'ended';
  }

  /** Renews or ends the lease if that is due. Call it when the clock has jumped. */
  readonly poll = (): void => {
    if (!this.check()) return;
    const isDue = this.#stage === 'waiting' && this.#msToRenewal <= 0;
    if (isDue) this.#stage = 'renewing';
    this.#setTimer();
    if (isDue) this.#lease.renew((isHeld) => this.#renewed({ isHeld }));
  };

  end(why: string): void {
    if (this.#stage === 'ended') return;
    this.#stage = 'ended';
    this.#loop.cancel(this.#timer);
    this.onEnd(why);
  }

  get #msToRenewal(): number {
    return msToRenewal(this.#lease.remainingMs(), this.#lease.ttlMs);
  }

  get #msToEnd(): number {
    return this.#lease.remainingMs() - MARGIN_SHARE * this.#lease.ttlMs;
  }

  #renewed({ isHeld }: { readonly isHeld: boolean }): void {
    if (!isHeld) this.end(`${this.#lease.subject} was lost`);
    if (this.#stage === 'ended') return;
    this.#stage = 'waiting';
    this.#setTimer();
  }

  #setTimer(): void {
    const delayMs = Math.ceil(this.#stage === 'waiting' ? this.#msToRenewal : this.#msToEnd);
    this.#loop.cancel(this.#timer);
    this.#timer = this.#loop.after(Math.min(Math.max(0, delayMs), TIMEOUT_MS_MAX), this.poll);
  }
}
