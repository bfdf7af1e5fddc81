/**
 * Log retention: a leader keeps the entries that a lagging follower is about to need, although a
 * snapshot covers them. If it compacted them during a snapshot transfer, the follower would need
 * the next snapshot as soon as it had installed this one, and might never catch up (F19).
 *
 * Retention is bounded in size and in time, so a dead or stalled follower cannot make the log grow
 * without limit (F20). A follower beyond the bounds gets a snapshot instead.
 *
 * The leader also drops the entries when it steps down, or when they exceed the space that its host
 * can spare. A store spares the replica's share of the free disk space beyond the reserve, or of a
 * quarter of `maxMemory` if the log is in memory. `RaftCluster` spares the free disk space beyond
 * one snapshot per member.
 */

import { limit } from '../limits.js';
import type { RaftEffect } from './effects.js';
import { bytesOf, compactTo, type Index, type LogMetadata } from './log-metadata.js';
import type { EventOf, Micros } from './messages.js';
import { recordsOf } from './persistence.js';
import {
  changeContext,
  type Draft,
  type Progress,
  type RaftContext,
  type Result,
} from './state.js';
import { shortestTimeout } from './timing.js';

/**
 * For a follower that is catching up from a snapshot, the leader retains up to this many times the
 * snapshot's size. For any other follower it retains the snapshot's size, beyond which sending the
 * snapshot is cheaper.
 */
const CATCH_UP_SNAPSHOTS = 4;
/** The limit is never lower. A small snapshot is cheap to send, but its restore is not free. */
export const CATCH_UP_BYTES_MIN = limit('raft.catchUpBytes', 64 * 1024 * 1024, [256, 8192]);

/**
 * A follower counts as gone after this many election timeouts without a reply. The limit is higher
 * during a catch-up, because a service may block its node while it restores a snapshot.
 */
const SILENT_TIMEOUTS = 20;
const CATCH_UP_SILENT_TIMEOUTS = 400;

/** Whether a follower has not replied for so long that the leader keeps nothing for it. */
export function isSilent(context: RaftContext, progress: Progress, now: Micros): boolean {
  const timeouts = progress.isCatchingUp ? CATCH_UP_SILENT_TIMEOUTS : SILENT_TIMEOUTS;
  return now - progress.lastReplyAt >= timeouts * shortestTimeout(context, now);
}

/** Updates `isCatchingUp` after a reply of the follower has been recorded. */
export function trackCatchUp({ log, commitIndex }: RaftContext, progress: Draft<Progress>): void {
  const needsSnapshot = progress.mode === 'snapshot' || progress.nextIndex < log.firstIndex;
  if (needsSnapshot) progress.isCatchingUp = true;
  else if (progress.matchIndex >= commitIndex) progress.isCatchingUp = false;
}

/** The latest snapshot, and the circumstances in which the log is compacted up to it. */
interface Compaction {
  readonly index: Index;
  readonly snapshotBytes: number;
  readonly now: Micros;
  /** The host's limit on the retained bytes, if it has one. */
  readonly retainedBytesMax?: number | undefined;
}

/**
 * The oldest entry that must stay in the log for a follower. Returns undefined if the followers
 * need no more than the entries that every compaction keeps.
 */
export function firstRetained(context: RaftContext, compaction: Compaction): Index | undefined {
  const { index, snapshotBytes, now, retainedBytesMax = Number.POSITIVE_INFINITY } = compaction;
  const { log, leader, options } = context;
  let oldest: Index | undefined;
  for (const { 1: progress } of leader?.progress ?? []) {
    const first = firstNeeded(log, progress, index);
    if (first < log.firstIndex || first > index - options.keepEntries) continue;
    const snapshots = progress.isCatchingUp ? CATCH_UP_SNAPSHOTS : 1;
    const bytesMax = Math.max(snapshots * snapshotBytes, CATCH_UP_BYTES_MIN());
    const fits = bytesOf(log, first, index) <= Math.min(bytesMax, retainedBytesMax);
    if (fits && !isSilent(context, progress, now)) oldest = Math.min(first, oldest ?? first);
  }
  return oldest;
}

/** The oldest entry that the leader expects to send to a follower. It may be compacted already. */
function firstNeeded(log: LogMetadata, progress: Progress, snapshotIndex: Index): Index {
  const { transfer, mode, matchIndex, nextIndex, isCatchingUp } = progress;
  if (transfer !== null) return transfer.lastIndex + 1;
  // A healthy follower always has entries in flight. They do not delay compaction.
  const isHealthy = !isCatchingUp && nextIndex > snapshotIndex;
  if (mode === 'probe' || isHealthy || nextIndex < log.firstIndex) return nextIndex;
  // Entries in flight may be lost, and must then be sent again.
  return Math.max(matchIndex + 1, log.firstIndex);
}

/** At a heartbeat, drops the retained entries that no follower needs, or that exceed a bound. */
export function trimRetained(context: RaftContext, event: EventOf<'heartbeatTimer'>): Result {
  const { log, retention } = context;
  if (retention === null) return [context, []];
  const { now, retainedBytesMax } = event;
  const { snapshotBytes } = retention;
  const { index } = log.snapshot;
  const first = firstRetained(context, { index, snapshotBytes, now, retainedBytesMax });
  if (first === undefined) return releaseRetained(context);
  if (first === log.firstIndex) return [context, []];
  const before = recordsOf(context, first) ?? null;
  return trimLog(context, { upTo: first - 1, heldUpTo: first - 1, before });
}

/** Ends retention, and compacts the log as far as the latest snapshot would have without it. */
export function releaseRetained(context: RaftContext): Result {
  const { log, retention, options } = context;
  if (retention === null) return [context, []];
  const { index } = log.snapshot;
  const trim = { upTo: index - options.keepEntries, heldUpTo: index, before: retention.before };
  return trimLog(changeContext(context, { retention: null }), trim);
}

function trimLog(
  context: RaftContext,
  trim: { readonly upTo: Index; readonly heldUpTo: Index; readonly before: number | null },
): Result {
  const { upTo, heldUpTo, before } = trim;
  const { snapshot } = context.log;
  const log = compactTo(context.log, snapshot, upTo);
  const trimmed: RaftEffect = { type: 'trimLog', upTo, heldUpTo };
  const pending = context.unsyncedSnapshots.at(-1);
  if (pending === undefined) {
    const forgotten: RaftEffect = { type: 'forgetRecords', before, snapshotIndex: snapshot.index };
    return [changeContext(context, { log }), [trimmed, forgotten]];
  }
  // The records may be deleted only once the snapshot that replaces them is durable.
  const unsyncedSnapshots = [...context.unsyncedSnapshots.slice(0, -1), { ...pending, before }];
  return [changeContext(context, { log, unsyncedSnapshots }), [trimmed]];
}
