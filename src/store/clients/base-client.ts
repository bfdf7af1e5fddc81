/** The base class of replicated state machine clients. It adds promises, timeouts and errors. */

import type { Done, Outcome, RequestKind } from '../../../actors/rsm/requests.js';
import { COMMAND_BYTES_MAX } from '../../../actors/rsm/wire.js';
import { type Abortable, interrupted, onAbort, signalOf } from '../../runtime/support/aborted.js';
import { ConclaveError, type ErrorCode } from '../../runtime/support/errors.js';
import { checkCallOptions, TIMEOUT } from '../../runtime/support/misspelt.js';

/** The longest delay that a Node.js timer supports. */
export const TIMEOUT_MS_MAX = 2 ** 31 - 1;

/** The options of one request. */
export interface RequestOptions extends Abortable {
  /** Rejects with `TIMEOUT` after this long. It replaces the default of the clerk or handle. */
  readonly timeoutMs?: number;
}

export const REQUEST_OPTIONS = { timeoutMs: TIMEOUT, signal: 0 };

/**
 * Converts a caller's options to the last two arguments of `BaseClient.result`. `where` names
 * the public method that was called.
 */
export function limitsOf(
  where: string,
  options: RequestOptions | undefined,
  timeoutMs: number | undefined,
): readonly [timeoutMs: number | undefined, signal: AbortSignal | undefined] {
  if (options === undefined) return [timeoutMs, undefined];
  checkCallOptions(where, options, REQUEST_OPTIONS);
  return [options?.timeoutMs ?? timeoutMs, signalOf(options)];
}

/** A handle to a submitted request. */
export interface Pending {
  /** The request has completed, successfully or not. */
  readonly isOver: boolean;
}

/** @internal */
export abstract class BaseClient<P extends Pending = Pending> {
  /** The class of this client's promises. The simulator has its own; see `promises.ts`. */
  readonly Promise: PromiseConstructor;
  readonly #closeListeners = new Set<() => void>();
  #hasClosed = false;
  #closeReason: ConclaveError | undefined;

  constructor(promises: PromiseConstructor = Promise) {
    this.Promise = promises;
  }

  /** Set if a failure has closed the client. Its `CLOSED` errors then give this reason. */
  get closeReason(): ConclaveError | undefined {
    return this.#closeReason;
  }

  setCloseReason(reason: ConclaveError | undefined): void {
    this.#closeReason ??= reason;
  }

  /** The callback form of `ask`. `done` is called exactly once. `giveUp` cancels the wait. */
  abstract requestWithin(
    kind: RequestKind,
    bytes: Uint8Array,
    timeoutMs: number | undefined,
    done: Done,
  ): P;
  abstract giveUp(request: P): void;

  /**
   * Resolves with the request's outcome, which is `timeout` if no reply arrives within `timeoutMs`.
   * Without `timeoutMs` it waits indefinitely. Rejects with `INTERRUPTED` when the signal is
   * aborted.
   */
  ask(
    kind: RequestKind,
    bytes: Uint8Array,
    timeoutMs?: number,
    signal?: AbortSignal,
  ): Promise<Outcome> {
    return new this.Promise((resolve, reject) => {
      if (signal === undefined) {
        this.requestWithin(kind, bytes, timeoutMs, resolve);
        return;
      }
      const done: Done = (outcome) => {
        unsubscribe();
        if (outcome.ok || !signal.aborted) resolve(outcome);
        else reject(interrupted(withEffect('the request was aborted', outcome, kind), signal));
      };
      const unsubscribe = onAbort(signal, () => this.giveUp(request as P));
      let request: P | undefined;
      if (signal.aborted) done({ ok: false, error: 'timeout', isUnknown: false });
      else request = this.requestWithin(kind, bytes, timeoutMs, done);
    });
  }

  /**
   * Resolves with the decoded result. Rejects with the error of `decode`, or with `TIMEOUT`,
   * `INTERRUPTED` or `CLOSED`. The message says whether a write may have taken effect.
   */
  result<T>(
    kind: RequestKind,
    bytes: Uint8Array,
    decode: (result: Uint8Array) => T,
    timeoutMs?: number,
    signal?: AbortSignal,
  ): Promise<T> {
    if (signal !== undefined) {
      return this.ask(kind, bytes, timeoutMs, signal).then((outcome) => {
        if (outcome.ok) return decode(outcome.result);
        throw withCloseReason(failure(outcome, kind), this.closeReason);
      });
    }
    return new this.Promise((resolve, reject) => {
      this.requestWithin(kind, bytes, timeoutMs, (outcome) => {
        if (!outcome.ok) {
          reject(withCloseReason(failure(outcome, kind), this.closeReason));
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

  /** Calls the listener when the client closes. Returns a function that unsubscribes. */
  onClose(listener: () => void): () => void {
    this.#closeListeners.add(listener);
    if (this.#hasClosed) void this.Promise.resolve().then(() => this.notifyClosed());
    return () => this.#closeListeners.delete(listener);
  }

  /** Notifies the close listeners. A subclass calls this when it closes. */
  notifyClosed(): void {
    this.#hasClosed = true;
    for (const listener of this.#closeListeners) listener();
    this.#closeListeners.clear();
  }
}

type Failure = Extract<Outcome, { ok: false }>;

const REASONS: Readonly<Record<Failure['error'], string>> = {
  timeout: 'no answer came in time',
  expired: 'the session expired before the request was answered',
  closed: 'the client was closed',
  tooLarge: `the request has more than ${COMMAND_BYTES_MAX} bytes`,
  replyTooLarge:
    'the reply is too large to pass between servers, which allow just under 64 MiB; read the ' +
    "value on the server of its group's leader, and store it in smaller parts",
};

export const FAILURE_CODES = {
  timeout: 'TIMEOUT',
  expired: 'TIMEOUT',
  closed: 'CLOSED',
  tooLarge: 'INPUT',
  replyTooLarge: 'LIMIT',
} as const satisfies Record<Failure['error'], ErrorCode>;

/** Converts a failed outcome to an error. */
export function failure(outcome: Failure, kind: RequestKind): ConclaveError {
  const message = withEffect(REASONS[outcome.error], outcome, kind);
  return new ConclaveError(FAILURE_CODES[outcome.error], message);
}

/** Adds the failure that has closed a client to a `CLOSED` error. Other errors stay unchanged. */
export function withCloseReason(
  error: ConclaveError,
  reason: ConclaveError | undefined,
): ConclaveError {
  if (reason === undefined || error.code !== 'CLOSED') return error;
  const message = `${reason.message} (${error.message})`;
  return Object.assign(new ConclaveError('CLOSED', message, { cause: reason }), error);
}

function withEffect(what: string, { isUnknown }: Failure, kind: RequestKind): string {
  const effect = isUnknown ? 'it may have taken effect, or may still' : 'it has had no effect';
  return kind === 'read' ? what : `${what}; ${effect}`;
}
