/** A client's bookkeeping: requests, their session, batches and send attempts. */
import type { Address, Micros } from '../ports.js';

export type Outcome =
  /** `result` may be a view. `isRepeated`: an earlier copy may also have been executed. */
  | { readonly ok: true; readonly result: Uint8Array; readonly isRepeated: boolean }
  | {
      readonly ok: false;
      /**
       * `timeout`: the caller stopped waiting. `expired`: the session expired. `closed`: the client
       * was closed. `tooLarge`: the request exceeds `COMMAND_BYTES_MAX`.
       */
      readonly error: 'timeout' | 'expired' | 'closed' | 'tooLarge';
      /**
       * True if the request may have been executed or may still be executed. False if it is certain
       * never to be executed.
       */
      readonly isUnknown: boolean;
    };

export type Done = (outcome: Outcome) => void;

/**
 * How retries of a request are handled. `once`: a session deduplicates them. `plain`: there is no
 * deduplication, so the command must be idempotent; if the network duplicates messages, the result
 * may be that of the second copy. `read`: the request changes nothing.
 */
export type RequestKind = 'once' | 'plain' | 'read';

export class Request {
  readonly kind: RequestKind;
  readonly bytes: Uint8Array;
  readonly done: Done;
  /** The request's sequence number in its session. */
  sequence = 0;
  batch: number | undefined;
  /** A copy that was sent may have been executed. */
  isUnknown = false;
  isOver = false;

  constructor(kind: RequestKind, bytes: Uint8Array, done: Done) {
    this.kind = kind;
    this.bytes = bytes;
    this.done = done;
  }

  /** Completes the request. Later calls are ignored. */
  end(outcome: Outcome): void {
    if (this.isOver) return;
    this.isOver = true;
    this.done(outcome);
  }
}

const BATCH_REQUESTS_MAX = 4096;
export const BATCH_BYTES_MAX = 1024 * 1024;
/** The limit on commands in flight; further ones are queued. It is below `SESSION_WINDOW`. */
const WINDOW = 32_768;

/** Filters out completed requests. */
export function openAmong<R extends Request>(requests: readonly R[]): readonly R[] {
  return requests.some(isOver) ? requests.filter((it) => !it.isOver) : requests;
}

function isOver(request: Request): boolean {
  return request.isOver;
}

/** Splits off as many requests as fit in a batch and in the session window. */
export function takeBatch<R extends Request>(
  asked: readonly R[],
  session: ClientSession | undefined,
): [batch: readonly R[], rest: R[]] {
  const waiting = openAmong(asked);
  const capacity =
    session === undefined ? BATCH_REQUESTS_MAX : session.first + WINDOW - session.next;
  const countMax = Math.min(waiting.length, capacity, BATCH_REQUESTS_MAX);
  let bytes = 0;
  let count = 0;
  while (count < countMax) {
    bytes += (waiting[count] as R).bytes.length;
    if (count > 0 && bytes > BATCH_BYTES_MAX) break;
    count++;
  }
  if (count === waiting.length) return [waiting, []];
  return [waiting.slice(0, count), waiting.slice(count)];
}

/** The client side of a session. */
export class ClientSession {
  readonly id: number;
  next = 1;
  /** The send time of the most recent command that received a reply. */
  usedAt: Micros;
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

  /** Whether the session could expire before its next command arrives. */
  isOld(now: Micros, ttlMicros: number): boolean {
    return now - this.usedAt > ttlMicros / 2;
  }

  /** Assigns the next sequence number to the request. */
  number(request: Request): void {
    request.sequence = this.next++;
    this.#requests.push(request);
  }

  /** The lowest sequence number that has not completed. */
  get first(): number {
    const requests = this.#requests;
    while (requests[this.#head]?.isOver === true) this.#head++;
    if (2 * this.#head > requests.length) {
      this.#requests = requests.slice(this.#head);
      this.#head = 0;
    }
    return this.#requests[this.#head]?.sequence ?? this.next;
  }
}

/** One network request of a client. Exactly one of `answered` and `noReply` is called, once. */
export interface Call {
  readonly to: Address;
  readonly kind: 'rsmSubmit' | 'rsmRead';
  /** Returns the payload. Call it at the moment of sending. */
  encode(): Uint8Array;
  answered(from: Address, payload: Uint8Array): void;
  /** Reports that the request was lost or timed out, or that its node has died. */
  noReply(): void;
}

export interface Batch {
  readonly kind: RequestKind | 'open';
  readonly session: ClientSession | undefined;
  requests: readonly Request[];
}

export interface Attempt {
  /** The node that the batch was sent to. */
  readonly to: Address;
  readonly batch: number;
  readonly at: Micros;
  /** The requests that were sent, in the order of their results. */
  readonly requests: readonly Request[];
}

/** Marks an attempt's requests as possibly executed, after a missing or inconclusive reply. */
export function markUnknown({ requests }: Attempt): void {
  for (const request of requests) request.isUnknown = true;
}
