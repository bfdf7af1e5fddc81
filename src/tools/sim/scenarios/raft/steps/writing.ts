/**
 * S38: a step persists every change to term, vote and log (thesis §3.8, Figure 3.1). Whatever a
 * node considers durable is on its disk. Once a snapshot is durable, earlier records are deleted
 * unless they hold data that the snapshot does not cover.
 */
import type { RaftEffect } from '../../../../../../machines/raft/effects.js';
import type { Index, TermCount } from '../../../../../../machines/raft/log-metadata.js';
import type { RaftContext } from '../../../../../../machines/raft/state.js';
import type { DurableView } from '../durable-view.js';
import type { Memory } from './memory.js';
import { isSameData } from './same-data.js';
import { type CheckedStep, SYNCS, termOf } from './step.js';

export type Disk = Pick<DurableView, 'currentTerm' | 'votedFor' | 'holds'>;

/** Looks at all that a step writes. */
export function checkWrites(step: CheckedStep, memory: Memory): string | undefined {
  const { was, is, effects } = step;
  let { currentTerm, votedFor } = was;
  let { lastIndex } = was.log;
  let snapshotIndex = was.log.snapshot.index;
  for (const it of effects) {
    let wrong: string | undefined;
    const { type } = it;
    if (type === 'persistHardState') {
      if (it.currentTerm === currentTerm && it.votedFor === votedFor) {
        return `S38: it writes term ${currentTerm} and its vote once more`;
      }
      ({ currentTerm, votedFor } = it);
    } else if (type === 'persistEntries') {
      lastIndex = it.first - 1;
      for (const run of it.runs) lastIndex += run[1];
      wrong = checkTerms(is, it.first, it.runs);
      noteWritten(memory, it.first, it.token);
    } else if (type === 'persistOwnEntry') {
      lastIndex = it.index;
      wrong = checkTerms(is, it.index, [[it.term, 1]]);
      noteWritten(memory, it.index, it.token);
    } else if (type === 'persistSnapshot') {
      ({ currentTerm, votedFor } = it);
      ({ lastIndex } = it.log);
      snapshotIndex = it.snapshot.index;
      wrong = checkSnapshot(step, it, memory);
    }
    if (wrong !== undefined) return wrong;
  }
  if (currentTerm !== is.currentTerm || votedFor !== is.votedFor) {
    return `S38: term ${is.currentTerm} and the vote for ${is.votedFor} are not written`;
  }
  if (lastIndex !== is.log.lastIndex || snapshotIndex !== is.log.snapshot.index) {
    return `S38: the log ends at ${is.log.lastIndex}, what is written of it at ${lastIndex}`;
  }
  return undefined;
}

function checkTerms(
  { log }: RaftContext,
  first: Index,
  runs: readonly TermCount[],
): string | undefined {
  let end = first - 1;
  for (const { 0: term, 1: count } of runs) {
    const from = end + 1;
    end += count;
    if (termOf(log, from) === term && termOf(log, end) === term) continue;
    return `S38: it writes ${from} … ${end} of term ${term}, which its log does not have`;
  }
  return undefined;
}

function noteWritten({ written }: Memory, first: Index, token: number): void {
  while (written.length > 0 && (written.at(-1)?.[0] ?? 0) >= first) written.pop();
  written.push([first, token]);
}

type PersistSnapshot = Extract<RaftEffect, { type: 'persistSnapshot' }>;

/** Some entries stay that it covers; and of those behind it all records. */
function checkSnapshot(
  step: CheckedStep,
  { snapshot, bytes, writesTail, firstToken, token, isReset }: PersistSnapshot,
  { written, snapshots }: Memory,
): string | undefined {
  const { was, is } = step;
  const { log, options } = is;
  const wrong = checkCovered(step, snapshot, isReset);
  if (wrong !== undefined) return wrong;
  const next = snapshot.index + 1;
  const kept = bytes === 'incoming' ? 0 : options.keepEntries;
  const firstIndex = isReset ? next : Math.max(next - kept, was.log.firstIndex);
  if (log.firstIndex !== firstIndex) {
    return `S38: with a snapshot at ${snapshot.index} the log begins at ${log.firstIndex}`;
  }
  // Only its last record makes it one; of a log that it replaces only what is committed stays true.
  const durableIndex = Math.min(was.durableIndex, isReset ? was.commitIndex : was.log.lastIndex);
  const isAwaited =
    is.unsynced.at(-1)?.token === token && is.unsyncedSnapshots.at(-1)?.token === token;
  if (!isAwaited || is.durableIndex !== durableIndex) {
    return `S38: until write ${token} its disk has ${durableIndex}, not ${is.durableIndex}`;
  }
  const at = written.findLastIndex(([first]) => first <= next);
  const needed = (writesTail ? firstToken : written[at]?.[1]) ?? 0;
  snapshots.push({ index: snapshot.index, token, needed });
  if (writesTail) written.splice(0, written.length, [next, firstToken]);
  else if (at > 0) written.splice(0, at);
  return undefined;
}

/** S17: a snapshot has the term and the members of its last entry; later members stay in force. */
function checkCovered(
  { event, was: { log }, is }: CheckedStep,
  { index, term, configuration }: PersistSnapshot['snapshot'],
  isReset: boolean,
): string | undefined {
  const own = log.configurations.findLast(([at]) => at <= index)?.[1];
  const isSent = event.type === 'installSnapshot';
  const later = isReset ? [] : log.configurations.filter(([at]) => at > index);
  const isRight =
    term === (isSent ? event.lastTerm : termOf(log, index)) &&
    isSameData(configuration, isSent ? event.configuration : own) &&
    isSameData(is.log.configurations, [[index, configuration], ...later]);
  return isRight ? undefined : `S17: the snapshot at ${index} has another term, or other members`;
}

/** S9: what a step commits goes to the service in that step, in order, with its terms. */
export function checkApplied({ was, is, effects }: CheckedStep): string | undefined {
  let index = was.commitIndex;
  for (const it of effects) {
    if (it.type === 'restore') index = it.snapshot.index;
    if (it.type !== 'apply') continue;
    if (it.first !== index + 1) return `S9: it applies ${it.first} after ${index}`;
    for (const run of it.runs) {
      index += run[1];
      if (termOf(is.log, index) !== run[0]) return `S9: it applies ${index} as of term ${run[0]}`;
    }
    if (it.last !== index) return `S9: it applies all up to ${it.last}, with terms up to ${index}`;
  }
  return index === is.commitIndex ? undefined : `S9: it commits ${is.commitIndex}, not ${index}`;
}

/** A snapshot of the service is written, or let go if there is as new a one. */
export function checkTaken({ was, effects }: CheckedStep, index: number): string | undefined {
  const due = index > was.log.snapshot.index ? 'persistSnapshot' : 'discardSnapshot';
  return effects.some(({ type }) => type === due) ? undefined : `S38: no ${due} at ${index}`;
}

/** The latest snapshot that is on disk lets go what is before it, whatever is under way. */
export function checkForgotten(
  { effects }: CheckedStep,
  upTo: number,
  { snapshots }: Memory,
): string | undefined {
  const forgets = effects.find((it) => it.type === 'forgetRecords');
  let latest: Memory['snapshots'][number] | undefined;
  while (snapshots.length > 0 && (snapshots[0]?.token ?? 0) <= upTo) latest = snapshots.shift();
  if (latest === undefined) {
    return forgets && `S38: records before ${forgets.before} go, and no snapshot is there`;
  }
  const { index, needed } = latest;
  if (forgets?.snapshotIndex !== index) {
    return `S38: the snapshot at ${index} is on disk, and what is before it stays`;
  }
  if (forgets.before <= needed) return undefined;
  return `S38: records before ${forgets.before} go, ${index + 1} is in ${needed}`;
}

/** After `persisted`: what it counts as durable, by the disk itself. */
export function checkDurable(step: CheckedStep, view: Disk): string | undefined {
  const { event, now, is } = step;
  const { durableIndex, log, termToken, currentTerm, votedFor } = is;
  const term = termOf(log, durableIndex);
  if (term !== undefined && !view.holds(durableIndex, term)) {
    return `S38: it takes ${durableIndex} of term ${term} to be on its disk, which has another`;
  }
  const isKnown = view.currentTerm === currentTerm && view.votedFor === votedFor;
  if (termToken === null && !isKnown) {
    return `S38: its disk has term ${view.currentTerm}, not ${currentTerm} and its vote`;
  }
  if (event.type !== 'persisted') return undefined;
  const { upTo, syncMicros = 0 } = event;
  if ((is.unsynced[0]?.token ?? upTo + 1) <= upTo) return 'S38: it waits for what is on its disk';
  const isSlow = SYNCS * syncMicros > is.options.electionMinMicros;
  const { slowDisk } = is;
  if (isSlow !== (slowDisk !== null) || (isSlow && slowDisk?.syncMicros !== syncMicros)) {
    return `S38: a sync takes ${syncMicros} µs, it reckons with ${slowDisk?.syncMicros}`;
  }
  if (slowDisk !== null && slowDisk.until <= now) return 'S38: it forgets at once that it is slow';
  if (is.unsynced.length > 0 || durableIndex === log.lastIndex) return undefined;
  return `S38: all is written, and ${durableIndex} of ${log.lastIndex} counts as durable`;
}
