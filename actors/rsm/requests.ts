/** The kinds of requests that a replicated state machine accepts, and their outcomes. */

export type Outcome =
  /** `result` may be a view. `isRepeated`: an earlier copy may also have been executed. */
  | { readonly ok: true; readonly result: Uint8Array; readonly isRepeated: boolean }
  | {
      readonly ok: false;
      /**
       * `timeout`: the caller stopped waiting. `expired`: the session expired. `closed`: the client
       * was closed. `tooLarge`: the request exceeds `COMMAND_BYTES_MAX`. `replyTooLarge`: the
       * request was executed, but its result does not fit in a message between servers.
       */
      readonly error: 'timeout' | 'expired' | 'closed' | 'tooLarge' | 'replyTooLarge';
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
