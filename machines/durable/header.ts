/**
 * The header of a record, which describes the instance's unfinished work and its failed attempts.
 * The field names are stored, so they cannot change.
 */
import type { CrashCount } from './crash-count.js';

/** A step that the instance has accepted, and whose result is not committed. */
export type PendingStep =
  | { readonly type: 'timer'; readonly number: number }
  /** The next message of the inbox. */
  | { readonly type: 'message' }
  | PendingCall;

/** A creation, or an event from a caller or an actor. */
export interface PendingCall {
  readonly type: 'call';
  /** Empty if the call cannot be stored. */
  readonly encoded: string;
  /** The job whose result is stored in `encoded`. */
  readonly job?: number;
  /** The call is a result that cannot be stored. Its job runs again, so nothing is lost. */
  readonly isRepeatable?: boolean;
  /** The call is a send or a creation that cannot be stored. */
  readonly caller?: { readonly idempotencyKey?: string | undefined } | undefined;
}

/** The reason why an instance takes no new steps. */
export type Hold =
  /** The host that chose `token` is running the pending steps with their plain actions. */
  | {
      readonly type: 'locked';
      readonly token: string;
      readonly forMicros: number;
      /** The number of pending steps that the host may take under this lock. */
      readonly steps: number;
      /** The address of the host's process. An older stored lock may have none. */
      readonly holder?: string | undefined;
      /** The lock has expired, but its holder may commit until other work needs the instance. */
      readonly isOverdue?: boolean;
    }
  | {
      readonly type: 'backoff';
      readonly error: string;
      readonly untilMicros: number;
      /** The step ran actions or may crash its process, so a call must not try it early. */
      readonly mustWait: boolean;
    }
  | {
      readonly type: 'suspended';
      readonly error: string;
      /** The version of the record that was suspended. It tells two suspensions apart. */
      readonly version: number;
      /** After a lock has expired: the number of pending steps whose actions may have run. */
      readonly interrupted?: number;
      /** The expired lock. Its host may still commit its result, unless the record has changed. */
      readonly token?: string | undefined;
    };

/** The unsuccessful attempts to load an instance. Any successful load removes this entry. */
export interface Loading {
  readonly attempts: number;
  /** Identifies the `migrate` function of the last attempt. */
  readonly migration: string;
  /** The reason why the instance is suspended, once it is. */
  readonly error?: string;
  /** The attempts stopped their processes, so only `retry()` may run that `migrate` again. */
  readonly isFatal?: boolean;
}

export interface RecordHeader {
  /** These steps run before all others. */
  readonly pending: readonly PendingStep[];
  /** The number of failed attempts at the first pending step. */
  readonly attempts: number;
  /** `retry()` has ended a suspension, so one more failure of that step restores it. */
  readonly isLastAttempt?: boolean;
  readonly hold?: Hold | undefined;
  /** The crashes of the processes that ran the instance's jobs. */
  readonly recovery?: CrashCount | undefined;
  readonly loading?: Loading | undefined;
  /** The state that `retry()` restores if the instance has the status `error`. */
  readonly beforeFailure?: string | undefined;
}

export const NO_HEADER: RecordHeader = { pending: [], attempts: 0 };
/** A backoff stops growing after this many doublings. */
const DOUBLINGS_MAX = 6;

/** 0, 1, 2, 4 and so on. */
export function backoffFactor(failures: number): number {
  return failures === 0 ? 0 : 2 ** Math.min(failures - 1, DOUBLINGS_MAX);
}
