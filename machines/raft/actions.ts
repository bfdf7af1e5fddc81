/**
 * The actions of the Raft statechart. Each runs the reducer of the same name, and lists the events
 * that may trigger it.
 */
import { reducerFor } from '../reducer.js';
import type { RaftEffect } from './effects.js';
import type { RaftEvent } from './messages.js';
import type { RaftReducers } from './reducers.js';
import type { RaftContext } from './state.js';

const on = reducerFor<RaftContext, RaftEvent, RaftEffect>();

export function actionsOf(r: RaftReducers) {
  return {
    acceptAppend: on('appendEntries', r.acceptAppend),
    acceptSnapshot: on('installSnapshot', r.acceptSnapshot),
    adoptSurvey: on('votersSurveyed', r.adoptSurvey),
    adoptTerm: on(['voteResult', 'preVoteResult', 'appendResult', 'snapshotResult'], r.adoptTerm),
    answerPreVote: on('preVote', r.answerPreVote),
    answerVote: on('requestVote', r.answerVote),
    askPreVotes: on('*', r.askPreVotes),
    askReads: on('readsRequested', r.askReads),
    avoidFollower: on('wake', r.avoidFollower),
    sendHeartbeats: on('heartbeatTimer', r.sendHeartbeats),
    beginTransfer: on('transferRequested', r.beginTransfer),
    campaign: on('*', r.campaign),
    campaignNow: on('preVote', r.campaignNow),
    catchUpDeferred: on('reserveTimer', r.catchUpDeferred),
    countAppendResult: on('appendResult', r.countAppendResult),
    countOwnDisk: on('persisted', r.countOwnDisk),
    countPreVote: on('preVoteResult', r.countPreVote),
    countSnapshotResult: on('snapshotResult', r.countSnapshotResult),
    countVote: on('voteResult', r.countVote),
    dropElectionTimer: on('electionTimer', r.dropElectionTimer),
    failOnSecondLeader: on(['appendEntries', 'installSnapshot'], r.failOnSecondLeader),
    follow: on('*', r.follow),
    noteDurable: on('persisted', r.noteDurable),
    propose: on('propose', r.propose),
    rearmElection: on('electionTimer', r.rearmElection),
    resetElectionTimeout: on('electionTimer', r.resetElectionTimeout),
    refuse: on(['propose', 'readsRequested'], r.refuse),
    refuseAdmin: on(['transferRequested', 'changeRequested'], r.refuseAdmin),
    refuseTransfer: on('transferRequested', r.refuseTransfer),
    refuseVote: on('requestVote', r.refuseVote),
    rejectStaleAppend: on('appendEntries', r.rejectStaleAppend),
    rejectStaleSnapshot: on('installSnapshot', r.rejectStaleSnapshot),
    repeatPreVote: on('preVoteResult', r.repeatPreVote),
    replaceLeader: on('leaderDown', r.replaceLeader),
    resolveSplitVote: on('requestVote', r.resolveSplitVote),
    suspectLeader: on(['leaderDown', 'silenceTimer'], r.suspectLeader),
    trustLeader: on('preVoteResult', r.trustLeader),
    withdraw: on('preVote', r.withdraw),
    requestChange: on('changeRequested', r.requestChange),
    stepDown: on('*', r.stepDown),
    becomeLeader: on('*', r.becomeLeader),
    takeSnapshot: on('snapshotTaken', r.takeSnapshot),
    reportStatus: on('statusRequested', r.reportStatus),
    fallAsleep: on(['heartbeatTimer', 'sleep'], r.fallAsleep),
    resetIdleTime: on('wake', r.resetIdleTime),
    trackIdleTime: on('heartbeatTimer', r.trackIdleTime),
    wakeUp: on('*', r.wakeUp),
    noteLeaderMessage: on(['appendEntries', 'installSnapshot'], r.noteLeaderMessage),
    probeLateLeader: on('*', r.probeLateLeader),
    learnDelay: on('preVoteResult', r.learnDelay),
    rearmSilence: on('silenceTimer', r.rearmSilence),
  };
}
