/** Pure functions on the row of one instance. */
import { isCaller } from '../client-address.js';
import { emptyHistory, type History } from './history.js';
import { FOR_CURRENT_DEPLOY, type Row } from './instance-table.js';
import { createsRecipient, VIEW_INBOX_BYTES } from './messages.js';
import { prefixOf } from './outbox.js';
import {
  awaitsWorker,
  type COMMIT,
  CREATING,
  type ExtendedCommit,
  IDEMPOTENCY_KEYS_MAX,
  isBacklog,
  isFailing,
  isLocked,
  isRevivable,
  isUnstarted,
  lacksState,
  ORPHANED,
  PLACEHOLDER,
  type RequestOf,
  UNSTARTED,
} from './protocol.js';

export type Commit = RequestOf<typeof COMMIT> & ExtendedCommit;

export const NONE: readonly never[] = [];

/** The backlog that a `QUEUED_COMMIT` names, and the place of its new jobs in the shard's time. */
export interface Queue {
  readonly backlog: string;
  readonly atMicros: number;
}

export function rowAfter(
  before: Row | undefined,
  commit: Commit,
  version: number,
  now: number,
  history?: History,
  queue?: Queue,
): Row {
  const { isFinished, jobs, consumed } = commit;
  // A commit to a finished instance does not postpone the expiry.
  const expiryMicros = isFinished && before?.isFinished ? before.timerMicros : Infinity;
  const timerMicros = Math.min(commit.timerAtMicros, now + commit.timerInMicros, expiryMicros);
  const waiting = ignoresMessages(commit) || before === undefined ? NONE : before.inbox;
  const inbox = consumed === 0 ? waiting : waiting.slice(consumed);
  // The host that has waited for a lock commits next.
  const keepsReservation =
    before !== undefined &&
    before.reservedMicros > now &&
    before.reservedFor !== commit.host &&
    isLocked(before.record);
  const isQueued =
    isUnstarted(queue?.backlog) &&
    (jobs === 'new' || (jobs === 'kept' && isUnstarted(before?.owner)));
  const owner = queue && isQueued ? queue.backlog : ownerAfter(before, commit);
  // A commit that names no backlog may have added any kind of job, so a worker must look.
  const needsWorker = awaitsWorker(owner) && !isFinished && !(isQueued && isBacklog(owner));
  const isDue = (inbox.length > 0 && !isHeld(commit)) || needsWorker;
  const keptPlace = jobs === 'kept' ? (before?.queuedMicros ?? 0) : 0;
  return {
    key: commit.key,
    created: before?.created ?? version,
    version,
    record: commit.record,
    state: commit.state,
    committedMicros: now,
    timerMicros,
    wakeMicros: isDue ? Math.min(now, timerMicros) : timerMicros,
    isFinished,
    hasJobs: jobs !== 'none',
    owner,
    reservedFor: keepsReservation ? before.reservedFor : '',
    reservedMicros: keepsReservation ? before.reservedMicros : 0,
    idempotencyKeys: withKeys(before?.idempotencyKeys ?? NONE, commit.idempotencyKeys),
    inbox,
    history,
    queuedMicros: keptPlace || (queue?.atMicros ?? 0),
    eventDigests: NONE,
    isAwaited: false,
  };
}

/** The value of `Row.isAwaited` in an upgraded shard. */
export function awaitsCreation(record: string, inbox: readonly string[]): boolean {
  return inbox.length > 0 && lacksState(record) && !inbox.some(createsRecipient);
}

/** Marks an awaited instance. Its messages do not make it due. */
export function withAwaited(row: Row): Row {
  const isAwaited = awaitsCreation(row.record, row.inbox);
  return isAwaited ? { ...row, isAwaited, wakeMicros: row.timerMicros } : row;
}

/** Whether a host could handle the row's next message now. */
export function hasDueMessage(row: Row): boolean {
  return row.inbox.length > 0 && !isHeld(row) && !row.isAwaited;
}

/**
 * The messages that a commit leaves. `skip()` drops the message that has failed to create its
 * recipient, which need not be the first message.
 */
export function inboxAfter(row: Row, { record, consumed }: Commit): readonly string[] {
  const isSkip = consumed === 1 && isFailing(row.record) && lacksState(record);
  const at = isSkip ? row.inbox.findIndex(createsRecipient) : 0;
  return consumed === 0 ? row.inbox : row.inbox.toSpliced(Math.max(0, at), consumed);
}

function ownerAfter(before: Row | undefined, { jobs, host }: Commit): string {
  if (jobs === 'none') return '';
  if (jobs === 'new') return isCaller(host) ? UNSTARTED : host;
  return before?.owner || (isCaller(host) ? ORPHANED : host);
}

/** The idempotency keys that an instance remembers after a commit. */
export function withKeys(before: readonly string[], added: readonly string[]): readonly string[] {
  return added.length === 0 ? before : before.concat(added).slice(-IDEMPOTENCY_KEYS_MAX());
}

/** Undoes the effects of a claim. `record` is empty, or has further pending steps. */
export function rowHandedOver(row: Row, record: string, nowMicros: number): Row {
  const stored = { ...row, record: record || row.record };
  if (row.isFinished) return stored;
  const hasNewSteps = record !== '' && !isHeld(row);
  const timerMicros = hasNewSteps ? Math.min(nowMicros, row.timerMicros) : row.timerMicros;
  const lacksOwner = row.hasJobs && (row.owner === '' || awaitsWorker(row.owner));
  const isDue = lacksOwner || hasDueMessage(row);
  const wakeMicros = isDue ? Math.min(nowMicros, timerMicros) : timerMicros;
  return { ...stored, timerMicros, wakeMicros, reservedFor: FOR_CURRENT_DEPLOY, reservedMicros: 0 };
}

export function viewedInboxOf(row: Row | undefined): readonly string[] {
  return prefixOf(row?.inbox ?? NONE, VIEW_INBOX_BYTES(), (body) => body.length);
}

/** Whether a commit with an empty record follows a creation that has failed or was skipped. */
export function endsFailedCreation(row: Row, { consumed }: Commit): boolean {
  const hasStarted = row.state === CREATING && row.record !== PLACEHOLDER;
  return consumed > 0 || (hasStarted && !isFailing(row.record));
}

export function historyOf({ history, committedMicros }: Row, offsetMicros = 0): History {
  return history ?? emptyHistory(unixMsOf(committedMicros, offsetMicros), false);
}

export function unixMsOf(timeMicros: number, offsetMicros: number): number {
  return Math.max(0, Math.floor((timeMicros + offsetMicros) / 1000));
}

/** A held instance becomes due only at the time that its commit has named. */
export function isHeld({ record }: { readonly record: string }): boolean {
  return isLocked(record) || isFailing(record);
}

/** A finished instance ignores events, as it does in XState. */
export function ignoresMessages({
  isFinished,
  record,
}: Pick<Row, 'isFinished' | 'record'>): boolean {
  return isFinished && !isRevivable(record);
}
