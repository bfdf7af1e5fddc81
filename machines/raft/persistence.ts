/**
 * Tracks which writes are durable. Hard state (term and vote) and entries are records in one
 * write-ahead log. Each write has an increasing token, and `persisted` reports the highest token
 * that is on disk.
 *
 * The host holds a message marked `durable` until all earlier writes are on disk, so no vote or
 * acknowledgement is sent too early (Raft Figure 2). A leader counts its own copy of an entry only
 * after `persisted` (thesis §10.2.1).
 */

import { limit } from '../limits.js';
import type { RaftEffect } from './effects.js';
import { type Appended, appendTo, bytesOf, type Index, type TermCount } from './log-metadata.js';
import type { EventOf, Micros } from './messages.js';
import { excludeOwnWrite } from './silence.js';
import {
  chain,
  changeContext,
  draftOf,
  type PlacedEntries,
  type RaftContext,
  type Result,
  type Write,
} from './state.js';
import { awaitResult, extendAfterBlock, slowDiskOf } from './timing.js';

/** The number of tokens reserved for a snapshot, which is written as several records. */
export const SNAPSHOT_TOKENS = 2 ** 20;

/**
 * `placed` is a sparse index from log entries to the disk writes that contain them. The index gets
 * `PLACES_PER_TAIL` elements for every `rewrittenBytesMax` bytes of entries, and holds at most
 * `PLACES_MAX` elements.
 */
const PLACES_PER_TAIL = 4;
const PLACES_MAX = limit('raft.places', 256, [4, 16]);

/** Persists the term and vote if they differ from `before`. */
export function saveHardState(before: RaftContext, result: Result): Result {
  const after = result[0];
  if (before.currentTerm === after.currentTerm && before.votedFor === after.votedFor) return result;
  const token = after.writtenToken + 1;
  const { currentTerm, votedFor } = after;
  const effect: RaftEffect = { type: 'persistHardState', currentTerm, votedFor, token };
  return [changeContext(after, { writtenToken: token, termToken: token }), [effect, ...result[1]]];
}

/**
 * Decides when to send a reply that depends on the current term but not on an unsynced entry. The
 * term must be on disk first. After that, a node with a slow disk replies immediately. A node with
 * a fast disk waits for the sync, because an early reply would cost an extra message.
 */
export function replyTiming(
  { termToken, unsynced, slowDisk, options }: RaftContext,
  now: Micros,
): 'now' | 'durable' {
  if (termToken !== null) return 'durable';
  const waited = now - (unsynced[0]?.at ?? now);
  return slowDisk !== null || waited > options.heartbeatMicros / 4 ? 'now' : 'durable';
}

/** Updates the log metadata for appended entries, and records their write under the next token. */
export function withAppended(context: RaftContext, appended: Appended, now: Micros): RaftContext {
  const token = context.writtenToken + 1;
  const log = appendTo(context.log, appended);
  const before = appended.first - 1;
  const isTruncated = context.log.lastIndex > before;
  const write: Write = { token, lastIndex: log.lastIndex, at: now };
  const kept = isTruncated ? cutWrites(context.unsynced, before) : context.unsynced;
  const next = draftOf(context);
  next.log = log;
  next.writtenToken = token;
  next.unsynced = [...kept, write];
  next.placed = withPlace(context, appended.first, token);
  next.durableIndex = Math.min(context.durableIndex, before);
  return next;
}

/**
 * Records in `placed` that the entries from index `from` onward are written under `token`. To keep
 * the list short, it adds no element until `rewrittenBytesMax / PLACES_PER_TAIL` bytes of entries
 * follow the previous element.
 */
function withPlace(
  { placed, log, options }: RaftContext,
  from: Index,
  token: number,
): typeof placed {
  const kept = (placed.at(-1)?.[0] ?? 0) > from ? placed.filter(([at]) => at <= from) : placed;
  const last = kept.at(-1);
  const apartBytes = options.rewrittenBytesMax / PLACES_PER_TAIL;
  if (last !== undefined && bytesOf(log, last[0], from - 1) < apartBytes) return kept;
  const places: PlacedEntries[] = [...kept, [from, token]];
  if (places.length <= PLACES_MAX()) return places;
  return places.filter((_, at) => at > PLACES_MAX() / 2 || at % 2 === 0);
}

/**
 * Returns a token such that no earlier record holds entry `first` or a later entry. Returns
 * undefined if an earlier incarnation wrote some of those entries.
 */
export function recordsOf(
  { placed }: Pick<RaftContext, 'placed'>,
  first: Index,
): number | undefined {
  return placed.findLast(([from]) => from <= first)?.[1];
}

/**
 * After a truncation, lowers the `lastIndex` of each pending write to at most `last`. Otherwise a
 * write of the removed entries would mark their replacements as durable.
 */
export function cutWrites(writes: readonly Write[], last: number): readonly Write[] {
  return writes.map((it) => (it.lastIndex > last ? { ...it, lastIndex: last } : it));
}

/** The last entry that is on disk once the writes up to the token `upTo` are. */
export function lastIndexWritten({ durableIndex, unsynced }: RaftContext, upTo: number): Index {
  let last = durableIndex;
  for (const { token, lastIndex } of unsynced) if (token <= upTo) last = Math.max(last, lastIndex);
  return last;
}

/** Handles `persisted`: all writes up to a token are now on disk. */
export function noteDurable(context: RaftContext, event: EventOf<'persisted'>): Result {
  const { upTo } = event;
  const { unsynced, termToken, ballotToken } = context;
  const next = draftOf(context);
  next.durableIndex = lastIndexWritten(context, upTo);
  next.unsynced = unsynced.filter(({ token }) => token > upTo);
  next.slowDisk = slowDiskOf(context, event);
  next.silence = excludeOwnWrite(context, event.now);
  extendAfterBlock(next, event.now);
  if (termToken !== null && termToken <= upTo) next.termToken = null;
  // A candidate's vote for itself counts only once it is durable.
  if (ballotToken !== null && ballotToken <= upTo) {
    next.votes = [...context.votes, context.id];
    next.ballotToken = null;
  }
  const result = forgetReplacedRecords(next, upTo);
  // A vote is sent only now. If its write was slow, the rest of the election will be slow too.
  const isSlowVote = next.awaitsResult && next.slowDisk !== null && next.termToken !== termToken;
  return isSlowVote ? chain(result, (voted) => awaitResult(voted, event.now)) : result;
}

/**
 * Deletes the records that the newest durable snapshot replaces. It does not wait for unsynced
 * snapshots, because there may always be another one.
 */
function forgetReplacedRecords(context: RaftContext, upTo: number): Result {
  const latest = context.unsyncedSnapshots.findLast(({ token }) => token <= upTo);
  if (latest === undefined) return [context, []];
  const { before, index: snapshotIndex } = latest;
  const unsyncedSnapshots = context.unsyncedSnapshots.filter(({ token }) => token > upTo);
  const next = changeContext(context, { unsyncedSnapshots });
  return [next, [{ type: 'forgetRecords', before, snapshotIndex }]];
}

/** The runs without their first `skip` entries. */
export function skipRuns(runs: readonly TermCount[], skip: number): readonly TermCount[] {
  if (skip === 0) return runs;
  const rest: TermCount[] = [];
  let left = skip;
  for (const [term, count] of runs) {
    const dropped = Math.min(left, count);
    left -= dropped;
    if (count > dropped) rest.push([term, count - dropped]);
  }
  return rest;
}
