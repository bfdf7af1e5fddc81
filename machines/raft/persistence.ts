/**
 * What is written when, and what has become durable. Hard state and entries are records of one
 * stream; the host holds every `durable` message until all writes before it are on disk, so that
 * no vote and no acknowledgement leaves early (Raft Figure 2: "updated on stable storage before
 * responding to RPCs"), and a leader counts itself only on `persisted` (thesis §10.2.1).
 */
import { draftOf } from './drafts.js';
import type { RaftEffect } from './effects.js';
import { type Appended, appendTo, bytesOf, type Index, type TermCount } from './log-metadata.js';
import type { EventOf, Micros } from './messages.js';
import {
  changeContext,
  type PlacedEntries,
  type RaftContext,
  type Result,
  type Write,
} from './state.js';
import { slowDiskOf } from './timing.js';

/** A snapshot takes that many tokens: its pieces are records of their own. */
export const SNAPSHOT_TOKENS = 2 ** 20;

/**
 * Where entries are on the disk is noted for a part of `rewrittenBytesMax` at a time, and in so
 * many places at most.
 */
const PLACES_PER_TAIL = 4;
const PLACES_MAX = 256;

/** Writes term and vote if a step has changed them. */
export function saveHardState(before: RaftContext, result: Result): Result {
  const after = result[0];
  if (before.currentTerm === after.currentTerm && before.votedFor === after.votedFor) return result;
  const token = after.writtenToken + 1;
  const { currentTerm, votedFor } = after;
  const effect: RaftEffect = { type: 'persistHardState', currentTerm, votedFor, token };
  return [changeContext(after, { writtenToken: token, termToken: token }), [effect, ...result[1]]];
}

/**
 * When an answer leaves that says no more than that this node has heard of a term. A slow disk
 * holds it up only until that has the term; with a quick one it leaves with the turn's others, for
 * an answer before it would cost another message.
 */
export function whenHeard(
  { termToken, unsynced, slowDisk, options }: RaftContext,
  now: Micros,
): 'now' | 'durable' {
  if (termToken !== null) return 'durable';
  const waited = now - (unsynced[0]?.at ?? now);
  return slowDisk !== null || waited > options.heartbeatMicros / 4 ? 'now' : 'durable';
}

/** Notes that the log has changed by a write that takes the next token. */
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

/** `from` and what follows are written now; places that are near each other are one. */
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
  if (places.length <= PLACES_MAX) return places;
  return places.filter((_, at) => at > PLACES_MAX / 2 || at % 2 === 0);
}

/**
 * A token such that no earlier record holds anything of the entries from `first` on. Undefined: an
 * earlier life has written some of them.
 */
export function recordsOf(
  { placed }: Pick<RaftContext, 'placed'>,
  first: Index,
): number | undefined {
  return placed.findLast(([from]) => from <= first)?.[1];
}

/** What older writes brought beyond `last` has been replaced. */
export function cutWrites(writes: readonly Write[], last: number): readonly Write[] {
  return writes.map((it) => (it.lastIndex > last ? { ...it, lastIndex: last } : it));
}

/** The disk has everything up to a token. */
export function noteDurable(context: RaftContext, event: EventOf<'persisted'>): Result {
  const { upTo } = event;
  const { unsynced, unsyncedSnapshots, termToken, ballotToken } = context;
  const next = draftOf(context);
  for (const { token, lastIndex } of unsynced) {
    if (token <= upTo) next.durableIndex = Math.max(next.durableIndex, lastIndex);
  }
  next.unsynced = unsynced.filter(({ token }) => token > upTo);
  next.slowDisk = slowDiskOf(context, event);
  if (termToken !== null && termToken <= upTo) next.termToken = null;
  // The vote for itself counts only now.
  if (ballotToken !== null && ballotToken <= upTo) {
    next.votes = [...context.votes, context.id];
    next.ballotToken = null;
  }
  // Later ones may be under way all the time: none of them is waited for.
  const latest = unsyncedSnapshots.findLast(({ token }) => token <= upTo);
  if (latest === undefined) return [next, []];
  const { before, index: snapshotIndex } = latest;
  next.unsyncedSnapshots = unsyncedSnapshots.filter(({ token }) => token > upTo);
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
