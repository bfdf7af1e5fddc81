/** The guards of the Raft statechart, keyed by their names in `machine.ts`. */
import { isJoint } from './configuration.js';
import {
  canCampaign,
  hasLiveLeader,
  hasVotes,
  isBetterCandidate,
  isRival,
  shouldWithdraw,
} from './election.js';
import { isEarlyRefusal, isLeaderAnswer, isUsableHint } from './failover.js';
import { lacksQuorum } from './leadership.js';
import { isCatchingUp, isRemoved } from './membership.js';
import type { EventOf, RaftEvent } from './messages.js';
import {
  detectsSilence,
  isLeaderLate,
  isLeaderQuiet,
  isProbeAnswer,
  isWatching,
  wasPaused,
} from './silence.js';
import { hasBeenIdle, isInSync } from './sleep.js';
import { configurationOf, type RaftContext } from './state.js';
import { isTransferOver, mayTransfer } from './transfer.js';

export interface Guarded {
  readonly context: RaftContext;
  readonly event: RaftEvent;
}

function termOf(event: RaftEvent): number {
  return (event as { term: number }).term;
}

function isNewer({ context, event }: Guarded): boolean {
  return termOf(event) > context.currentTerm;
}

/**
 * Whether the election timeout has expired and the node may campaign. The node does not start an
 * election until its current term is on disk, because the next term would wait for the same disk.
 */
function isDue({ context, event }: Guarded): boolean {
  const { now } = event as EventOf<'electionTimer'>;
  const isOver = context.electionMicros !== null && now >= context.electionDeadline;
  return isOver && context.termToken === null && canCampaign(context);
}

export const GUARDS = {
  isNewerTerm: isNewer,
  isStaleTerm: ({ context, event }: Guarded) => termOf(event) < context.currentTerm,
  /** A granted pre-vote echoes the proposed term. Only a rejection carries the voter's term. */
  isNewerRefusal: (it: Guarded) => {
    return !(it.event as EventOf<'preVoteResult'>).isGranted && isNewer(it);
  },
  hasLiveLeader: ({ context, event }: Guarded) => {
    const { isTransfer, now } = event as EventOf<'requestVote'>;
    return !isTransfer && hasLiveLeader(context, now);
  },
  isElectionDue: isDue,
  isPreVoteDue: (it: Guarded) => isDue(it) && it.context.options.preVote,
  mayTakeOver: ({ context, event }: Guarded) => {
    return termOf(event) === context.currentTerm && canCampaign(context);
  },
  isLeaderDead: ({ context, event }: Guarded) => {
    const hint = event as EventOf<'leaderDown'>;
    return hint.isCertain && isUsableHint(context, hint);
  },
  isLeaderSuspect: ({ context, event }: Guarded) => {
    return isUsableHint(context, event as EventOf<'leaderDown'>);
  },
  isLeaderAnswer: ({ context, event }: Guarded) => {
    return isLeaderAnswer(context, event as EventOf<'preVoteResult'>);
  },
  isEarlyRefusal: ({ context, event }: Guarded) => {
    return isEarlyRefusal(context, event as EventOf<'preVoteResult'>);
  },
  isBetterCandidate: ({ context, event }: Guarded) => {
    return isBetterCandidate(context, event as EventOf<'preVote'>);
  },
  /** A follower that knows no leader may have just voted, and must let that election finish. */
  isBetterSuccessor: ({ context, event }: Guarded) => {
    return context.leaderId !== null && isBetterCandidate(context, event as EventOf<'preVote'>);
  },
  shouldWithdraw: ({ context, event }: Guarded) => {
    return shouldWithdraw(context, event as EventOf<'preVote'>);
  },
  isRival: ({ context, event }: Guarded) => isRival(context, event as EventOf<'requestVote'>),
  hasVotes: ({ context }: Guarded) => hasVotes(context),
  lacksQuorum: ({ context, event }: Guarded) => {
    return lacksQuorum(context, (event as EventOf<'heartbeatTimer'>).now);
  },
  isRemoved: ({ context }: Guarded) => isRemoved(context),
  mayTransfer: ({ context, event }: Guarded) => {
    return mayTransfer(context, event as EventOf<'transferRequested'>);
  },
  isTransferOver: ({ context }: Guarded) => isTransferOver(context),
  isJoint: ({ context }: Guarded) => isJoint(configurationOf(context)),
  isSimple: ({ context }: Guarded) => !isJoint(configurationOf(context)),
  isCatchingUp: ({ context }: Guarded) => isCatchingUp(context),
  hasCaughtUp: ({ context }: Guarded) => !isCatchingUp(context),
  isReceiving: ({ context }: Guarded) => context.incoming !== null,
  isNotReceiving: ({ context }: Guarded) => context.incoming === null,
  hasBeenIdle: ({ context, event }: Guarded) => {
    return hasBeenIdle(context, (event as EventOf<'heartbeatTimer'>).now);
  },
  isInSync: ({ context, event }: Guarded) => isInSync(context, event as EventOf<'sleep'>),
  /** The replies to a leader's last heartbeat arrive after the leader has fallen asleep. */
  isRejection: ({ event }: Guarded) => !(event as EventOf<'appendResult'>).isSuccess,
  isLeaderMessage: ({ context, event }: Guarded) => {
    return detectsSilence(context) && termOf(event) >= context.currentTerm;
  },
  isProbeAnswer: ({ context, event }: Guarded) => {
    return isProbeAnswer(context, event as EventOf<'preVoteResult'>);
  },
  isLeaderLate: ({ context, event }: Guarded) => isLeaderLate(context, event.now),
  isLeaderQuiet: ({ context, event }: Guarded) => isLeaderQuiet(context, event.now),
  wasPaused: ({ context, event }: Guarded) => wasPaused(context, event.now),
  isWatching: ({ context, event }: Guarded) => isWatching(context, event.now),
  knowsNoLeader: ({ context }: Guarded) => context.leaderId === null,
};
