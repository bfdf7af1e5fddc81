/**
 * Enforces the deadlines of a client's requests with a single timer. The timer fires at the
 * earliest deadline, or after 100 ms at most, and then all open requests are checked. A request
 * that finishes in time needs no timer of its own.
 *
 * Time during which the thread was stalled does not count, because the replies may already be in
 * its mailbox.
 */
import type { Micros } from '../ports.js';
import type { ClientHost } from './host.js';
import type { Request, TimeLimit } from './request.js';

export interface OpenRequests {
  open(): readonly Request[];
  giveUp(request: Request): void;
}

const NEVER = Number.POSITIVE_INFINITY;
/** The longest timer delay. A longer timer could keep the process alive after its last request. */
const DELAY_MICROS_MAX: Micros = 100_000;
/** A timer that fires later than this means that the thread was stalled. */
const STALL_MICROS: Micros = 100_000;
/** The minimum delay between scans, per open request. It bounds the CPU share of scanning. */
const MICROS_PER_REQUEST: Micros = 1;

export class Deadlines {
  readonly #host: ClientHost;
  readonly #requests: OpenRequests;
  #scanAt: Micros = NEVER;
  /** The last scan followed a stall and gave an expired request extra time. */
  #hasSpared = false;

  constructor(host: ClientHost, requests: OpenRequests) {
    this.#host = host;
    this.#requests = requests;
  }

  /** Starts the request's timeout. */
  set(request: Request, limit: TimeLimit): void {
    const now = this.#host.now();
    request.askedAt = now;
    request.limit = limit;
    this.#scanBy(now + Math.min(limit.micros, DELAY_MICROS_MAX), now);
  }

  #scanBy(at: Micros, now: Micros): void {
    if (at >= this.#scanAt) return;
    this.#scanAt = at;
    this.#host.setTimer(at - now, this.#scan);
  }

  readonly #scan = (): void => {
    const now = this.#host.now();
    const lateMicros = now - this.#scanAt;
    this.#scanAt = NEVER;
    const wasStalled = lateMicros > STALL_MICROS;
    // After a stall, let the thread read its mailbox before any request times out. Do not allow
    // this twice in a row, or requests on an overloaded thread would never time out.
    const spares = wasStalled && !this.#hasSpared;
    const open = this.#requests.open();
    let next = NEVER;
    for (const request of open) {
      if (wasStalled) request.askedAt = Math.min(now, request.askedAt + lateMicros);
      const deadline = request.askedAt + (request.limit?.micros ?? NEVER);
      if (deadline <= now && !spares) this.#requests.giveUp(request);
      else next = Math.min(next, deadline);
    }
    this.#hasSpared = next <= now;
    if (next === NEVER) return;
    const delayMicros = Math.min(next - now, DELAY_MICROS_MAX);
    this.#scanBy(now + Math.max(delayMicros, MICROS_PER_REQUEST * open.length), now);
  };
}
