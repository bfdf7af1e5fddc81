/**
 * The stored form of a record's header, and the questions that a host asks about a header.
 * Most records have no header.
 */

import type { StateValue } from 'xstate';
import {
  CREATING,
  HEADER,
  HEADERS,
  headerLengthOf,
  PLACEHOLDER,
  type View,
} from '../../../../actors/durable/protocol.js';
import { NO_HEADER, type RecordHeader } from '../../../../machines/durable/header.js';
import {
  FAILED,
  indexPathsOf,
  RETRYING,
  RETRYING_PROMISE,
  SET_ASIDE,
  SUSPENDED,
} from '../definition.js';
import { decode, encode } from './values.js';

/** A record keeps this many characters of an error's message. */
export const ERROR_CHARS_MAX = 2_000;

const FIELDS_AT = PLACEHOLDER.length;
const LENGTH_DIGITS = FIELDS_AT - HEADERS.open.length;

export function recordOf(header: RecordHeader, state: string): string {
  const { pending, hold, recovery, loading, beforeFailure } = header;
  if (pending.length === 0 && !hold && !recovery && !loading && !beforeFailure) return state;
  return encodeHeader(header) + state;
}

/** A record without a state is invisible. This one keeps the idempotency keys of its row. */
export function keysOnlyRecord(): string {
  return encodeHeader(NO_HEADER);
}

function encodeHeader(header: RecordHeader): string {
  const { hold, loading, beforeFailure } = header;
  const encoded = encode(header);
  const length = encoded.length.toString(16).padStart(LENGTH_DIGITS, '0');
  // A message must wake an instance whose lock is overdue.
  const isOpen = hold === undefined || (hold.type === 'locked' && hold.isOverdue);
  const held = loading ? 'backoff' : isOpen ? 'open' : hold.type;
  return HEADERS[beforeFailure ? 'failed' : held] + length + encoded;
}

/** Adds an empty header to a state that has none. */
export function withHeader(record: string): string {
  return record === '' || record.startsWith(HEADER) ? record : PLACEHOLDER + record;
}

export function headerOf(record: string): RecordHeader {
  if (!record.startsWith(HEADER) || record.startsWith(PLACEHOLDER)) return NO_HEADER;
  return decode(record.slice(FIELDS_AT, headerLengthOf(record))) as RecordHeader;
}

/** The saved actor tree. It is empty if the instance does not exist, or is being created. */
export function stateOf(record: string): string {
  return record.startsWith(HEADER) ? record.slice(headerLengthOf(record)) : record;
}

/** The token of the host that may commit the result of the pending steps. */
export function tokenOf(record: string): string | undefined {
  const { hold } = headerOf(record);
  return hold?.type === 'backoff' ? undefined : hold?.token;
}

export function hasValidLock({ record, committedMicros, nowMicros }: View): boolean {
  const { hold } = headerOf(record);
  return hold?.type === 'locked' && nowMicros < committedMicros + hold.forMicros;
}

/** The reason why the instance is suspended, if it is. */
export function suspensionOf({ hold, loading }: RecordHeader): string | undefined {
  return loading?.error ?? (hold?.type === 'suspended' ? hold.error : undefined);
}

/** Whether earlier work must succeed before an upgrade may take transitions. */
export function isBlocked({ pending, hold }: RecordHeader): boolean {
  return pending.length > 0 || hold !== undefined;
}

/** False for a missing instance, and during a creation unless that is retrying or suspended. */
export function isVisible(record: string): boolean {
  if (stateOf(record) !== '') return true;
  const header = headerOf(record);
  return header.hold?.type === 'backoff' || suspensionOf(header) !== undefined;
}

interface IndexMarks {
  readonly isRetryingPromise?: boolean;
  readonly hasSetAside?: boolean;
}

/** The `state` of a commit: the paths of the instance, one per line. */
export function indexedStateOf(
  snapshot: { readonly value: StateValue; readonly status: string } | undefined,
  header: RecordHeader,
  { isRetryingPromise, hasSetAside }: IndexMarks = {},
): string {
  const prefix = suspensionOf(header) !== undefined && SUSPENDED;
  const isBackingOff = header.hold?.type === 'backoff';
  if (snapshot === undefined) return prefix || (isBackingOff ? RETRYING : CREATING);
  const paths = indexPathsOf(snapshot.value, snapshot.status === 'error' ? FAILED : prefix);
  const isRetrying = isRetryingPromise && !prefix && snapshot.status === 'active';
  const end = (hasSetAside ? `\n${SET_ASIDE}` : '') + (isRetrying ? RETRYING_PROMISE : '');
  if (!prefix && isBackingOff) return [...paths, RETRYING].join('\n') + end;
  // This runs in every step, and `join` is slow even for one item.
  return (paths.length === 1 ? (paths[0] as string) : paths.join('\n')) + end;
}

/** `skip()` can drop a message that fails to create its recipient, but no other creation. */
export function isSkippable({ pending }: RecordHeader, hasState: boolean): boolean {
  return hasState || pending[0]?.type === 'message';
}

/**
 * For a record without a state: whether a message has failed to create the instance, so that a call
 * may create it instead. An interrupted lock is excluded, because the plain actions of the waiting
 * messages may have run.
 */
export function hasFailedCreator({ pending, hold }: RecordHeader): boolean {
  if (pending[0]?.type !== 'message') return false;
  return hold?.type === 'backoff' || (hold?.type === 'suspended' && hold.interrupted === undefined);
}

/** Identifies the failed work that `skip()` would drop. */
export function failureIdOf({ hold }: RecordHeader): string | undefined {
  if (hold?.type === 'suspended') return `${hold.version} ${hold.interrupted}`;
  return hold?.type === 'backoff' ? `${hold.untilMicros}` : undefined;
}

/** The jobs that must run. A job whose result is stored must not run again. */
export function runnable<Job extends { readonly number: number }>(
  jobs: readonly Job[],
  { pending, recovery }: RecordHeader,
): readonly Job[] {
  if (recovery?.phase === 'exhausted') return [];
  if (pending.length === 0) return jobs;
  return jobs.filter(
    ({ number }) => !pending.some((it) => it.type === 'call' && it.job === number),
  );
}

/** An instance on probation keeps its owner even without jobs, so its next jobs are covered too. */
export function isOnProbation({ pending, recovery }: RecordHeader): boolean {
  if (!recovery?.restarts || recovery.phase === 'exhausted') return false;
  return !pending.some((it) => it.type === 'call' && it.job !== undefined);
}
