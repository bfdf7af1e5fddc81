/**
 * S39: each role has exactly its own timers, whatever the previous role was. A follower without an
 * election timer would never replace a dead leader, and a leader without a heartbeat timer would be
 * deposed (thesis §3.4).
 */

import type { RaftEffect } from '../../../../../../machines/raft/effects.js';
import type { RaftContext } from '../../../../../../machines/raft/state.js';
import type { Memory } from './memory.js';
import { type CheckedStep, configurationOf, shortestSilence } from './step.js';

export function checkTimers(step: CheckedStep, memory: Memory): string | undefined {
  const { was, wasRole, is, role, now } = step;
  const { election, heartbeat, reserve } = memory.timers;
  if (role === 'leader') {
    const { heartbeatMicros } = is.options;
    if (heartbeat === undefined || heartbeat > now + heartbeatMicros) {
      return `S39: a leader whose next heartbeat is due at ${heartbeat}, it is ${now}`;
    }
    const isAwaited = is.leader?.awaited !== null;
    return isAwaited === (reserve !== undefined)
      ? undefined
      : `S39: the reserve's timer: ${reserve}`;
  }
  if (heartbeat !== undefined || reserve !== undefined)
    return `S39: a ${role} with a leader's timer`;
  if (election === undefined) return `S39: a ${role} without an election timer`;
  if (is.electionTimerAt === null || election > Math.max(is.electionDeadline, now + 1)) {
    return `S39: the election timer fires at ${election}, not by ${is.electionDeadline}`;
  }
  // Who has stood, or led, or hears of a new term, may wait for another leader from then on.
  const isAnew = role !== wasRole || is.currentTerm !== was.currentTerm;
  if (isAnew) memory.patientSince = now;
  // Or a candidate that cannot win would keep those who can from standing (thesis §3.4).
  const mayMove = memory.waitsSince === now || (isAnew && was.electionDeadline <= now);
  const { type } = step.event;
  const isRival = type === 'requestVote' && role === 'candidate' && is.options.staggeredElections;
  // A scheduled early campaign replaces the minimum timeout, which may have been shorter.
  const isScheduled = memory.mayCampaignEarly && is.electionMicros !== null;
  if (is.electionDeadline > was.electionDeadline && !mayMove && !isRival && !isScheduled) {
    if (type !== 'electionTimer') return `S39: ${type} has put off its election`;
  }
  if (isScheduled) return undefined;
  const isOverdue = isAnew && role === 'follower' && was.electionDeadline <= now;
  if (beginsTimeout(step) || isOverdue) {
    const isWhole = is.electionDeadline === now + shortestSilence(is, now);
    if (!isWhole || is.electionMicros !== null) return 'S39: its time-out does not begin anew';
  }
  const { electionMinMicros, electionMaxMicros } = is.options;
  const least = memory.waitsSince + electionMinMicros;
  if (is.electionDeadline < least) return `S39: its time-out is over before ${least}`;
  if (isLed(step) && is.votersSyncMicros > 0) return 'S39: it has a leader, and waits for voters';
  const most = memory.patientSince + electionMaxMicros;
  if (is.electionDeadline <= most || memory.isStretched(is)) return undefined;
  return `S39: its time-out is over at ${is.electionDeadline} only, not by ${most}`;
}

function isLed({ event, is }: CheckedStep): boolean {
  const isLeading = event.type === 'appendEntries' || event.type === 'installSnapshot';
  return isLeading && event.term === is.currentTerm;
}

/** Only the timer that draws the rest of a time-out changes it and begins no new one. */
function beginsTimeout(step: CheckedStep): boolean {
  const { event, was, is } = step;
  if (event.type === 'electionTimer' && was.electionMicros === null) return false;
  const isSame =
    is.electionDeadline === was.electionDeadline && is.electionMicros === was.electionMicros;
  return !isSame || isLed(step);
}

/** A leader's timers take as long as the options say. */
export function checkDelay(
  { is: { options } }: CheckedStep,
  { timer, delayMicros }: Extract<RaftEffect, { type: 'setTimer' }>,
): string | undefined {
  if (timer === 'election') return undefined;
  const wanted = timer === 'heartbeat' ? options.heartbeatMicros : options.reserveMicros;
  return delayMicros === wanted ? undefined : `S39: the ${timer}'s timer takes ${delayMicros} µs`;
}

/** Whoever asks for votes waits as long as the slowest disk among those who answer needs. */
export function checkPatience({ event, was, wasRole, is, role }: CheckedStep): string | undefined {
  const asks = event.type === 'voteResult' ? 'candidate' : 'preCandidate';
  if (wasRole !== asks || role !== asks) return undefined;
  const told = ('syncMicros' in event ? event.syncMicros : undefined) ?? 0;
  if (is.votersSyncMicros === Math.max(was.votersSyncMicros, told)) return undefined;
  return `S39: a voter's sync takes ${told} µs, it reckons with ${is.votersSyncMicros}`;
}

/** Voters that begin together wait for no leader, and do not all stand at once. */
export function checkFirstTimer(is: RaftContext, now: number): string | undefined {
  const place = configurationOf(is).voters.indexOf(is.id);
  if (place < 0 || is.log.lastIndex > 0) return undefined;
  const micros = Math.round(Math.min(1, place / 4) * is.options.electionMinMicros);
  return is.electionDeadline === now + micros
    ? undefined
    : `S39: it is to stand after ${micros} µs`;
}

/** A life begins with a timer for its time-out, and is loyal only to a lease that it may owe. */
export function checkBoot(is: RaftContext, now: number, memory: Memory): string | undefined {
  const { electionDeadline, electionMicros, contactAt } = is;
  const { election } = memory.timers;
  if (
    electionMicros !== electionDeadline - now ||
    election !== Math.max(electionDeadline, now + 1)
  ) {
    return `S39: its first time-out is over at ${electionDeadline}, its timer at ${election}`;
  }
  const isBound = memory.heardAt === now;
  if (isBound === (contactAt !== null) || !configurationOf(is).voters.includes(is.id))
    return undefined;
  return `S32: it begins as if it had ${isBound ? 'never' : 'just'} heard a leader`;
}
