/** The data that `inspectModule` exchanges with its child process. */
import type { ErrorCode } from '../support/errors.js';

export interface InspectRequest {
  /** The URLs of the user's module and of the inspector. */
  readonly url: string;
  readonly inspector: string;
  readonly timeoutMs: number;
  /** True if the inspector's input follows as a message. */
  readonly hasInput: boolean;
}

export interface LoadFailure {
  /** `waiting` means that the module did not finish loading. */
  readonly type: 'failed' | 'waiting';
  readonly message: string;
  readonly stack: string;
  /** The code of a `ConclaveError` that the inspector threw. */
  readonly code?: ErrorCode;
}

export type InspectReply = { readonly type: 'result'; readonly result: unknown } | LoadFailure;

/** Under `node --watch`, Node.js also sends messages, which have neither field. */
export interface InspectMessage {
  readonly isLoading?: true;
  readonly inspected?: InspectReply;
}

/** After the timeout, the process has this long to report its position before it is killed. */
export const REPORT_MS = 5_000;
export const TIMEOUT_VARIABLE = 'CONCLAVE_LOAD_SECONDS';
/** The event of `process` that the watchdog emits on the main thread. */
export const TIMEOUT_EVENT = 'conclave:timeout';

export function timedOut(timeoutMs: number, stack: string): LoadFailure {
  const message =
    `the module did not finish loading within ${timeoutMs / 1000} s; move long-running code ` +
    `into another module, or set ${TIMEOUT_VARIABLE} to allow more time`;
  return { type: 'waiting', message, stack };
}
