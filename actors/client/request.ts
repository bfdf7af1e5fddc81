/** A client's request, and the session that lets the replicas deduplicate its retries. */

import { limit } from '../../machines/limits.js';
import type { Shard } from '../../machines/shards/configuration.js';
import type { Micros } from '../ports.js';
import type { Done, Outcome, RequestKind } from '../rsm/requests.js';

/**
 * Takes the place of a shard number in requests to the client's own `nodes`: an unsharded group, or
 * the controller of a sharded store.
 */
export const UNSHARDED: Shard = -1;

/** A request's timeout. Requests can share one, and it may grow while they are in flight. */
export interface TimeLimit {
  readonly micros: Micros;
}

/**
 * Everything about one request. Until it ends, it is either queued or in flight in a message.
 *
 * @internal
 */
export class Request {
  readonly shard: Shard;
  /** `open` is the client's own request for a session. */
  readonly kind: RequestKind | 'open';
  readonly bytes: Uint8Array;
  readonly #done: Done;
  /** The request times out `limit` after `askedAt`. Without a limit, it waits indefinitely. */
  limit: TimeLimit | undefined;
  askedAt: Micros = 0;
  /** The request's place in the order of the calls to its shard. */
  position = 0;
  /** A `once` request gets these when it is first sent, and keeps them for all retries (I3). */
  session: Session | undefined;
  sequence = 0;
  /** The message that carries the request. Undefined while the request is queued. */
  message: { abandonRequest(): void } | undefined;
  /**
   * How often the request was sent. Any copy may have been executed, even a rejected one, because
   * the network can duplicate a message.
   */
  sendCount = 0;
  /** The time of the last attempt. */
  sentAt: Micros = 0;
  isOver = false;

  constructor(shard: Shard, kind: Request['kind'], bytes: Uint8Array, done: Done) {
    this.shard = shard;
    this.kind = kind;
    this.bytes = bytes;
    this.#done = done;
  }

  succeed(result: Uint8Array): void {
    this.#end({ ok: true, result, isRepeated: this.sendCount > 1 });
  }

  fail(error: Extract<Outcome, { ok: false }>['error']): void {
    this.#end({ ok: false, error, isUnknown: this.sendCount > 0 });
  }

  #end(outcome: Outcome): void {
    if (this.isOver) return;
    this.isOver = true;
    this.#done(outcome);
  }
}

/** The limit on a session's commands in flight. It is below `SESSION_WINDOW`. */
const WINDOW = limit('client.window', 32_768, [1, 8]);

/**
 * The client side of a session (Raft thesis §6.3).
 *
 * @internal
 */
export class Session {
  readonly id: number;
  /** The send time of the most recent command that received a reply. */
  usedAt: Micros;
  #next = 1;
  /**
   * The requests in order of sequence number. All requests before `#head` are complete, and some
   * later ones may be complete too.
   */
  #requests: Request[] = [];
  #head = 0;

  constructor(id: number, usedAt: Micros) {
    this.id = id;
    this.usedAt = usedAt;
  }

  /** Assigns the next sequence number to the request. Returns false if the window is full. */
  add(request: Request): boolean {
    if (this.#next >= this.first + WINDOW()) return false;
    request.session = this;
    request.sequence = this.#next++;
    this.#requests.push(request);
    return true;
  }

  /** The lowest sequence number that has not completed. */
  get first(): number {
    const requests = this.#requests;
    while (requests[this.#head]?.isOver === true) this.#head++;
    if (2 * this.#head > requests.length) {
      this.#requests = requests.slice(this.#head);
      this.#head = 0;
    }
    return this.#requests[this.#head]?.sequence ?? this.#next;
  }
}
