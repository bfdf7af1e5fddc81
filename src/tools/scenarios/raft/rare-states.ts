/**
 * Counts the rare states that a batch of seeds should reach. A state that is never reached points
 * to dead code or a weak workload.
 */
import { isJoint, isVoter } from '../../../../machines/raft/configuration.js';
import { hasLiveLeader } from '../../../../machines/raft/election.js';
import { quorumIndex } from '../../../../machines/raft/leadership.js';
import { configurationIndex } from '../../../../machines/raft/log-metadata.js';
import type { RaftEvent } from '../../../../machines/raft/messages.js';
import { holdsLease } from '../../../../machines/raft/reads.js';
import { configurationOf, type RaftContext } from '../../../../machines/raft/state.js';
import type { Simulation } from '../../sim/simulation.js';
import { FAULT_SCRIPT_STATES } from './fault-scripts.js';
import type { Step } from './targeted-faults.js';

/** Tests a node's state before and after a step. */
type Test = (was: RaftContext, is: RaftContext, now: number) => boolean;

const hasNewSnapshot: Test = (was, is) => is.log.snapshot.index > was.log.snapshot.index;

/** The rare states that each type of event can lead to. */
const BY_EVENT: Partial<Record<RaftEvent['type'], Readonly<Record<string, Test>>>> = {
  appendEntries: {
    'configuration truncated': (was, is) =>
      configurationIndex(is.log) < configurationIndex(was.log),
    'joint configuration entered': (was, is) =>
      isJoint(configurationOf(is)) && !isJoint(configurationOf(was)),
    'log truncated by ten entries or more': (was, is) => was.log.lastIndex - is.log.lastIndex >= 10,
  },
  appendResult: {
    'Figure 8: an older entry on a majority, not committed': (_, is) =>
      is.commitIndex < (is.leader?.startIndex ?? 0) && quorumIndex(is) > is.commitIndex,
    'leader removed itself': (was, is) =>
      was.leader !== null && is.leader === null && !isVoter(configurationOf(is), is.id),
  },
  changeRequested: { 'change waits for learners': (_, is) => is.leader?.change != null },
  heartbeatTimer: {
    'check-quorum made a leader give up': (was, is) => was.leader !== null && is.leader === null,
    'transfer timed out': (was, is) => was.leader?.transfer != null && is.leader?.transfer === null,
  },
  installSnapshot: {
    'snapshot installed': hasNewSnapshot,
    'snapshot kept the entries after it': (was, is, now) =>
      hasNewSnapshot(was, is, now) && is.log.lastIndex > is.log.snapshot.index,
  },
  preVote: {
    'pre-vote refused because the leader is alive': (was, _, now) => hasLiveLeader(was, now),
  },
  preVoteResult: {
    'pre-candidate caught up with a later term': (was, is) =>
      is.currentTerm > was.currentTerm && is.votedFor === null,
  },
  propose: { 'proposal during a transfer': (was) => was.leader?.transfer != null },
  readsRequested: {
    'lease read': (_, is, now) => holdsLease(is, now),
    'read before the first commit waited': (_, is) => (is.leader?.early.length ?? 0) > 0,
  },
  snapshotTaken: {
    'snapshot taken': hasNewSnapshot,
    'log retained for a follower': (_, is) => is.retention !== null,
  },
  transferRequested: { 'transfer begun': (_, is) => is.leader?.transfer != null },
  voteResult: {
    'elected in a joint configuration': (was, is) =>
      was.leader === null && is.leader !== null && isJoint(configurationOf(was)),
    'elected with a tail of two older terms': (was, is) =>
      was.leader === null &&
      is.leader !== null &&
      (was.log.runs.at(-1)?.[1] ?? 0) > was.commitIndex + 1,
  },
};

/** All rare states, including those that the checker and the clients count. */
export const RARE_STATES: readonly string[] = [
  ...FAULT_SCRIPT_STATES,
  ...Object.values(BY_EVENT).flatMap((tests) => Object.keys(tests)),
  'accepted proposal replaced',
  'entry replaced on disk',
  'linearizable read',
  'vote split',
];

export function countRareStates(sim: Simulation, { before, event, after }: Step): void {
  if (before === undefined) return;
  const tests = BY_EVENT[event.type];
  for (const name in tests) {
    if (tests[name]?.(before.context, after.context, event.now)) sim.sometimes(`raft: ${name}`);
  }
}
