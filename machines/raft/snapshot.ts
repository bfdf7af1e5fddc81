/**
 * Snapshots (Raft §7): compacting the log after the service takes a snapshot, and installing one
 * that the leader sends in chunks. A snapshot replaces the log only up to its index. Later entries
 * are kept if the log matches the snapshot (Raft Figure 13, receiver rule 6; F1).
 */
import { answeredRound, recognizeLeader } from './append.js';
import type { PlainMessage, RaftEffect } from './effects.js';
import { afterReply, probeFrom, raiseMatch, recordReply } from './leadership.js';
import {
  bytesOf,
  compactTo,
  configurationAt,
  type Index,
  type LogMetadata,
  logAfter,
  type SnapshotMetadata,
  termAt,
} from './log-metadata.js';
import { awaitsSurvey, mayPredateLoss } from './lost-entries.js';
import type { EventOf, SnapshotBytes } from './messages.js';
import { cutWrites, recordsOf, SNAPSHOT_TOKENS, saveHardState } from './persistence.js';
import { progressOf, sendChunk, withProgress } from './replication.js';
import { firstRetained, trackCatchUp } from './retention.js';
import {
  chain,
  changeContext,
  leaderOf,
  type RaftContext,
  type Result,
  type Retention,
} from './state.js';
import { sendToDeferred } from './thrifty.js';

/**
 * Compacts the log after the service has taken a snapshot. A leader first sends its deferred
 * followers their missing entries; otherwise they would need the whole snapshot.
 */
export function takeSnapshot(context: RaftContext, event: EventOf<'snapshotTaken'>): Result {
  const sent: Result = context.leader === null ? [context, []] : sendToDeferred(context);
  return chain(sent, (next) => compact(next, event));
}

function compact(context: RaftContext, event: EventOf<'snapshotTaken'>): Result {
  const { index, bytes, now } = event;
  const { log, commitIndex, options } = context;
  // A newer snapshot was installed while the service was writing this one (F3).
  if (index <= log.snapshot.index) return [context, [{ type: 'discardSnapshot', bytes }]];
  if (index > commitIndex) {
    throw new RangeError(`a snapshot at ${index} holds entries beyond the applied ${commitIndex}`);
  }
  const term = termAt(log, index) as number;
  const snapshot = { index, term, configuration: configurationAt(log, index) };
  const snapshotBytes = bytes instanceof Uint8Array ? bytes.length : bytes.sizeBytes;
  const first = firstRetained(context, { index, snapshotBytes, now });
  const before = recordsOf(context, index + 1) ?? null;
  const retention = first === undefined ? null : { snapshotBytes, before };
  const upTo = first === undefined ? index - options.keepEntries : first - 1;
  const compacted = compactTo(log, snapshot, upTo);
  return writeSnapshot(context, { log: compacted, bytes, isReset: false, retention, now });
}

/** A snapshot to write, with the log as it is afterward. */
interface NewSnapshot {
  readonly log: LogMetadata;
  readonly bytes: SnapshotBytes | 'incoming';
  readonly isReset: boolean;
  readonly retention: Retention | null;
  readonly now: number;
}

function writeSnapshot(context: RaftContext, written: NewSnapshot): Result {
  const { log, bytes, isReset, retention, now } = written;
  const firstToken = context.writtenToken + 1;
  const token = context.writtenToken + SNAPSHOT_TOKENS;
  const { currentTerm, votedFor } = context;
  const { snapshot } = log;
  const previousIndex = context.log.snapshot.index;
  const { writesTail, heldUpTo, before } = placeEntries(context, written, firstToken);
  const kept = isReset ? cutWrites(context.unsynced, context.commitIndex) : context.unsynced;
  const next = changeContext(context, {
    log,
    writtenToken: token,
    durableIndex: isReset
      ? Math.min(context.durableIndex, context.commitIndex)
      : context.durableIndex,
    unsynced: [...kept, { token, lastIndex: log.lastIndex, at: now }],
    placed: writesTail ? [[snapshot.index + 1, firstToken]] : context.placed,
    unsyncedSnapshots: [
      ...context.unsyncedSnapshots,
      { index: snapshot.index, previousIndex, token, before },
    ],
    retention,
  });
  const effect: RaftEffect = {
    type: 'persistSnapshot',
    snapshot,
    bytes,
    isReset,
    log,
    writesTail,
    heldUpTo,
    currentTerm,
    votedFor,
    firstToken,
    token,
  };
  return [next, [effect]];
}

/**
 * Decides which records the entries that outlast a snapshot come from. The fields are described at
 * the effects `persistSnapshot` and `forgetRecords`.
 */
function placeEntries(
  context: RaftContext,
  { log, isReset, retention }: NewSnapshot,
  firstToken: number,
): { readonly writesTail: boolean; readonly heldUpTo: Index; readonly before: number | null } {
  // Retained entries may not fit in memory, so they stay in their records, and so does the tail.
  if (retention !== null) {
    const before = recordsOf(context, log.firstIndex) ?? null;
    return { writesTail: false, heldUpTo: log.firstIndex - 1, before };
  }
  const tail = isReset ? undefined : tailThatStays(context, log);
  if (tail === undefined) return { writesTail: true, heldUpTo: log.lastIndex, before: firstToken };
  return { writesTail: false, heldUpTo: log.snapshot.index, before: tail };
}

/**
 * If the entries after the snapshot are too large to rewrite, returns the token of the oldest
 * record that must be kept for them. Returns undefined if the entries should be rewritten.
 */
function tailThatStays(
  context: RaftContext,
  { snapshot, lastIndex }: LogMetadata,
): number | undefined {
  const first = snapshot.index + 1;
  const isLong = bytesOf(context.log, first, lastIndex) > context.options.rewrittenBytesMax;
  return isLong ? recordsOf(context, first) : undefined;
}

/** Rejects a chunk from an older term. The reply's term makes the sender step down. */
export function rejectStaleSnapshot(
  context: RaftContext,
  event: EventOf<'installSnapshot'>,
): Result {
  return [context, [answer(context, event, 0, false)]];
}

export function acceptSnapshot(context: RaftContext, event: EventOf<'installSnapshot'>): Result {
  if (awaitsSurvey(context)) return [context, []];
  const led = saveHardState(context, recognizeLeader(context, event));
  return chain(led, (next) => receive(next, event));
}

function receive(context: RaftContext, event: EventOf<'installSnapshot'>): Result {
  const { from, term, lastIndex, offset, bytes, isLast } = event;
  // The snapshot's index is already committed here. Installing it could undo entries (F1, F16).
  if (lastIndex <= context.commitIndex) {
    const [next, effects] = dropIncoming(context);
    return [next, [...effects, answer(next, event, 0, true)]];
  }
  const incoming = incomingFor(context, event);
  if (offset !== incoming.nextOffset) {
    const next = changeContext(context, { incoming });
    return [next, [answer(next, event, incoming.nextOffset, false)]];
  }
  const nextOffset = offset + bytes.byteLength;
  const stored: RaftEffect = { type: 'storeChunk', offset, bytes };
  const next = changeContext(context, { incoming: { from, term, lastIndex, nextOffset } });
  if (!isLast) return [next, [stored, answer(next, event, nextOffset, false)]];
  return chain(
    [next, [stored]],
    (it) => install(it, event),
    (it) => [it, [answer(it, event, nextOffset, true)]],
  );
}

/** The progress of receiving this snapshot. A chunk of a different snapshot starts again at 0. */
function incomingFor(
  { incoming }: RaftContext,
  { from, term, lastIndex }: EventOf<'installSnapshot'>,
): NonNullable<RaftContext['incoming']> {
  const isSame =
    incoming !== null &&
    incoming.from === from &&
    incoming.term === term &&
    incoming.lastIndex === lastIndex;
  return isSame ? incoming : { from, term, lastIndex, nextOffset: 0 };
}

function dropIncoming(context: RaftContext): Result {
  if (context.incoming === null) return [context, []];
  return [changeContext(context, { incoming: null }), [{ type: 'dropChunks' }]];
}

/**
 * Installs a fully received snapshot. Its configuration takes effect unless a retained later entry
 * holds a newer one (D4). The snapshot goes through the same write-ahead log as entries, so the
 * writes stay in order.
 */
function install(context: RaftContext, event: EventOf<'installSnapshot'>): Result {
  const { lastIndex: index, lastTerm: term, configuration, now } = event;
  const snapshot: SnapshotMetadata = { index, term, configuration };
  const agrees = termAt(context.log, index) === term;
  const log = agrees ? compactTo(context.log, snapshot) : logAfter(snapshot);
  return chain(
    writeSnapshot(context, { log, bytes: 'incoming', isReset: !agrees, retention: null, now }),
    (next) => [
      changeContext(next, { commitIndex: index, incoming: null }),
      [{ type: 'restore', snapshot }],
    ],
  );
}

function answer(
  context: RaftContext,
  event: EventOf<'installSnapshot'>,
  nextOffset: number,
  isDone: boolean,
): RaftEffect {
  const { currentTerm: term } = context;
  const { from, lastIndex } = event;
  const round = answeredRound(context, event);
  const message: PlainMessage = {
    type: 'snapshotResult',
    term,
    round,
    lastIndex,
    nextOffset,
    isDone,
  };
  return { type: 'send', to: from, message, after: 'durable' };
}

/** Handles a reply to a chunk: sends the next chunk, or resumes log replication after the last. */
export function countSnapshotResult(
  context: RaftContext,
  event: EventOf<'snapshotResult'>,
): Result {
  const { from, now, lastIndex, nextOffset, isDone } = event;
  const before = progressOf(leaderOf(context), from);
  if (before === undefined || event.term < context.currentTerm) return [context, []];
  const after = recordReply(before, event);
  const { transfer } = before;
  trackCatchUp(context, after);
  const effects: RaftEffect[] = [];
  if (mayPredateLoss(before, event)) {
    return afterReply([withProgress(context, from, after), effects], from, now);
  }
  if (isDone) {
    raiseMatch(context, after, lastIndex);
    const { matchIndex } = after;
    if (transfer !== null && transfer.lastIndex <= matchIndex) {
      probeFrom(after, matchIndex + 1);
      effects.push({ type: 'releaseSnapshot', to: from });
    }
  } else if (transfer?.lastIndex === lastIndex && hasMoved(nextOffset, transfer.offset)) {
    after.transfer = { lastIndex, offset: nextOffset };
    effects.push(sendChunk(context, from, { lastIndex, offset: nextOffset }));
  }
  return afterReply([withProgress(context, from, after), effects], from, now);
}

/** Whether the follower made progress, or lost its chunks and needs to start again. */
function hasMoved(nextOffset: number, offset: number): boolean {
  return nextOffset > offset || (nextOffset === 0 && offset > 0);
}
