/**
 * All reducers, keyed by their action name in the statechart. Production code uses this table as it
 * is. The simulator replaces single reducers with buggy ones, to test that its checkers detect the
 * bugs.
 */
import { acceptAppend, failOnSecondLeader, rejectStaleAppend, trustLeader } from './append.js';
import {
  adoptTerm,
  answerPreVote,
  answerVote,
  askPreVotes,
  campaign,
  campaignNow,
  countPreVote,
  countVote,
  refuseVote,
  withdraw,
} from './election.js';
import { repeatPreVote, replaceLeader, resolveSplitVote, suspectLeader } from './failover.js';
import {
  becomeLeader,
  countAppendResult,
  countOwnDisk,
  sendHeartbeats,
  stepDown,
} from './leadership.js';
import { lastTerm } from './log-metadata.js';
import { adoptSurvey, isOutdated } from './lost-entries.js';
import { requestChange } from './membership.js';
import type { EventOf } from './messages.js';
import { noteDurable } from './persistence.js';
import { askReads } from './reads.js';
import { propose, refuse } from './replication.js';
import { learnDelay, noteLeaderMessage, probeLateLeader, rearmSilence } from './silence.js';
import { fallAsleep, resetIdleTime, trackIdleTime, wakeUp } from './sleep.js';
import {
  acceptSnapshot,
  countSnapshotResult,
  rejectStaleSnapshot,
  takeSnapshot,
} from './snapshot.js';
import { configurationOf, type RaftContext, type Result } from './state.js';
import { avoidFollower, catchUpDeferred } from './thrifty.js';
import { dropElectionTimer, follow, rearmElection, resetElectionTimeout } from './timing.js';
import { beginTransfer, refuseAdmin, refuseTransfer } from './transfer.js';

function reportStatus(context: RaftContext, { waiter }: EventOf<'statusRequested'>): Result {
  const { id, currentTerm, leader, leaderId, commitIndex, log } = context;
  const status = {
    id,
    currentTerm,
    isLeader: leader !== null,
    leader: leaderId,
    commitIndex,
    lastIndex: log.lastIndex,
    firstIndex: log.firstIndex,
    snapshotIndex: context.unsyncedSnapshots[0]?.previousIndex ?? log.snapshot.index,
    configuration: configurationOf(context),
    lastTerm: lastTerm(log),
    isOutdated: isOutdated(context),
  };
  return [context, [{ type: 'answerStatus', waiter, status }]];
}

export const RAFT_REDUCERS = {
  acceptAppend,
  acceptSnapshot,
  adoptSurvey,
  adoptTerm,
  answerPreVote,
  answerVote,
  askPreVotes,
  askReads,
  avoidFollower,
  sendHeartbeats,
  beginTransfer,
  campaign,
  campaignNow,
  catchUpDeferred,
  countAppendResult,
  countOwnDisk,
  countPreVote,
  countSnapshotResult,
  countVote,
  dropElectionTimer,
  failOnSecondLeader,
  follow,
  noteDurable,
  propose,
  rearmElection,
  resetElectionTimeout,
  refuse,
  refuseAdmin,
  refuseTransfer,
  refuseVote,
  rejectStaleAppend,
  rejectStaleSnapshot,
  repeatPreVote,
  replaceLeader,
  requestChange,
  resolveSplitVote,
  suspectLeader,
  trustLeader,
  withdraw,
  stepDown,
  becomeLeader,
  takeSnapshot,
  reportStatus,
  fallAsleep,
  resetIdleTime,
  trackIdleTime,
  wakeUp,
  noteLeaderMessage,
  probeLateLeader,
  learnDelay,
  rearmSilence,
};

export type RaftReducers = typeof RAFT_REDUCERS;
