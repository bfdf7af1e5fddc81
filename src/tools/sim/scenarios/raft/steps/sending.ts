/**
 * S40: checks what a leader sends (thesis §3.5, §10.2). Each message is an exact part of its log,
 * and every follower gets every heartbeat. If a follower lacks entries, then they or a reply are in
 * flight, the window is full, or a timer is set for that deferred follower. S26: the entries in
 * flight fit the window.
 */
import type { NodeId } from '../../../../../../machines/raft/configuration.js';
import type { RaftEffect } from '../../../../../../machines/raft/effects.js';
import type { LeaderState, Progress } from '../../../../../../machines/raft/state.js';
import type { Memory } from './memory.js';
import {
  bytesOf,
  type CheckedStep,
  progressIn,
  ROUNDING_BYTES,
  shortestSilence,
  termOf,
} from './step.js';
import { checkStream } from './streams.js';

type Replicate = Extract<RaftEffect, { type: 'replicate' }>;

/** A snapshot that is taken in the same step takes away what was sent just before. */
function termKnown({ was, is }: CheckedStep, index: number): number | undefined {
  return termOf(is.log, index) ?? termOf(was.log, index);
}

export function checkReplicate(step: CheckedStep, effect: Replicate): string | undefined {
  const wrong = checkPlace(step, effect) ?? checkReason(step, effect);
  if (wrong === undefined) return undefined;
  const { to, prevIndex, prevTerm, first, last } = effect;
  return `S40: ${to} is sent ${first} … ${last} behind ${prevIndex} of term ${prevTerm}: ${wrong}`;
}

/** Whether the log has it like that. */
function checkPlace(step: CheckedStep, effect: Replicate): string | undefined {
  const { was, is } = step;
  const { term, prevIndex, prevTerm, commitIndex, round, runs, first, last } = effect;
  const office = is.leader ?? was.leader;
  if (office === null) return 'it is no leader';
  if (term !== is.currentTerm && term !== was.currentTerm) return `in term ${term}`;
  // While a snapshot is on its way, heartbeats fit any log.
  const fitsAny = prevIndex === 0 && last === 0 && commitIndex === 0;
  if (!fitsAny && termKnown(step, prevIndex) !== prevTerm) return 'it has not that one';
  if (first !== prevIndex + 1) return 'there is a hole';
  let end = prevIndex;
  for (const { 0: runTerm, 1: length } of runs) {
    const from = end + 1;
    end += length;
    const isRight = termKnown(step, from) === runTerm && termKnown(step, end) === runTerm;
    if (!isRight) return `${from} … ${end} are not of term ${runTerm}`;
  }
  if (end !== Math.max(last, prevIndex)) return `with terms up to ${end}`;
  if (last - prevIndex > entriesIn(is.options.appendBytesMax)) return 'they are too many';
  if (isOverfull(step, effect)) return 'they are too large';
  if (last >= first && last < is.log.lastIndex && hasRoom(step, effect)) return 'more would fit';
  if (!fitsAny && (commitIndex < was.commitIndex || commitIndex > is.commitIndex)) {
    return `${commitIndex} is committed, it says, and has committed ${is.commitIndex}`;
  }
  const earliest = was.leader !== null && was.currentTerm === term ? was.leader.round : 0;
  const isNow = round >= earliest && (is.leader === null || round <= is.leader.round);
  return isNow ? undefined : `the round is ${round}`;
}

/** For a message, or for the window. One entry always fits. */
function isOverfull({ event, was, is }: CheckedStep, { to, first, last }: Replicate): boolean {
  if (last < first || (is.log !== was.log && event.type !== 'propose')) return false;
  const { log, options } = is;
  if (last > first && bytesOf(log, first, last) > options.appendBytesMax + ROUNDING_BYTES)
    return true;
  const progress = progressIn(is, to);
  if (progress?.mode !== 'replicate' || last === progress.matchIndex + 1) return false;
  return bytesOf(log, progress.matchIndex + 1, last) > options.windowBytes + ROUNDING_BYTES;
}

/** At most so many entries have so many bytes: none has fewer than a length and a kind. */
function entriesIn(bytes: number): number {
  return 1 + (bytes + 2) / 5;
}

/**
 * Whether the next entry would have fitted in, and no window ends there: it leaves in a message of
 * its own, or waits for the answer to a probe.
 */
function hasRoom(
  { event, was, is, effects }: CheckedStep,
  { to, first, last }: Replicate,
): boolean {
  // Sizes are estimates: those of the log as it was when that was sent.
  if (is.log !== was.log && event.type !== 'propose') return false;
  if (bytesOf(is.log, first, last + 1) + ROUNDING_BYTES > is.options.appendBytesMax) return false;
  return (
    progressIn(is, to)?.mode === 'probe' ||
    effects.some((it) => {
      return it.type === 'replicate' && it.to === to && it.first === last + 1 && it.last > last;
    })
  );
}

/** What brings nothing goes out only to be answered: in a new round, as a probe, or once more. */
function checkReason({ event, was, is }: CheckedStep, effect: Replicate): string | undefined {
  const { to, first, last } = effect;
  if (last >= first || is.leader === null || was.leader === null) return undefined;
  const isAsked = is.leader.round > was.leader.round || event.type === 'reserveTimer';
  if (isAsked) return undefined;
  const isProbe = progressIn(is, to)?.mode === 'probe';
  const isNew = progressIn(was, to) === undefined;
  if (isProbe && (isNew || ('from' in event && event.from === to))) return undefined;
  return 'it brings nothing, and nobody asked';
}

/** Everybody hears a heartbeat, also who lacks nothing (thesis §3.4). */
export function checkBeat({ is, effects }: CheckedStep): string | undefined {
  for (const { 0: id } of is.leader?.progress ?? []) {
    const isTold = effects.some((it) => {
      return (it.type === 'replicate' || it.type === 'sendSnapshot') && it.to === id;
    });
    if (!isTold) return `S40: ${id} gets no heartbeat`;
  }
  return undefined;
}

/** A leader that has committed its own removal tells those who stay, as its last act. */
export function checkFarewell({ was, is, effects }: CheckedStep): string | undefined {
  const untold = was.leader?.progress.find(([id]) => {
    return !effects.some((it) => {
      if (it.type === 'sendSnapshot') return it.to === id;
      const isNews = it.type === 'replicate' && it.commitIndex === is.commitIndex;
      return it.type === 'replicate' && it.to === id && (isNews || it.prevIndex === 0);
    });
  });
  return untold && `S40: it leaves the members, and does not tell ${untold[0]}`;
}

/** So many time-outs of silence, and a follower may be gone for good. */
const SILENCES = 20;

/** At a heartbeat: an old snapshot is kept for whoever still answers, and for nobody else. */
export function checkKept({ was, is, now }: CheckedStep, memory: Memory): string | undefined {
  for (const [id, { transfer }] of is.leader?.progress ?? []) {
    if (transfer === null) continue;
    const silence = now - (memory.followers.get(id)?.at ?? now);
    if (silence < SILENCES * shortestSilence(was, now)) continue;
    memory.renewed.set(id, transfer.lastIndex);
    if (transfer.lastIndex === is.log.snapshot.index) continue;
    return `L12: the snapshot at ${transfer.lastIndex} is kept for ${id}, silent for ${silence} µs`;
  }
  return undefined;
}

/** Whoever is new to a leader is sent what comes next, not all once more (Figure 3.1). */
function checkNewcomers({ was, is }: CheckedStep): string | undefined {
  for (const [id, { nextIndex }] of is.leader?.progress ?? []) {
    if (nextIndex > was.log.lastIndex || progressIn(was, id) !== undefined) continue;
    return `S40: ${id} is new, and is sent ${nextIndex} first, of ${was.log.lastIndex}`;
  }
  return undefined;
}

/** After every step of a leader: looks at the followers for whom it may have changed something. */
export function checkWaiting(step: CheckedStep, memory: Memory): string | undefined {
  const { event, was, is } = step;
  const { leader } = is;
  if (leader === null || (leader === was.leader && is.log === was.log)) return undefined;
  const before = was.leader?.progress;
  const isSame =
    is.log === was.log && leader.deferred === was.leader?.deferred && event.type !== 'reserveTimer';
  if (!isSame || leader.progress !== before) {
    for (let at = 0; at < leader.progress.length; at++) {
      const entry = leader.progress[at] as (typeof leader.progress)[number];
      if (isSame && entry === before?.[at]) continue;
      const wrong =
        checkFollower(step, leader, entry[0], entry[1], memory) ??
        checkStream(step, entry[0], entry[1]);
      if (wrong !== undefined) return wrong;
    }
  }
  const isOther = before === undefined || was.log.configurations !== is.log.configurations;
  return isOther ? checkNewcomers(step) : undefined;
}

function checkFollower(
  { event, is: { log, options } }: CheckedStep,
  { deferred }: LeaderState,
  id: NodeId,
  progress: Progress,
  memory: Memory,
): string | undefined {
  const { mode, isPaused, nextIndex, matchIndex } = progress;
  if (isPaused !== (mode === 'probe'))
    return `S40: ${id} is in ${mode}; a probe is out: ${isPaused}`;
  if (mode !== 'replicate' || nextIndex > log.lastIndex) return undefined;
  const count = nextIndex - 1 - matchIndex;
  // A window that holds the whole log is not full of bytes; what was let go has no size any more.
  const sizeBytes = (log.sizes.at(-1)?.[1] ?? 0) - (log.sizes[0]?.[1] ?? 0);
  const isPartlyGone = matchIndex + 1 < log.firstIndex;
  const mayBeFull = sizeBytes > options.windowBytes || isPartlyGone;
  if (count > entriesIn(options.windowBytes) && !isPartlyGone) {
    return `S26: ${count} entries are on their way to ${id}`;
  }
  const isFull = count >= options.windowEntries || (count > 0 && mayBeFull);
  // The reserve gets all by its timer, and before a snapshot takes it away.
  const isDue = event.type === 'reserveTimer' || event.type === 'snapshotTaken';
  if (isFull || (deferred.includes(id) && !isDue && memory.timers.reserve !== undefined)) {
    return undefined;
  }
  return `S40: ${id} lacks ${nextIndex}, and nothing is on its way`;
}
