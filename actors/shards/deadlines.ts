/**
 * The deadlines of a client's requests. One timer runs, to the earliest or for a tenth of a second;
 * when it fires, all that is open is looked at. A request that ends in time costs nothing more.
 *
 * Time in which the thread stood still does not count: the answers may lie in its mailbox.
 */
import type { Micros } from '../ports.js';
import type { ShardRequest, TimeLimit } from './shard-queue.js';

export interface DeadlinesHost {
  now(): Micros;
  pause(whose: object, delayMicros: Micros, over: () => void): void;
}

export interface OpenRequests {
  open(): readonly ShardRequest[];
  giveUp(request: ShardRequest): void;
}

const NEVER = Number.POSITIVE_INFINITY;
/** No timer is longer: one that outlasts its requests would keep a program from ending. */
const DELAY_MICROS_MAX: Micros = 100_000;
/** A timer that is later than that has found a thread that stood still. */
const STILL_MICROS: Micros = 100_000;
/** The next look waits so long for each request of this one: looks take little of the time. */
const MICROS_PER_REQUEST: Micros = 1;

export class Deadlines {
  readonly #host: DeadlinesHost;
  readonly #requests: OpenRequests;
  #lookAt: Micros = NEVER;
  /** The last look came after a standstill, and spared somebody whose time was over. */
  #hasSpared = false;

  constructor(host: DeadlinesHost, requests: OpenRequests) {
    this.#host = host;
    this.#requests = requests;
  }

  /** Its time begins now. */
  set(request: ShardRequest, limit: TimeLimit): void {
    const now = this.#host.now();
    request.askedAt = now;
    request.limit = limit;
    this.#lookBy(now + Math.min(limit.micros, DELAY_MICROS_MAX), now);
  }

  #lookBy(at: Micros, now: Micros): void {
    if (at >= this.#lookAt) return;
    this.#lookAt = at;
    this.#host.pause(this, at - now, () => this.#look());
  }

  #look(): void {
    const now = this.#host.now();
    const lateMicros = now - this.#lookAt;
    this.#lookAt = NEVER;
    const wasStill = lateMicros > STILL_MICROS;
    // The mailbox comes first; not twice in a row, or an overloaded thread would end nobody.
    const spares = wasStill && !this.#hasSpared;
    const open = this.#requests.open();
    let next = NEVER;
    for (const request of open) {
      if (wasStill) request.askedAt = Math.min(now, request.askedAt + lateMicros);
      const deadline = request.askedAt + (request.limit?.micros ?? NEVER);
      if (deadline <= now && !spares) this.#requests.giveUp(request);
      else next = Math.min(next, deadline);
    }
    this.#hasSpared = next <= now;
    if (next === NEVER) return;
    const delayMicros = Math.min(next - now, DELAY_MICROS_MAX);
    this.#lookBy(now + Math.max(delayMicros, MICROS_PER_REQUEST * open.length), now);
  }
}
