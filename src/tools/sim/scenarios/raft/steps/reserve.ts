/**
 * S45, thrifty replication: a leader picks the fastest followers that complete a quorum and defers
 * the others. Each chosen follower has shown that it can keep up. If one stops doing so, the leader
 * sends to all followers again (`machines/raft/thrifty.ts`).
 */
import type { NodeId } from '../../../../../../machines/raft/configuration.js';
import type { LeaderState, RaftContext } from '../../../../../../machines/raft/state.js';
import type { Memory } from './memory.js';
import { answererIn, type CheckedStep, configurationOf, isAgreed, progressIn } from './step.js';

/** An entry and a round, as far as somebody has come. */
interface Reached {
  readonly lastIndex: number;
  readonly round: number;
}

/** Says who has come so far: on disk, and by what it has answered. */
function reaches(context: RaftContext, { lastIndex, round }: Reached, { followers }: Memory) {
  return (id: NodeId): boolean => {
    if (id === context.id) return context.durableIndex >= lastIndex;
    const matchIndex = progressIn(context, id)?.matchIndex ?? 0;
    return matchIndex >= lastIndex && (followers.get(id)?.round ?? 0) >= round;
  };
}

/**
 * The reserve's timer has fired. If a quorum has had all that was kept back, the reserve gets it
 * too; if not, everybody is asked.
 */
export function checkReserve(
  { was, is, effects }: CheckedStep,
  memory: Memory,
): string | undefined {
  const { awaited, deferred } = was.leader as LeaderState;
  if (awaited === null || is.leader === null) return undefined;
  if (deferred.length === 0) {
    const isIdle = effects.length === 0 && is.leader.selection === was.leader?.selection;
    return isIdle ? undefined : 'S45: nobody is in reserve, and its timer has something done';
  }
  const has = reaches(was, awaited, memory);
  const isDone = isAgreed(configurationOf(was), (id) => !deferred.includes(id) && has(id));
  if (isDone) {
    if (is.leader.deferred !== deferred) return 'S45: the reserve has gone';
    // The quorum may still fail at what is under way.
    const isOpen = is.leader.reads.length > 0 || is.commitIndex < is.log.lastIndex;
    return isOpen === (is.leader.awaited !== null) ? undefined : 'S45: a timer too many or few';
  }
  const isAsked = (id: NodeId) => effects.some((it) => 'to' in it && it.to === id);
  const isRight =
    is.leader.selection?.lastIndex === is.commitIndex &&
    is.leader.deferred.length === 0 &&
    deferred.every(isAsked);
  return isRight
    ? undefined
    : `S45: no quorum has ${awaited.lastIndex}, and [${deferred}] are not asked`;
}

/** The reserve's timer is armed for all that there is at that moment. */
export function checkWaitedFor({ was, is }: CheckedStep): string | undefined {
  const awaited = is.leader?.awaited;
  if (awaited == null || awaited === was.leader?.awaited) return undefined;
  const isRight =
    awaited.lastIndex >= was.log.lastIndex && awaited.round >= (was.leader?.round ?? 0);
  return isRight ? undefined : `S45: its timer waits only for ${JSON.stringify(awaited)}`;
}

/** Each heartbeat begins a race for what comes after it. */
export function checkStart({ is: { leader, log, options } }: CheckedStep): string | undefined {
  if (leader === null) return undefined;
  const { selection, deferred, round } = leader;
  const isBegun = selection?.lastIndex === log.lastIndex && selection.round === round;
  const isRight =
    deferred.length === 0 && (options.reserveMicros === 0 ? selection === null : isBegun);
  return isRight ? undefined : `S45: a heartbeat begins the race ${JSON.stringify(selection)}`;
}

/** What is committed, and the latest round that a quorum has answered. */
function reachedBy(is: RaftContext, { round }: LeaderState, { followers }: Memory): Reached {
  const configuration = configurationOf(is);
  let latest = 0;
  const consider = (candidate: number): void => {
    const answers = (id: NodeId) => id === is.id || (followers.get(id)?.round ?? 0) >= candidate;
    if (candidate > latest && isAgreed(configuration, answers)) latest = candidate;
  };
  consider(round);
  for (const it of followers.values()) consider(it.round);
  return { lastIndex: is.commitIndex, round: latest };
}

/** All are asked, and somebody has answered, the own disk perhaps. */
export function checkRace(step: CheckedStep, memory: Memory): string | undefined {
  const { event, was, is } = step;
  const isNews = event.type === 'persisted' || answererIn(step) !== undefined;
  const before = was.leader;
  const office = is.leader;
  if (!isNews || before === null || before.selection === null || office === null) return undefined;
  // Who learns, or is to lead, is not kept waiting; who has just joined is not known yet.
  if (before.change !== null || before.transfer !== null) {
    const goesOn = office.change !== null || office.transfer !== null;
    const isChosen = goesOn && office.deferred.length > 0;
    return isChosen ? `S45: [${office.deferred}] are kept waiting` : undefined;
  }
  if (was.log.configurations !== is.log.configurations) return undefined;
  const { selection } = before;
  // Most answers decide nothing.
  const isFar =
    is.commitIndex <= selection.lastIndex &&
    !office.progress.some((it) => it[1].round > selection.round);
  if (isFar && office.selection === selection && office.progress.length > 0) return undefined;
  const reached = reachedBy(is, office, memory);
  const isOver = reached.lastIndex > selection.lastIndex || reached.round > selection.round;
  const has = reaches(is, reached, memory);
  // Without the own disk the others are all needed.
  const isFound = isOver && (!has(is.id) || isAgreed(configurationOf(is), has));
  if (!isFound)
    return office.selection === selection ? undefined : 'S45: the race ends, and nobody has won';
  if (office.selection !== null)
    return `S45: the race for ${selection.lastIndex} is over, and goes on`;
  return checkChosen(is, office, has);
}

function checkChosen(
  is: RaftContext,
  { deferred, progress }: LeaderState,
  has: (id: NodeId) => boolean,
): string | undefined {
  if (!has(is.id)) return deferred.length === 0 ? undefined : `S45: [${deferred}] are needed`;
  const asked = progress.map((it) => it[0]).filter((id) => !deferred.includes(id));
  const late = asked.find((id) => !has(id));
  if (late !== undefined) return `S45: [${deferred}] are in reserve, and ${late} is late`;
  const { voters, outgoing } = configurationOf(is);
  const votes = (id: NodeId) => voters.includes(id) || outgoing.includes(id);
  const isRight = asked.every(votes) && !deferred.some((id) => votes(id) && has(id));
  return isRight ? undefined : `S45: [${asked}] are asked, and are not the voters who were first`;
}
