/** What a client keeps of what was asked: requests, their session, batches, and what was sent. */
import type { Address, Micros } from '../ports.js';

export type Outcome =
  /** `result` may be a view. `isRepeated`: an earlier copy of it may have been executed before. */
  | { readonly ok: true; readonly result: Uint8Array; readonly isRepeated: boolean }
  | {
      readonly ok: false;
      /**
       * `timeout`: its host gave it up. `expired`: its session is gone. `closed`: the client is.
       * `tooLarge`: it has more than `COMMAND_BYTES_MAX`.
       */
      readonly error: 'timeout' | 'expired' | 'closed' | 'tooLarge';
      /** It may have been executed, or may still be. False: it never was and will not be. */
      readonly isUnknown: boolean;
    };

export type Done = (outcome: Outcome) => void;

/**
 * How a request is treated when it is sent again. `once`: a session tells copies apart. `plain`:
 * nobody does; the command itself must make it harmless, and where the network may double a
 * message, a result that says that nothing happened may be that of the second copy. `read`: changes
 * nothing.
 */
export type RequestKind = 'once' | 'plain' | 'read';

export class Request {
  readonly kind: RequestKind;
  readonly bytes: Uint8Array;
  readonly done: Done;
  /** Its number in its session. */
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

  /** Tells whoever asked, once. */
  end(outcome: Outcome): void {
    if (this.isOver) return;
    this.isOver = true;
    this.done(outcome);
  }
}

const BATCH_REQUESTS_MAX = 4096;
export const BATCH_BYTES_MAX = 1024 * 1024;
/** Commands under way; more wait. Below what the replicas keep replies for. */
const WINDOW = 32_768;

/** Without those that are over. */
export function openAmong<R extends Request>(requests: readonly R[]): readonly R[] {
  return requests.some(isOver) ? requests.filter((it) => !it.isOver) : requests;
}

function isOver(request: Request): boolean {
  return request.isOver;
}

/** As many as fit into a batch, and into the session's window; and the rest. */
export function takeBatch<R extends Request>(
  asked: readonly R[],
  session: ClientSession | undefined,
): [batch: readonly R[], rest: R[]] {
  const waiting = openAmong(asked);
  const room = session === undefined ? BATCH_REQUESTS_MAX : session.first + WINDOW - session.next;
  const countMax = Math.min(waiting.length, room, BATCH_REQUESTS_MAX);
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

/** A session as its client sees it. */
export class ClientSession {
  readonly id: number;
  next = 1;
  /** When a command left that was answered. */
  usedAt: Micros;
  /** Those that are not over, ascending, and some that are; what stands before `#head` is over. */
  #requests: Request[] = [];
  #head = 0;

  constructor(id: number, usedAt: Micros) {
    this.id = id;
    this.usedAt = usedAt;
  }

  /** It might be forgotten before its next command arrives. */
  isOld(now: Micros, ttlMicros: number): boolean {
    return now - this.usedAt > ttlMicros / 2;
  }

  /** Gives the request the next number. */
  number(request: Request): void {
    request.sequence = this.next++;
    this.#requests.push(request);
  }

  /** The first number that is not over. */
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

/** One message of a client on the network. One of `answered` and `noReply` is called, once. */
export interface Call {
  readonly to: Address;
  readonly kind: 'rsmSubmit' | 'rsmRead';
  /** Its payload; to be asked for when it is handed over. */
  encode(): Uint8Array;
  answered(from: Address, payload: Uint8Array): void;
  /** It was lost, or its node is gone, or takes long. */
  noReply(): void;
}

export interface Batch {
  readonly kind: RequestKind | 'open';
  readonly session: ClientSession | undefined;
  requests: readonly Request[];
}

export interface Attempt {
  /** The node that was asked. */
  readonly to: Address;
  readonly batch: number;
  readonly at: Micros;
  /** In the order of their results. */
  readonly requests: readonly Request[];
}

/** No answer has come, or one that tells nothing: it may have been executed. */
export function markUnknown({ requests }: Attempt): void {
  for (const request of requests) request.isUnknown = true;
}
