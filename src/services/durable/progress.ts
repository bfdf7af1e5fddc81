/**
 * The header of a record, which describes the instance's unfinished work and its failed attempts.
 * Most records have no header. A header needs cluster version 3.
 */
import { HEADER, HEADERS } from '../../../actors/durable/protocol.js';
import { decode, encode } from './values.js';

/** A step that the instance has accepted, and whose result is not committed. */
export type PendingStep =
  | { readonly type: 'timer'; readonly number: number }
  /** The next message of the inbox. */
  | { readonly type: 'message' }
  /** `encoded` is empty if the event cannot be stored. `job` is set for the result of a job. */
  | { readonly type: 'call'; readonly encoded: string; readonly job?: number };

/** The reason why an instance takes no new steps. */
export type Hold =
  /** The host that chose `token` is running the pending steps with their plain actions. */
  | {
      readonly type: 'locked';
      readonly token: string;
      readonly forMicros: number;
      /** The number of pending steps that the host may take under this lock. */
      readonly steps: number;
    }
  | {
      readonly type: 'backoff';
      readonly error: string;
      readonly untilMicros: number;
      readonly ranActions: boolean;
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

/** The history of the jobs that a host has taken over. */
export interface Recovery {
  /** It applies to the jobs with lower numbers, and ends with the last of them. */
  readonly below: number;
  /** The number of restarts since the jobs last survived a probation. */
  readonly restarts: number;
  /** The number of probations that the jobs have survived. */
  readonly survivals: number;
  /** No host runs the jobs until `retry()`. */
  readonly isExhausted: boolean;
}

export interface Progress {
  /** These steps run before all others. */
  readonly pending: readonly PendingStep[];
  /** The number of failed attempts at the first pending step. */
  readonly attempts: number;
  readonly hold?: Hold | undefined;
  readonly recovery?: Recovery | undefined;
  /** The state that `retry()` restores if the instance has the status `error`. */
  readonly beforeFailure?: string | undefined;
}

export const NO_PROGRESS: Progress = { pending: [], attempts: 0 };

const LENGTH_AT = HEADERS.open.length;
const LENGTH_DIGITS = 8;
const PROGRESS_AT = LENGTH_AT + LENGTH_DIGITS;
/** A backoff stops growing after this many doublings. */
const DOUBLINGS_MAX = 6;

export function recordOf(progress: Progress, state: string): string {
  const { pending, hold, recovery, beforeFailure } = progress;
  if (pending.length === 0 && !hold && !recovery && !beforeFailure) return state;
  const encoded = encode(progress);
  const length = encoded.length.toString(16).padStart(LENGTH_DIGITS, '0');
  return HEADERS[hold?.type ?? 'open'] + length + encoded + state;
}

export function progressOf(record: string): Progress {
  if (!record.startsWith(HEADER)) return NO_PROGRESS;
  return decode(record.slice(PROGRESS_AT, headerLengthOf(record))) as Progress;
}

/** The saved actor tree. It is empty if the instance does not exist, or is being created. */
export function stateOf(record: string): string {
  return record.startsWith(HEADER) ? record.slice(headerLengthOf(record)) : record;
}

function headerLengthOf(record: string): number {
  return PROGRESS_AT + Number.parseInt(record.slice(LENGTH_AT, PROGRESS_AT), 16);
}

/** The token of the host that may commit the result of the pending steps. */
export function tokenOf(record: string): string | undefined {
  const { hold } = progressOf(record);
  return hold?.type === 'backoff' ? undefined : hold?.token;
}

/** Identifies the failed work that `skip()` would drop. */
export function failureIdOf({ hold }: Progress): string | undefined {
  if (hold?.type === 'suspended') return `${hold.version} ${hold.interrupted}`;
  return hold?.type === 'backoff' ? `${hold.untilMicros}` : undefined;
}

/** The jobs that must run. A job whose result is stored must not run again. */
export function runnable<Job extends { readonly number: number }>(
  jobs: readonly Job[],
  { pending, recovery }: Progress,
): readonly Job[] {
  if (recovery?.isExhausted) return [];
  if (pending.length === 0) return jobs;
  return jobs.filter(
    ({ number }) => !pending.some((it) => it.type === 'call' && it.job === number),
  );
}

/** 0, 1, 2, 4 and so on. */
export function backoffFactor(failures: number): number {
  return failures === 0 ? 0 : 2 ** Math.min(failures - 1, DOUBLINGS_MAX);
}

/**
 * Work that may have crashed its process gets at least four restarts. With fewer, all the instances
 * of that process would have to restart nearly one by one, to find the cause.
 */
export function restartsMax(maxAttempts: number): number {
  return Math.max(4, maxAttempts - 1);
}
