/**
 * Detects a silent leader before the election timeout. A machine that freezes, or loses power or
 * its network, closes no connection, so the host sends no failure hint.
 *
 * When the leader's next message is late, the follower probes the leader. If the answer is late
 * too, the follower acts as it does on an uncertain failure hint (`failover.ts`). Pre-vote
 * therefore keeps the leader unless a majority finds it silent.
 *
 * The follower learns how long to wait from the leader's earlier answers (`answer-delays.ts`).
 *
 * An answer does not restart the election timeout, which thus remains the upper bound. A node that
 * has stepped down may answer a probe exactly as a leader does.
 */
import { learnedWait, withDelay, withPause } from './answer-delays.js';
import type { NodeId } from './configuration.js';
import { probeLeader } from './failover.js';
import type { EventOf, Micros } from './messages.js';
import { chain, draftOf, type RaftContext, type Result, type SilenceDetector } from './state.js';

/** After this many messages in quick succession, the follower expects the next one as quickly. */
const BUSY_STREAK = 3;
/** A new follower takes this many samples even in an idle group. */
const FIRST_SAMPLES = 3;

interface Timed {
  readonly now: Micros;
}

/** With lease reads, a follower must wait for the lease, which lasts for an election timeout. */
export function detectsSilence({ options }: RaftContext): boolean {
  const { silenceMicros = 0, failureHints, preVote, checkQuorum, leaseReads } = options;
  return silenceMicros > 0 && failureHints && preVote && checkQuorum && !leaseReads;
}

/** A message is late after this delay. It is also the shortest wait for the answer to a probe. */
function toleranceMicros({ options }: RaftContext): Micros {
  return Math.ceil((options.silenceMicros ?? 0) / 2);
}

function answerTimeout(context: RaftContext, now: Micros): Micros {
  const { silence, leaderId } = context;
  return Math.max(toleranceMicros(context), learnedWait(silence.delays, leaderId, now));
}

/** When the leader's next message is late. A leader that is not busy sends only heartbeats. */
function lateAt(context: RaftContext): Micros {
  const { messageAt, streak } = context.silence;
  const intervalMicros = streak < BUSY_STREAK ? context.options.heartbeatMicros : 0;
  return messageAt + intervalMicros + toleranceMicros(context);
}

/**
 * Whether this node follows a leader that is known to answer well within the election timeout. On a
 * slow network, only that timeout applies.
 */
function expectsQuickAnswer(context: RaftContext, now: Micros): boolean {
  const { options, silence, leader, leaderId, contactAt } = context;
  if (silence.delays.samples === 0) return false;
  if (leader !== null || leaderId === null || contactAt === null) return false;
  const lateMicros = options.heartbeatMicros + toleranceMicros(context);
  return lateMicros + answerTimeout(context, now) < options.electionMinMicros;
}

/**
 * Whether this node expects messages from its leader. A sleeping leader sends none. The expectation
 * ends with the election timeout, or a removed learner would probe forever.
 */
export function isWatching(context: RaftContext, now: Micros): boolean {
  const { isAsleep, contactAt, options } = context;
  const hasTimedOut = now >= (contactAt ?? 0) + options.electionMinMicros;
  return !isAsleep && !hasTimedOut && expectsQuickAnswer(context, now);
}

export function isLeaderLate(context: RaftContext, now: Micros): boolean {
  return isWatching(context, now) && now >= lateAt(context);
}

/**
 * Whether to probe the leader because a client, a peer or the host is looking for it. The follower
 * then does not wait for the next heartbeat, which never comes in a sleeping group.
 */
export function isLeaderQuiet(context: RaftContext, now: Micros): boolean {
  const quietMicros = now - context.silence.messageAt;
  return expectsQuickAnswer(context, now) && quietMicros >= toleranceMicros(context);
}

/**
 * Whether the timer fired so late that this node must have been paused. The answer may then be
 * waiting in a socket, or the leader may have been paused too.
 */
export function wasPaused(context: RaftContext, now: Micros): boolean {
  const lateMicros = now - (context.silence.timerAt ?? now);
  return isWatching(context, now) && lateMicros > toleranceMicros(context) / 4;
}

/** A leader refuses a probe. Its answer also counts after it has been replaced by mistake. */
export function isProbeAnswer({ silence }: RaftContext, event: EventOf<'preVoteResult'>): boolean {
  return event.from === silence.probed && !event.isGranted;
}

/**
 * Records a message from the leader. Once per election timeout it also sends a probe, so that the
 * follower knows the round-trip time before any message is late. After the first samples, a mere
 * heartbeat causes no probe, because the leader may have just fallen asleep and would wake again.
 */
export function noteLeaderMessage(
  context: RaftContext,
  event: EventOf<'appendEntries' | 'installSnapshot'>,
): Result {
  const { now } = event;
  const { silence, leaderId } = context;
  if (leaderId === null) return [context, []];
  const isQuick = now - silence.messageAt < toleranceMicros(context);
  const streak = isQuick ? Math.min(silence.streak + 1, BUSY_STREAK) : 0;
  const noted = withDetector(context, { messageAt: now, streak });
  const hasEntries = event.type === 'appendEntries' && event.count > 0;
  const { samples } = silence.delays;
  const maySample = hasEntries || samples < FIRST_SAMPLES;
  // The detector does nothing without a sample, so the first probe is repeated until it is
  // answered.
  const isDue = samples === 0 || (maySample && !hasRecentProbe(noted, now));
  if (!isDue) return awaitMessage(noted, now);
  return chain(sendProbe(noted, now), (next) => awaitMessage(next, now));
}

/** Probes the leader, and sets the timer for its answer. */
export function probeLateLeader(context: RaftContext, { now }: Timed): Result {
  const probed = sendProbe(withDetector(context, { streak: 0 }), now);
  return chain(probed, (next) => setTimer(next, now + answerTimeout(next, now), now));
}

/** Learns from an answer. A delay of a whole election timeout was a failure, and is not learned. */
export function learnDelay(context: RaftContext, { now }: Timed): Result {
  const { delays, probed, probedAt } = context.silence;
  const answered = withDetector(context, { probed: null, messageAt: now });
  if (!hasRecentProbe(context, now)) return awaitMessage(answered, now);
  const micros = now - (probedAt as Micros);
  const learned =
    probed === context.leaderId
      ? withDelay(delays, micros, now)
      : withPause(delays, probed as NodeId, micros, now);
  return awaitMessage(withDetector(answered, { delays: learned }), now);
}

/**
 * Called when this node's writes have become durable. A thread that blocks on its disk reads no
 * answer, so a long write without any message from the leader does not count toward the delay.
 */
export function excludeOwnWrite(context: RaftContext, now: Micros): SilenceDetector {
  const { silence, unsynced } = context;
  const writtenAt = unsynced[0]?.at;
  if (silence.probed === null || writtenAt === undefined) return silence;
  if (silence.messageAt > writtenAt || now - writtenAt < toleranceMicros(context)) return silence;
  return { ...silence, probedAt: Math.min(now, (silence.probedAt as Micros) + now - writtenAt) };
}

/** Handles a timer that needs no probe, and sets it again if the node still expects a message. */
export function rearmSilence(context: RaftContext, { now }: Timed): Result {
  return awaitMessage(withDetector(context, { timerAt: null }), now);
}

function hasRecentProbe({ silence, options }: RaftContext, now: Micros): boolean {
  return silence.probedAt !== null && now < silence.probedAt + options.electionMinMicros;
}

/** Answers do not say which probe they belong to, so a delay counts from the earliest one. */
function sendProbe(context: RaftContext, now: Micros): Result {
  const probed = context.leaderId as NodeId;
  const isRepeat = context.silence.probed === probed && hasRecentProbe(context, now);
  const next = isRepeat ? context : withDetector(context, { probed, probedAt: now });
  return [next, [probeLeader(context)]];
}

/** Sets the timer, unless it is already set to fire by the time that the next message is late. */
function awaitMessage(context: RaftContext, now: Micros): Result {
  const { timerAt } = context.silence;
  const at = lateAt(context);
  if ((timerAt !== null && timerAt <= at) || !isWatching(context, now)) return [context, []];
  return setTimer(context, at, now);
}

function setTimer(context: RaftContext, timerAt: Micros, now: Micros): Result {
  const delayMicros = Math.max(1, timerAt - now);
  return [
    withDetector(context, { timerAt }),
    [{ type: 'setTimer', timer: 'silence', delayMicros }],
  ];
}

/** This runs for every append, so it lists the fields instead of spreading them; see `draftOf`. */
function withDetector(context: RaftContext, changes: Partial<SilenceDetector>): RaftContext {
  const { messageAt, streak, probed, probedAt, delays, timerAt } = context.silence;
  const copy = { messageAt, streak, probed, probedAt, delays, timerAt };
  const next = draftOf(context);
  next.silence = Object.assign(copy, changes);
  return next;
}
