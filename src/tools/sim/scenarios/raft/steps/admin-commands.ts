/**
 * Checks operator commands and their replies.
 *
 * S42: leadership is transferred only to a voter that has the whole log, and as soon as it does.
 * Proposals are blocked meanwhile, for at most one election timeout (thesis §3.10).
 *
 * S43: a membership change goes through the right configurations, new voters catch up before they
 * count (thesis §4.2.1, §4.3), and the operator gets the correct result.
 */
import type { Configuration, NodeId } from '../../../../../../machines/raft/configuration.js';
import type { RaftEffect } from '../../../../../../machines/raft/effects.js';
import type { RaftContext } from '../../../../../../machines/raft/state.js';
import type { Memory } from './memory.js';
import {
  answererIn,
  type CheckedStep,
  configurationOf,
  progressIn,
  shortestSilence,
} from './step.js';

type EffectOf<T extends RaftEffect['type']> = Extract<RaftEffect, { type: T }>;

/** A call to campaign at once. */
export function checkCall({ event, was, is }: CheckedStep, to: NodeId): string | undefined {
  const transfer = is.leader?.transfer ?? was.leader?.transfer;
  if (transfer?.target !== to) return `S42: ${to} is called to campaign, and nobody wanted that`;
  if ('from' in event && event.from !== to) return `S42: ${to} is called for news of ${event.from}`;
  // The step may have ended the office, and with it what the leader knew.
  const told = event.type === 'appendResult' && event.from === to ? event.matchIndex : 0;
  const known = progressIn(is, to) ?? progressIn(was, to);
  const has = Math.max(known?.matchIndex ?? 0, told);
  if (has < was.log.lastIndex) {
    return `S42: ${to} is called to campaign with ${has} of ${was.log.lastIndex} entries`;
  }
  // From now on somebody may be elected in spite of a lease.
  return is.leader?.transferStarted === false
    ? `S42: ${to} is called, and leases go on`
    : undefined;
}

/** After each step of a leader: a transfer begins, goes on, or ends. */
export function checkTransfer(step: CheckedStep): string | undefined {
  const { event, now, was, is, effects } = step;
  const before = was.leader?.transfer ?? null;
  const transfer = is.leader?.transfer ?? null;
  if (transfer === null) {
    if (before === null || is.leader === null) return undefined;
    const isOver = event.type === 'heartbeatTimer' && now >= before.deadline;
    return isOver ? undefined : `S42: the transfer to ${before.target} ended by ${event.type}`;
  }
  const { target, deadline } = transfer;
  if (before === null) {
    const { voters } = configurationOf(was);
    const isWanted = event.type === 'transferRequested' && event.target === target;
    if (!isWanted || target === is.id || !voters.includes(target)) {
      return `S42: a transfer to ${target}, by ${event.type}`;
    }
    if (deadline !== now + shortestSilence(was, now)) return `S42: a transfer until ${deadline}`;
  } else if (event.type === 'heartbeatTimer' && now >= deadline) {
    return `S42: the transfer to ${target} was to end by ${deadline}`;
  }
  const isNews = before === null || event.type === 'heartbeatTimer' || answererIn(step) === target;
  if (!isNews || progressIn(is, target)?.matchIndex !== is.log.lastIndex) return undefined;
  const isCalled = effects.some((it) => it.type === 'send' && it.message.type === 'timeoutNow');
  return isCalled ? undefined : `S42: ${target} has all entries, and is not called to campaign`;
}

/** Each request has one answer, and a good one only when it has come true. */
export function checkOutcome(
  { event, was, is }: CheckedStep,
  { waiter, outcome }: EffectOf<'answerAdmin'>,
  memory: Memory,
): string | undefined {
  if (!memory.requests.delete(waiter)) return 'S43: an operator is answered twice';
  if (event.type === 'transferRequested' && outcome.ok && event.target !== is.id) {
    return `S42: done, it says, and ${event.target} does not lead`;
  }
  const change = event.type === 'changeRequested' ? event : was.leader?.change;
  if (!outcome.ok || change == null || change.waiter !== waiter) return undefined;
  const { voters, learners, outgoing } = configurationOf(is);
  const isTrue =
    outgoing.length === 0 &&
    isEqual(voters, change.membership.voters) &&
    isEqual(learners, change.membership.learners) &&
    (is.log.configurations.at(-1)?.[0] ?? 0) <= is.commitIndex;
  return isTrue ? undefined : `S43: done, it says, and the voters are [${voters}]`;
}

/** After any step: nobody is forgotten who has not been answered. */
export function checkPromised({ is }: CheckedStep, { requests }: Memory): string | undefined {
  if (requests.size === 0) return undefined;
  const change = is.leader?.change ?? null;
  const transfer = is.leader?.transfer ?? null;
  const open = (change === null ? 0 : 1) + (transfer === null ? 0 : 1);
  return open === requests.size ? undefined : 'S43: an operator is not answered';
}

/** Proposals that are taken stand in the log where their clients are told. */
export function checkAdmitted(
  { event, was, is }: CheckedStep,
  { first, term, waiters }: EffectOf<'admit'>,
): string | undefined {
  if (was.leader?.transfer !== null) return 'S42: a proposal was taken while office is handed on';
  const isRight =
    event.type === 'propose' &&
    waiters.length === event.count &&
    first === was.log.lastIndex + 1 &&
    is.log.lastIndex === was.log.lastIndex + event.count &&
    term === is.currentTerm;
  return isRight ? undefined : `S42: ${waiters.length} proposals were taken from ${first} on`;
}

/** Who is refused learns who leads. */
export function checkRefused(
  { was, is }: CheckedStep,
  { term, leader, error }: EffectOf<'refuse'>,
): string | undefined {
  const isLeader = was.leader !== null && is.leader !== null;
  const isKnown = leader === (was.leader !== null && !isLeader ? null : is.leaderId);
  if ((term === is.currentTerm || term === was.currentTerm) && isKnown) {
    return isLeader === (error === 'busy') ? undefined : `S42: a leader's refusal: ${error}`;
  }
  return `S42: refused in term ${term}, and sent to ${leader}`;
}

/**
 * Whoever leads while a joint configuration is committed leaves it, at once; and who is no voter of
 * the committed one leaves its office (thesis §4.2.2, §4.3).
 */
export function checkJoint(is: RaftContext): string | undefined {
  const { log, commitIndex, leader } = is;
  if (leader === null) return undefined;
  const at = log.configurations.at(-1) as (typeof log.configurations)[number];
  const index = at[0];
  const { outgoing, voters } = at[1];
  if (commitIndex < index || commitIndex < leader.startIndex) return undefined;
  if (outgoing.length > 0) return `S43: the joint configuration at ${index} stays`;
  return voters.includes(is.id) ? undefined : 'S43: it leads, and is no voter any more';
}

/** A leader appends a configuration. */
export function checkChange({ was, is }: CheckedStep): string | undefined {
  const [a, b] = [was.log.configurations.at(-1), is.log.configurations.at(-1)];
  if (a === undefined || b === undefined || was.leader === null || b[0] <= was.log.lastIndex) {
    return undefined;
  }
  const [from, to] = [a[1], b[1]];
  const detail = `S43: from ${JSON.stringify(from)} to ${JSON.stringify(to)}`;
  if (is.commitIndex < Math.max(a[0], was.leader.startIndex)) {
    return `S17: new members before those at ${a[0]}, and an entry of its term, are committed`;
  }
  if (from.outgoing.length > 0) return isLeft(from, to) ? undefined : detail;
  const wanted = was.leader.change?.membership ?? is.leader?.change?.membership;
  if (wanted === undefined) return `${detail}, which nobody wanted`;
  const newcomers = wanted.voters.filter((id) => !from.voters.includes(id));
  if (to.outgoing.length === 0) {
    // Those who are to vote learn first; or only learners change.
    const isSame = isEqual(from.voters, to.voters);
    const learns = (id: NodeId) => to.learners.includes(id);
    if (isSame && isEqual(from.learners, to.learners)) return `${detail}, which is the same`;
    const isAsked =
      newcomers.length > 0 ? newcomers.every(learns) : isEqual(to.learners, wanted.learners);
    return isSame && isAsked ? undefined : detail;
  }
  const isRight =
    isEqual(to.outgoing, from.voters) &&
    !isEqual(to.voters, from.voters) &&
    isEqual(to.voters, wanted.voters) &&
    isEqual([...to.learners, ...to.learnersNext], wanted.learners);
  if (!isRight) return detail;
  // Whoever has never answered is not near the end of a log, however short that is.
  const keepsUp = (id: NodeId) => [was, is].some((it) => progressIn(it, id)?.mode === 'replicate');
  const late = newcomers.find((id) => !keepsUp(id) || !hasCaughtUp(was, is, id));
  return late === undefined ? undefined : `S43: ${late} is to vote, and has not caught up`;
}

function hasCaughtUp(was: RaftContext, is: RaftContext, id: NodeId): boolean {
  const has = progressIn(is, id)?.matchIndex ?? 0;
  return has + was.options.catchUpEntries >= was.log.lastIndex;
}

/** What a joint configuration ends in. */
function isLeft(joint: Configuration, to: Configuration): boolean {
  const learners = [...joint.learners, ...joint.learnersNext];
  return (
    to.outgoing.length === 0 && isEqual(to.voters, joint.voters) && isEqual(to.learners, learners)
  );
}

function isEqual(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && a.every((id) => b.includes(id));
}

/** After any step: a change waits only for a commit, or for new voters that learn the log. */
export function checkAwaited(is: RaftContext): string | undefined {
  const { leader, commitIndex, log } = is;
  if (leader?.change == null) return undefined;
  const awaited = Math.max(leader.startIndex, log.configurations.at(-1)?.[0] ?? 0);
  if (commitIndex < awaited) return undefined;
  const { voters, learners } = configurationOf(is);
  const newcomers = leader.change.membership.voters.filter((id) => !voters.includes(id));
  const lags = (id: NodeId) => progressIn(is, id)?.mode !== 'replicate' || !hasCaughtUp(is, is, id);
  const learns = newcomers.every((id) => learners.includes(id)) && newcomers.some(lags);
  return learns ? undefined : 'S43: no new voter lags, and the change waits';
}
