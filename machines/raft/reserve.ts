/**
 * Followers in reserve. A quorum is enough to commit an entry and to confirm a read, so a leader
 * sends news at once only to as many followers as make one with it. The others are in reserve: they
 * get the same entries some milliseconds later (`reserveMicros`), gathered, at a fraction of the
 * messages and disk writes. After each heartbeat, which goes to all, and when the quorum has not
 * answered by then, everybody is asked, and those who answer first are chosen. (For Paxos the first
 * half is known as "thrifty": Moraru, Andersen, Kaminsky, "There Is More Consensus in Egalitarian
 * Parliaments", SOSP 2013.)
 */
import { isQuorum, isVoter, type NodeId } from './configuration.js';
import type { EventOf } from './messages.js';
import { confirmedRound } from './reads.js';
import { awaitReserve, progressOf, replicateAll } from './replication.js';
import {
  chain,
  configurationOf,
  leaderOf,
  type RaftContext,
  type Reached,
  type Result,
  withLeader,
} from './state.js';

/** At each beat everybody is asked again, and the quickest are found anew. */
export function beginRace(context: RaftContext): RaftContext {
  if (context.options.reserveMicros === 0) return context;
  // The beat's own round says nothing about disks, and is answered by those with nothing to do.
  const race = { lastIndex: context.log.lastIndex, round: leaderOf(context).round + 1 };
  return withLeader(context, { reserve: [], race });
}

/**
 * When something that all were asked for is committed, or a read confirmed, those who have made the
 * quorum are found: from now on the others are in reserve. Not while new voters learn the log, or
 * the next leader does: they are not to be kept waiting.
 */
export function endRace(context: RaftContext): Result {
  const { race, progress, change, transfer } = leaderOf(context);
  if (race === null || change !== null || transfer !== null) return [context, []];
  const reached = { lastIndex: context.commitIndex, round: confirmedRound(context) };
  const isOver = reached.lastIndex > race.lastIndex || reached.round > race.round;
  if (!isOver) return [context, []];
  // The others have committed it without this disk: they are all needed.
  if (!has(context, context.id, reached)) return [withLeader(context, { race: null }), []];
  const configuration = configurationOf(context);
  const isAble = (id: NodeId) => isVoter(configuration, id) && has(context, id, reached);
  if (!isQuorum(configuration, isAble)) return [context, []];
  const reserve = progress.map((entry) => entry[0]).filter((id) => !isAble(id));
  return [withLeader(context, { reserve, race: null }), []];
}

/** Whether that node has so much on its disk, and has answered that round. */
function has(context: RaftContext, id: NodeId, { lastIndex, round }: Reached): boolean {
  if (id === context.id) return context.durableIndex >= lastIndex;
  const progress = progressOf(leaderOf(context), id);
  return progress !== undefined && progress.matchIndex >= lastIndex && progress.round >= round;
}

/** Everybody hears everything at once, until the race after the next beat. */
export function dissolveReserve(context: RaftContext): RaftContext {
  return withLeader(context, { reserve: [] });
}

/**
 * The reserve is sent what it lacks. If the others have not done their part, everybody is asked,
 * and it is a race again.
 */
export function catchUpReserve(context: RaftContext, _event: EventOf<'reserveTimer'>): Result {
  const { awaited, reads, reserve } = leaderOf(context);
  const fired = withLeader(context, { awaited: null });
  if (awaited === null || reserve.length === 0) return [fired, []];
  const isDone = isQuorum(configurationOf(context), (id) => {
    return !reserve.includes(id) && has(context, id, awaited);
  });
  if (!isDone) {
    const race = { lastIndex: context.commitIndex, round: confirmedRound(context) };
    return replicateAll(withLeader(fired, { reserve: [], race }), 'round');
  }
  const isIdle = reads.length === 0 && context.commitIndex === context.log.lastIndex;
  return isIdle ? sendToReserve(fired) : chain(sendToReserve(fired), awaitReserve);
}

/** Sends what was kept back, and leaves the reserve as it is. */
export function sendToReserve(context: RaftContext): Result {
  const { reserve } = leaderOf(context);
  if (reserve.length === 0) return [context, []];
  const [sent, effects] = replicateAll(dissolveReserve(context), 'news');
  return [withLeader(sent, { reserve }), effects];
}
