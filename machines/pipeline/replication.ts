/** The pipeline's reducers, which propose, append, acknowledge and commit entries. */

import { limit } from '../limits.js';
import type { Reduced } from '../reducer.js';
import type {
  Epoch,
  Index,
  PipelineContext,
  PipelineEffect,
  PipelineEvent,
  Progress,
  ReplicaId,
} from './messages.js';

type Event<T extends PipelineEvent['type']> = Extract<PipelineEvent, { type: T }>;
type Result = Reduced<PipelineContext, PipelineEffect>;

/** The maximum number of unacknowledged entries per follower. Sending pauses at this limit. */
const WINDOW_ENTRIES = limit('pipeline.windowEntries', 16_384, [2, 16]);

/**
 * Starts a new epoch when the leader starts. Followers may hold entries that the leader sent before
 * a crash but never persisted. The epoch distinguishes those from new entries.
 */
export function beginEpoch(context: PipelineContext): Result {
  const { lastIndex } = context;
  const epoch = context.epoch + 1;
  const bases = [...context.bases, [epoch, lastIndex] as const];
  const entries = new Uint8Array(0);
  const token = lastIndex + 1;
  return [
    { ...context, epoch, bases },
    [{ type: 'persist', epoch, first: lastIndex + 1, count: 0, entries, token }],
  ];
}

/** The leader appends, and replicates in parallel with its own disk write (thesis §10.2.1). */
export function propose(context: PipelineContext, event: Event<'propose'>): Result {
  const first = context.lastIndex + 1;
  const lastIndex = context.lastIndex + event.count;
  const { epoch } = context;
  const { count, entries } = event;
  const next = { ...context, lastIndex };
  const [sent, sends] = replicate(next);
  return [
    sent,
    [
      { type: 'persist', epoch, first, count, entries, token: lastIndex + 1 },
      { type: 'admit', first, waiters: event.waiters },
      ...sends,
    ],
  ];
}

/**
 * Handles entries from the leader. The follower appends them if they continue its log, and replies
 * with its last index. Before it accepts entries of a newer epoch, it truncates the part of its log
 * that may conflict.
 */
export function append(context: PipelineContext, event: Event<'append'>): Result {
  if (event.epoch < context.epoch) return [context, []];
  const [current, isCut] = follow(context, event);
  if (current.epoch !== event.epoch) return [current, [acknowledgement(current, event.from)]];
  const { prevIndex } = event;
  const isNext = prevIndex === current.lastIndex && event.count > 0;
  const count = isNext ? event.count : 0;
  const first = current.lastIndex + 1;
  const writeCount = current.writeCount + (isNext || isCut ? 1 : 0);
  const next = { ...current, lastIndex: current.lastIndex + count, writeCount };
  const effects: PipelineEffect[] = [];
  if (isNext || isCut) {
    const entries = isNext ? event.entries : new Uint8Array(0);
    const { epoch } = event;
    effects.push({ type: 'persist', epoch, first, count, entries, token: writeCount });
  }
  effects.push(acknowledgement(next, event.from));
  // Commit only entries that this message has verified (Raft Figure 2, AppendEntries rule 5).
  const verified = Math.min(event.commitIndex, prevIndex + event.count, next.lastIndex);
  const [applied, applies] = commitTo(next, verified);
  return [applied, [...effects, ...applies]];
}

/**
 * Moves the follower to the message's epoch and truncates its log, if the message has a cut for the
 * follower's current epoch. Returns the context and whether the epoch changed.
 */
function follow(context: PipelineContext, event: Event<'append'>): [PipelineContext, boolean] {
  const { epoch, cut } = event;
  if (epoch === context.epoch || cut?.since !== context.epoch) return [context, false];
  const lastIndex = Math.min(context.lastIndex, cut.index);
  if (lastIndex < context.commitIndex) {
    throw new Error(`truncating after index ${lastIndex} would undo commit ${context.commitIndex}`);
  }
  return [{ ...context, epoch, lastIndex }, true];
}

function acknowledgement({ epoch, lastIndex }: PipelineContext, to: ReplicaId): PipelineEffect {
  return { type: 'acknowledge', to, epoch, matchIndex: lastIndex };
}

/** Records a follower's acknowledgement, advances the commit index and sends more entries. */
export function countAcknowledgement(
  context: PipelineContext,
  { from, epoch, matchIndex }: Event<'appendResult'>,
): Result {
  const followers = context.followers.map(([id, progress]): readonly [ReplicaId, Progress] => {
    if (id !== from) return [id, progress];
    if (epoch < context.epoch) return [id, outdated(context, progress, epoch, matchIndex)];
    const match = Math.max(progress.matchIndex, matchIndex);
    return [
      id,
      { matchIndex: match, nextIndex: Math.max(progress.nextIndex, match + 1), cut: null },
    ];
  });
  const [committed, applies] = commitTo({ ...context, followers }, majorityIndex);
  const [sent, sends] = replicate(committed);
  return [sent, [...sends, ...applies]];
}

/**
 * Computes the cut for a follower in an older epoch. Its log matches the leader's up to the index
 * at which the leader began the next epoch. The follower's reported index must not lower the cut,
 * because the follower may since have received and committed more entries of the older epoch.
 */
function outdated(
  { bases }: PipelineContext,
  progress: Progress,
  since: Epoch,
  lastIndex: Index,
): Progress {
  // Ignore a stale reply from before the follower joined this epoch.
  if (progress.matchIndex > 0) return progress;
  const next = bases.find(([epoch]) => epoch > since);
  const index = next?.[1] ?? 0;
  return { matchIndex: 0, nextIndex: Math.min(lastIndex, index) + 1, cut: { since, index } };
}

/** Counts the leader's own entries towards the majority, now that they are durable. */
export function countOwnDisk(context: PipelineContext, { upTo }: Event<'persisted'>): Result {
  const durable = { ...context, durableIndex: upTo - 1 };
  return commitTo(durable, majorityIndex);
}

/** Resends all unacknowledged entries, and sends the commit index to every follower. */
export function sendHeartbeats(context: PipelineContext): Result {
  const followers = context.followers.map(([id, { matchIndex, cut }]) => {
    const nextIndex = Math.max(matchIndex, cut?.index ?? 0) + 1;
    return [id, { matchIndex, nextIndex, cut }] as const;
  });
  const [sent, sends] = replicate({ ...context, followers }, { isHeartbeat: true });
  return [sent, [...sends, armHeartbeat(context)]];
}

export function armHeartbeat({ heartbeatMicros }: PipelineContext): PipelineEffect {
  return { type: 'setTimer', timer: 'heartbeat', micros: heartbeatMicros };
}

/** Sends each follower its unsent entries, within the window. A heartbeat may be empty. */
function replicate(context: PipelineContext, { isHeartbeat = false } = {}): Result {
  const { epoch, lastIndex, commitIndex } = context;
  const effects: PipelineEffect[] = [];
  const followers = context.followers.map(([to, progress]): readonly [ReplicaId, Progress] => {
    const { matchIndex, nextIndex, cut } = progress;
    const acknowledged = Math.max(matchIndex, cut?.index ?? 0);
    const last = Math.min(lastIndex, acknowledged + WINDOW_ENTRIES());
    if (last < nextIndex && !isHeartbeat) return [to, progress];
    effects.push({ type: 'replicate', to, epoch, cut, first: nextIndex, last, commitIndex });
    return [to, { matchIndex, nextIndex: Math.max(nextIndex, last + 1), cut }];
  });
  return [{ ...context, followers }, effects];
}

function commitTo(
  context: PipelineContext,
  index: Index | ((context: PipelineContext) => Index),
): Result {
  const last = typeof index === 'number' ? index : index(context);
  if (last <= context.commitIndex) return [context, []];
  const first = context.commitIndex + 1;
  return [{ ...context, commitIndex: last }, [{ type: 'apply', first, last }]];
}

/**
 * Returns the highest index that is durable on a majority that includes the leader. Raft would
 * accept a majority without the leader. Here no other replica can take over, so every committed
 * entry must be recoverable from the leader's own log.
 */
function majorityIndex({ durableIndex, followers }: PipelineContext): Index {
  const stored = [durableIndex, ...followers.map(([, { matchIndex }]) => matchIndex)];
  stored.sort((a, b) => b - a);
  return Math.min(durableIndex, stored[Math.floor(stored.length / 2)] as Index);
}
