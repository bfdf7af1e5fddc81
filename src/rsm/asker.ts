/** Promises, time-outs and errors around whoever asks a replicated state machine. */

import type { Done, Outcome, RequestKind } from '../../actors/rsm/requests.js';
import { COMMAND_BYTES_MAX } from '../../actors/rsm/wire.js';
import { ConclaveError, type ErrorCode } from '../errors.js';
import { type EventLoop, THREAD_LOOP, type Timer } from '../event-loop.js';
import { queueMicrotask } from '../timers.js';

/** Node's longest timer. */
export const TIMEOUT_MS_MAX = 2 ** 31 - 1;

/** A request that was made, as its asker sees it. */
export interface Pending {
  /** It has had its outcome. */
  readonly isOver: boolean;
}

export abstract class Asker<P extends Pending = Pending> {
  readonly #loop: EventLoop;
  readonly #closeListeners = new Set<() => void>();
  #hasTold = false;

  constructor(loop = THREAD_LOOP) {
    this.#loop = loop;
  }

  /** As `ask`, without a promise: `done` is called once, and `giveUp` ends the waiting. */
  abstract request(kind: RequestKind, bytes: Uint8Array, done: Done): P;
  abstract giveUp(request: P): void;

  /**
   * Resolves when it is answered, or with a `timeout` after that long; without one it waits for as
   * long as it takes.
   */
  ask(kind: RequestKind, bytes: Uint8Array, timeoutMs?: number): Promise<Outcome> {
    return new Promise((resolve) => this.requestWithin(kind, bytes, timeoutMs, resolve));
  }

  /**
   * Resolves with what `decode` makes of the result; rejects with what it throws, or with `TIMEOUT`
   * or `CLOSED`, and says whether it may have taken effect.
   */
  result<T>(
    kind: RequestKind,
    bytes: Uint8Array,
    decode: (result: Uint8Array) => T,
    timeoutMs?: number,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      this.requestWithin(kind, bytes, timeoutMs, (outcome) => {
        if (!outcome.ok) {
          reject(failure(outcome, kind));
          return;
        }
        try {
          resolve(decode(outcome.result));
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  /** For who has timers of its own between its requests. Returns what ends the listening. */
  onClose(listener: () => void): () => void {
    this.#closeListeners.add(listener);
    if (this.#hasTold) queueMicrotask(() => this.tellClosed());
    return () => this.#closeListeners.delete(listener);
  }

  /** By whoever closes its client. */
  tellClosed(): void {
    this.#hasTold = true;
    for (const listener of this.#closeListeners) listener();
    this.#closeListeners.clear();
  }

  /** As `request`, with a time-out: by a timer of its own, for a client without deadlines. */
  requestWithin(
    kind: RequestKind,
    bytes: Uint8Array,
    timeoutMs: number | undefined,
    done: Done,
  ): P {
    // A longer timer of Node fires at once.
    if (timeoutMs === undefined || timeoutMs > TIMEOUT_MS_MAX) {
      return this.request(kind, bytes, done);
    }
    let timer: Timer | undefined;
    const request = this.request(kind, bytes, (outcome) => {
      this.#loop.cancel(timer);
      done(outcome);
    });
    if (!request.isOver) timer = this.#loop.after(timeoutMs, () => this.giveUp(request));
    return request;
  }
}

type Failure = Extract<Outcome, { ok: false }>;

const REASONS: Readonly<Record<Failure['error'], string>> = {
  timeout: 'no answer came in time',
  expired: 'its session was forgotten before it was answered',
  closed: 'the client was closed',
  tooLarge: `it has more than ${COMMAND_BYTES_MAX} bytes`,
};

const CODES: Readonly<Record<Failure['error'], ErrorCode>> = {
  timeout: 'TIMEOUT',
  expired: 'TIMEOUT',
  closed: 'CLOSED',
  tooLarge: 'INPUT',
};

/** The error of an outcome that is none. */
export function failure({ error, isUnknown }: Failure, kind: RequestKind): ConclaveError {
  const what = REASONS[error];
  const effect = isUnknown ? 'it may have taken effect, or may still' : 'it has had no effect';
  const message = kind === 'read' ? what : `${what}; ${effect}`;
  return new ConclaveError(CODES[error], message);
}
