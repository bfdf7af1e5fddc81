/**
 * S31: terms. A message from an older term changes nothing. A message from a newer term makes its
 * receiver a follower (thesis §3.3). Otherwise only a campaign starts a new term. A reply to an
 * obsolete request is ignored.
 */
import type { RaftEvent } from '../../../../../../machines/raft/messages.js';
import type { RaftContext } from '../../../../../../machines/raft/state.js';
import { type CheckedStep, configurationOf } from './step.js';

/** The sender's term; a granted pre-vote names one that nobody is in. */
function termTold(event: RaftEvent): number | undefined {
  switch (event.type) {
    case 'appendEntries':
    case 'appendResult':
    case 'installSnapshot':
    case 'snapshotResult':
    case 'requestVote':
    case 'voteResult':
    case 'timeoutNow':
      return event.term;
    case 'preVoteResult':
      return event.isGranted ? undefined : event.term;
    default:
      return undefined;
  }
}

/** Who hears what it is meant for; nobody else makes anything of it. */
function meantFor({ type }: RaftEvent): string | undefined {
  switch (type) {
    case 'appendResult':
    case 'snapshotResult':
    case 'propose':
    case 'readsRequested':
    case 'transferRequested':
    case 'changeRequested':
    case 'heartbeatTimer':
    case 'reserveTimer':
      return 'leader';
    case 'voteResult':
      return 'candidate';
    case 'leaderDown':
      return 'follower';
    case 'statusRequested':
      return 'nobody';
    default:
      return undefined;
  }
}

export function checkTerms(step: CheckedStep): string | undefined {
  const { event, was, wasRole, is, role } = step;
  const told = termTold(event);
  if (told !== undefined && told < was.currentTerm) {
    return unchanged(step, `a ${event.type} of term ${told}, which is over,`);
  }
  if (event.type === 'leaderDown' && event.term !== was.currentTerm) {
    return unchanged(step, `a failure hint for term ${event.term}`);
  }
  const isNewer = told !== undefined && told > was.currentTerm;
  if (!isNewer) {
    const meant = meantFor(event);
    if (meant !== undefined && meant !== wasRole) {
      return unchanged(step, `${event.type}, which changes no ${wasRole},`);
    }
  }
  if (is.currentTerm !== was.currentTerm) return checkNewTerm(step, isNewer ? told : undefined);
  // Who may ignore it is judged with the votes.
  if (isNewer && event.type !== 'timeoutNow' && event.type !== 'requestVote') {
    return `S31: ${event.type} told of term ${told}, and nobody listened`;
  }
  return role === wasRole ? undefined : checkRole(step);
}

/** Only how long a vote takes somewhere may be learnt from an answer that comes too late. */
function unchanged({ was, is, wasRole, role }: CheckedStep, what: string): string | undefined {
  if (role !== wasRole) return `S31: ${what} made a ${role} of a ${wasRole}`;
  if (was === is) return undefined;
  for (const key of Object.keys(was) as (keyof RaftContext)[]) {
    if (was[key] === is[key] || key === 'votersSyncMicros') continue;
    return `S31: ${what} changed ${key}`;
  }
  return undefined;
}

function checkNewTerm(
  { event, was, is, role }: CheckedStep,
  told: number | undefined,
): string | undefined {
  if (told === is.currentTerm && event.type !== 'timeoutNow') {
    if (role !== 'follower') return `S31: a ${role} heard of term ${told}, and stayed one`;
    const leads = event.type === 'appendEntries' || event.type === 'installSnapshot';
    if (is.leaderId === (leads ? event.from : null)) return undefined;
    return `S31: ${event.type} told of term ${told}, and ${is.leaderId} is taken to lead it`;
  }
  const isCalled =
    event.type === 'electionTimer' || event.type === 'timeoutNow' || event.type === 'preVoteResult';
  const stands = role === 'candidate' && is.votedFor === is.id && is.leaderId === null;
  if (isCalled && stands && is.currentTerm === was.currentTerm + 1) return undefined;
  return `S31: ${event.type} led from term ${was.currentTerm} to ${is.currentTerm}, as a ${role}`;
}

/** Within a term. */
function checkRole({ event, wasRole, is, role }: CheckedStep): string | undefined {
  const change = `${wasRole} to ${role}`;
  const isLed = event.type === 'appendEntries' || event.type === 'installSnapshot';
  const isRight =
    (role === 'follower' && wasRole !== 'leader' && isLed) ||
    (role === 'preCandidate' && event.type === 'electionTimer') ||
    (change === 'preCandidate to follower' && event.type === 'preVote') ||
    (role === 'leader' && wasRole === 'candidate') ||
    // Check-quorum is judged by itself.
    (change === 'leader to follower' && (event.type === 'heartbeatTimer' || isRemoved(is)));
  return isRight ? undefined : `S31: ${event.type} led from ${change} within a term`;
}

/** No voter of the configuration that is committed (thesis §4.2.2). */
function isRemoved(context: RaftContext): boolean {
  const { log, commitIndex, id } = context;
  const { voters, outgoing } = configurationOf(context);
  const at = log.configurations.at(-1)?.[0] ?? 0;
  return at <= commitIndex && outgoing.length === 0 && !voters.includes(id);
}
