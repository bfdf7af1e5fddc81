/**
 * The statechart of a Raft node. `machines/raft/README.md` explains how to read it.
 *
 * The first of its five parallel regions, `role`, is Figure 4 of the paper. The others track a
 * membership change, an incoming snapshot, sleep, and the leader's silence. The `description` of a
 * transition is the phrase on its arrow in the overview.
 */
import { setup } from 'xstate';
import { BOUNDED } from '../reducer.js';
import { actionsOf } from './actions.js';
import type { RaftEffect } from './effects.js';
import { GUARDS } from './guards.js';
import type { RaftEvent } from './messages.js';
import { RAFT_REDUCERS, type RaftReducers } from './reducers.js';
import { initialContext, type RaftContext, type RaftInput } from './state.js';
import {
  leaderMessage,
  leaderWanted,
  probeAnswer,
  secondary,
  takeOver,
  toFollower,
  trustOnResponse,
  wakeOnMessage,
  wakeOnRequest,
  wakeOnSuspicion,
  yieldToAppend,
  yieldToNewerTerm,
  yieldToSnapshot,
} from './transitions.js';

export const raftMachine = setup({
  types: {} as RaftTypes,
  guards: GUARDS,
  actions: actionsOf(RAFT_REDUCERS),
}).createMachine({
  id: 'raft',
  meta: { labels: 'descriptions', details: 'onRequest' },
  description: 'One node of a Raft group.',
  options: BOUNDED,
  type: 'parallel',
  context: ({ input }) => initialContext(input),
  states: {
    role: {
      description: 'The role of the node in the current term.',
      initial: 'follower',
      on: {
        preVote: { actions: 'answerPreVote' },
        requestVote: [
          { guard: 'hasLiveLeader', actions: 'refuseVote' },
          { ...toFollower, guard: 'isNewerTerm', actions: 'answerVote' },
          { actions: 'answerVote' },
        ],
        preVoteResult: { ...toFollower, guard: 'isNewerRefusal', actions: 'adoptTerm' },
        voteResult: { ...toFollower, guard: 'isNewerTerm', actions: 'adoptTerm' },
        appendResult: { ...toFollower, guard: 'isNewerTerm', actions: 'adoptTerm' },
        snapshotResult: { ...toFollower, guard: 'isNewerTerm', actions: 'adoptTerm' },
        persisted: { actions: 'noteDurable' },
        snapshotTaken: { actions: 'takeSnapshot' },
        statusRequested: { actions: 'reportStatus' },
        votersSurveyed: { actions: 'adoptSurvey' },
        propose: { actions: 'refuse' },
        readsRequested: { actions: 'refuse' },
        transferRequested: { actions: 'refuseAdmin' },
        changeRequested: { actions: 'refuseAdmin' },
        electionTimer: [
          {
            description: 'election timeout',
            meta: { from: ['follower', 'preCandidate', 'candidate'] },
            guard: 'isPreVoteDue',
            target: '.preCandidate',
            reenter: true,
            actions: 'resetElectionTimeout',
          },
          {
            description: 'election timeout, pre-vote off',
            // A node becomes a pre-candidate only if pre-vote is on.
            meta: { from: ['follower', 'candidate'] },
            guard: 'isElectionDue',
            target: '.candidate',
            reenter: true,
            actions: 'resetElectionTimeout',
          },
          { actions: 'rearmElection' },
        ],
      },
      states: {
        follower: {
          description: 'Accepts entries from the leader until the election timeout expires.',
          meta: { source: 'Raft §5.1-5.3', timers: { election: 'T..2T' } },
          entry: 'follow',
          on: {
            appendEntries: [
              { guard: 'isStaleTerm', actions: 'rejectStaleAppend' },
              { actions: 'acceptAppend' },
            ],
            installSnapshot: [
              { guard: 'isStaleTerm', actions: 'rejectStaleSnapshot' },
              { actions: 'acceptSnapshot' },
            ],
            timeoutNow: takeOver,
            leaderDown: [
              { guard: 'isLeaderDead', actions: 'replaceLeader', description: 'leader known dead' },
              {
                guard: 'isLeaderSuspect',
                actions: 'suspectLeader',
                description: 'leader may be dead',
              },
            ],
            preVoteResult: {
              guard: 'isLeaderAnswer',
              actions: 'trustLeader',
              description: 'leader is alive',
            },
            preVote: {
              guard: 'isBetterSuccessor',
              actions: ['answerPreVote', 'campaignNow'],
              description: 'own log is newer',
            },
          },
        },
        preCandidate: {
          description: 'Checks whether it could win an election, without raising its term.',
          meta: { source: 'thesis §9.6', timers: { election: 'T..2T' } },
          entry: 'askPreVotes',
          always: {
            description: 'majority would vote for it',
            guard: 'hasVotes',
            target: 'candidate',
          },
          on: {
            appendEntries: yieldToAppend,
            installSnapshot: yieldToSnapshot,
            timeoutNow: takeOver,
            preVoteResult: [
              {
                ...yieldToNewerTerm,
                meta: secondary,
                guard: 'isNewerRefusal',
                actions: 'adoptTerm',
              },
              {
                guard: 'isEarlyRefusal',
                actions: 'repeatPreVote',
                description: 'voter refuses',
              },
              { actions: 'countPreVote' },
            ],
            preVote: [
              {
                guard: 'shouldWithdraw',
                target: 'follower',
                actions: ['answerPreVote', 'withdraw'],
                description: 'better candidate asks',
                meta: secondary,
              },
              {
                guard: 'isBetterCandidate',
                actions: ['answerPreVote', 'campaignNow'],
                description: 'own log is newer',
              },
            ],
          },
        },
        candidate: {
          description: 'Has voted for itself in a new term and is requesting votes.',
          meta: { source: 'Raft §5.2', timers: { election: 'T..2T' } },
          entry: 'campaign',
          always: { description: 'wins majority', guard: 'hasVotes', target: 'leader' },
          on: {
            appendEntries: yieldToAppend,
            installSnapshot: yieldToSnapshot,
            voteResult: [
              { ...yieldToNewerTerm, meta: secondary, actions: 'adoptTerm' },
              { actions: 'countVote' },
            ],
            requestVote: {
              guard: 'isRival',
              actions: ['answerVote', 'resolveSplitVote'],
              description: 'vote is split',
            },
          },
        },
        leader: {
          description: 'Appends and replicates entries, and commits those stored by a quorum.',
          meta: {
            source: 'Raft §5.3-5.4, §8',
            timers: { heartbeat: 'H', deferred: 'R' },
            collapsed: true,
          },
          tags: 'leads',
          initial: 'serving',
          entry: 'becomeLeader',
          exit: 'stepDown',
          always: {
            description: 'removed from group',
            meta: secondary,
            guard: 'isRemoved',
            target: 'follower',
          },
          on: {
            appendEntries: [
              { guard: 'isStaleTerm', actions: 'rejectStaleAppend' },
              { ...yieldToNewerTerm, actions: 'acceptAppend' },
              { actions: 'failOnSecondLeader' },
            ],
            installSnapshot: [
              { guard: 'isStaleTerm', actions: 'rejectStaleSnapshot' },
              { ...yieldToNewerTerm, actions: 'acceptSnapshot' },
              { actions: 'failOnSecondLeader' },
            ],
            appendResult: [
              { ...yieldToNewerTerm, actions: 'adoptTerm' },
              { actions: 'countAppendResult' },
            ],
            snapshotResult: [
              { ...yieldToNewerTerm, actions: 'adoptTerm' },
              { actions: 'countSnapshotResult' },
            ],
            persisted: { actions: ['noteDurable', 'countOwnDisk'] },
            heartbeatTimer: [
              { description: 'loses majority', guard: 'lacksQuorum', target: 'follower' },
              { actions: 'sendHeartbeats' },
            ],
            reserveTimer: { actions: 'catchUpDeferred' },
            wake: { actions: 'avoidFollower' },
            readsRequested: { actions: 'askReads' },
            changeRequested: { actions: 'requestChange' },
            electionTimer: { actions: 'dropElectionTimer' },
          },
          states: {
            serving: {
              description: 'Accepts proposals.',
              meta: { source: 'Raft §5.3' },
              tags: 'acceptsProposals',
              on: {
                propose: { actions: 'propose' },
                transferRequested: [
                  {
                    description: 'transfer requested',
                    guard: 'mayTransfer',
                    target: 'transferring',
                    actions: 'beginTransfer',
                  },
                  { actions: 'refuseTransfer' },
                ],
              },
            },
            transferring: {
              description: 'Is transferring leadership to another node, and rejects proposals.',
              meta: { source: 'thesis §3.10' },
              always: {
                description: 'transfer abandoned',
                guard: 'isTransferOver',
                target: 'serving',
              },
            },
          },
        },
      },
    },
    // This region and the next are derived from the context, and apply in every role.
    membership: {
      description: 'The state of a membership change.',
      meta: { collapsed: true },
      initial: 'settled',
      states: {
        settled: {
          description: 'There is one set of voters, and no change is pending on this node.',
          meta: { source: 'Raft §6' },
          always: [
            { description: 'joint entry appended', guard: 'isJoint', target: 'joint' },
            { description: 'change requested', guard: 'isCatchingUp', target: 'catchingUp' },
          ],
        },
        catchingUp: {
          description: 'A change is pending. New voters first catch up as learners.',
          meta: { source: 'thesis §4.2.1' },
          always: [
            { description: 'joint entry appended', guard: 'isJoint', target: 'joint' },
            { description: 'change ends', guard: 'hasCaughtUp', target: 'settled' },
          ],
        },
        joint: {
          description: 'Decisions need a majority of both the old and the new voters.',
          meta: { source: 'Raft §6' },
          always: { description: 'joint phase ends', guard: 'isSimple', target: 'settled' },
        },
      },
    },
    snapshot: {
      description: 'Whether this node is receiving a snapshot from the leader.',
      meta: { collapsed: true },
      initial: 'none',
      states: {
        none: {
          description: 'No snapshot is being received.',
          meta: { source: 'Raft §7' },
          always: { description: 'first chunk arrives', guard: 'isReceiving', target: 'receiving' },
        },
        receiving: {
          description: 'Some chunks of a snapshot have arrived, but not all.',
          meta: { source: 'Raft §7' },
          always: {
            description: 'completes or is dropped',
            guard: 'isNotReceiving',
            target: 'none',
          },
        },
      },
    },
    // XState runs exit actions before a transition's actions, and entry actions after them. A node
    // therefore wakes before its role handles an event, and falls asleep afterwards.
    activity: {
      description: 'Whether this node runs its timers.',
      meta: { collapsed: true },
      initial: 'awake',
      states: {
        awake: {
          description: 'The leader sends heartbeats, and the other nodes time out without them.',
          meta: { source: 'Raft §5.2' },
          on: {
            heartbeatTimer: [
              { description: 'leader is idle', guard: 'hasBeenIdle', target: 'asleep' },
              { actions: 'trackIdleTime' },
            ],
            sleep: { description: 'leader sleeps', guard: 'isInSync', target: 'asleep' },
            wake: { actions: 'resetIdleTime' },
          },
        },
        asleep: {
          description: 'The group is idle. The node has no timers, and its host detects failures.',
          entry: 'fallAsleep',
          exit: 'wakeUp',
          on: {
            propose: wakeOnRequest,
            readsRequested: wakeOnRequest,
            transferRequested: wakeOnRequest,
            changeRequested: wakeOnRequest,
            votersSurveyed: wakeOnRequest,
            appendEntries: wakeOnMessage,
            appendResult: [
              { ...wakeOnMessage, guard: 'isRejection' },
              { ...wakeOnMessage, guard: 'isNewerTerm' },
            ],
            installSnapshot: wakeOnMessage,
            snapshotResult: wakeOnMessage,
            preVote: wakeOnMessage,
            preVoteResult: wakeOnMessage,
            requestVote: wakeOnMessage,
            voteResult: wakeOnMessage,
            timeoutNow: wakeOnMessage,
            leaderDown: wakeOnSuspicion,
            wake: wakeOnSuspicion,
          },
        },
      },
    },
    detector: {
      description: 'Whether this node finds its leader silent, before the election timeout.',
      meta: { collapsed: true },
      initial: 'trusting',
      on: { silenceTimer: { actions: 'rearmSilence' } },
      states: {
        trusting: {
          description: 'No message is late. A follower learns how quickly its leader answers.',
          on: {
            appendEntries: leaderMessage,
            installSnapshot: leaderMessage,
            preVoteResult: probeAnswer,
            silenceTimer: {
              description: 'heartbeat is late',
              guard: 'isLeaderLate',
              target: 'probing',
            },
            propose: leaderWanted,
            readsRequested: leaderWanted,
            preVote: leaderWanted,
            wake: leaderWanted,
          },
        },
        probing: {
          description: 'Has probed the leader, and waits for a multiple of its recent delays.',
          meta: { timers: { silence: 'learned' } },
          entry: 'probeLateLeader',
          on: {
            ...trustOnResponse,
            silenceTimer: [
              { description: 'was paused', guard: 'wasPaused', actions: 'probeLateLeader' },
              {
                description: 'no answer',
                guard: 'isWatching',
                target: 'suspecting',
                actions: ['suspectLeader', 'rearmSilence'],
              },
              {
                description: 'answer not needed',
                meta: secondary,
                target: 'trusting',
                actions: 'rearmSilence',
              },
            ],
          },
        },
        suspecting: {
          description: 'The leader is silent. This node grants votes, and campaigns in its turn.',
          always: { description: 'election begins', guard: 'knowsNoLeader', target: 'trusting' },
          on: trustOnResponse,
        },
      },
    },
  },
});

interface RaftTypes {
  context: RaftContext;
  events: RaftEvent;
  emitted: RaftEffect;
  input: RaftInput;
  tags: 'leads' | 'acceptsProposals';
}

/** Builds the statechart with other reducers. The simulator uses this to inject bugs. */
export function createRaftMachine(reducers: RaftReducers): typeof raftMachine {
  return raftMachine.provide({ actions: actionsOf(reducers) });
}
