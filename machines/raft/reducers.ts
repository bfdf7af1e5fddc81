/**
 * All reducers, keyed by their action name in the statechart. Production code uses this table as it
 * is. The simulator replaces single reducers with buggy ones, to test that its checkers detect the
 * bugs.
 */
import { acceptAppend, failOnSecondLeader, rejectStaleAppend } from './append.js';
import {
  adoptTerm,
  answerPreVote,
  answerVote,
  askPreVotes,
  campaign,
  countPreVote,
  countVote,
  refuseVote,
} from './election.js';
import { beat, countAppendResult, countOwnDisk, resign, takeOffice } from './leadership.js';
import { requestChange } from './membership.js';
import type { EventOf } from './messages.js';
import { noteDurable } from './persistence.js';
import { askReads } from './reads.js';
import { propose, refuse } from './replication.js';
import { catchUpReserve } from './reserve.js';
import {
  acceptSnapshot,
  countSnapshotResult,
  rejectStaleSnapshot,
  takeSnapshot,
} from './snapshot.js';
import { configurationOf, type RaftContext, type Result } from './state.js';
import { dropElectionTimer, follow, rearmElection, redraw } from './timing.js';
import { beginTransfer, refuseAdmin, refuseTransfer } from './transfer.js';

function tellStatus(context: RaftContext, { waiter }: EventOf<'statusRequested'>): Result {
  const { id, currentTerm, leader, leaderId, commitIndex, log } = context;
  const status = {
    id,
    currentTerm,
    isLeader: leader !== null,
    leader: leaderId,
    commitIndex,
    lastIndex: log.lastIndex,
    firstIndex: log.firstIndex,
    snapshotIndex: log.snapshot.index,
    configuration: configurationOf(context),
  };
  return [context, [{ type: 'answerStatus', waiter, status }]];
}

export const RAFT_REDUCERS = {
  acceptAppend,
  acceptSnapshot,
  adoptTerm,
  answerPreVote,
  answerVote,
  askPreVotes,
  askReads,
  beat,
  beginTransfer,
  campaign,
  catchUpReserve,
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
  redraw,
  refuse,
  refuseAdmin,
  refuseTransfer,
  refuseVote,
  rejectStaleAppend,
  rejectStaleSnapshot,
  requestChange,
  resign,
  takeOffice,
  takeSnapshot,
  tellStatus,
};

export type RaftReducers = typeof RAFT_REDUCERS;
