/**
 * The statechart of a Raft node. It has five parallel regions: the node's role, the state of a
 * membership change, whether a snapshot is being received, whether the node sleeps, and whether its
 * leader is silent. The second and third are derived from the context and apply in every role.
 */
import { setup } from 'xstate';
import { BOUNDED, reducerFor } from '../reducer.js';
import { isJoint } from './configuration.js';
import type { RaftEffect } from './effects.js';
import {
  canCampaign,
  hasLiveLeader,
  hasVotes,
  isBetterCandidate,
  isRival,
  shouldWithdraw,
} from './election.js';
import { isLeaderAnswer, isUsableHint } from './failover.js';
import { lacksQuorum } from './leadership.js';
import { isCatchingUp, isRemoved } from './membership.js';
import type { EventOf, RaftEvent } from './messages.js';
import { RAFT_REDUCERS, type RaftReducers } from './reducers.js';
import {
  detectsSilence,
  isLeaderLate,
  isLeaderQuiet,
  isProbeAnswer,
  isWatching,
  wasPaused,
} from './silence.js';
import { hasBeenIdle, isInSync } from './sleep.js';
import { configurationOf, initialContext, type RaftContext, type RaftInput } from './state.js';
import { isTransferOver, mayTransfer } from './transfer.js';

interface RaftTypes {
  context: RaftContext;
  events: RaftEvent;
  emitted: RaftEffect;
  input: RaftInput;
  tags: 'leads' | 'acceptsProposals';
}

interface Guarded {
  readonly context: RaftContext;
  readonly event: RaftEvent;
}

const on = reducerFor<RaftContext, RaftEvent, RaftEffect>();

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

const GUARDS = {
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

function actionsOf(r: RaftReducers) {
  return {
    acceptAppend: on('appendEntries', r.acceptAppend),
    acceptSnapshot: on('installSnapshot', r.acceptSnapshot),
    adoptSurvey: on('votersSurveyed', r.adoptSurvey),
    adoptTerm: on(['voteResult', 'preVoteResult', 'appendResult', 'snapshotResult'], r.adoptTerm),
    answerPreVote: on('preVote', r.answerPreVote),
    answerVote: on('requestVote', r.answerVote),
    askPreVotes: on('*', r.askPreVotes),
    askReads: on('readsRequested', r.askReads),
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

/** Each `description` of a transition is the phrase on its arrow in the overview. */
const HIGHER_TERM = 'sees higher term';
const NEW_LEADER = 'finds leader or higher term';
/** The overview lists a secondary transition under another arrow between the same states. */
const secondary = { secondary: true };
const stepsDown = { description: HIGHER_TERM, meta: secondary, target: '.follower' } as const;
const deposed = { description: HIGHER_TERM, guard: 'isNewerTerm', target: 'follower' } as const;
const takesOver = {
  description: 'leader hands over',
  meta: secondary,
  guard: 'mayTakeOver',
  target: 'candidate',
} as const;

const leads = [
  { guard: 'isStaleTerm', actions: 'rejectStaleAppend' },
  { description: NEW_LEADER, target: 'follower', actions: 'acceptAppend' },
] as const;
const sends = [
  { guard: 'isStaleTerm', actions: 'rejectStaleSnapshot' },
  { description: NEW_LEADER, target: 'follower', actions: 'acceptSnapshot' },
] as const;
const nextCampaign = [
  {
    description: 'election timeout',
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
] as const;

const onRequest = { description: 'request', target: 'awake' } as const;
const onMessage = { description: 'message from a peer', target: 'awake' } as const;
const onSuspicion = { description: 'failure suspected', target: 'awake' } as const;

const leaderMessage = { guard: 'isLeaderMessage', actions: 'noteLeaderMessage' } as const;
const probeAnswer = { guard: 'isProbeAnswer', actions: 'learnDelay' } as const;
const leaderWanted = {
  description: 'leader is wanted',
  guard: 'isLeaderQuiet',
  target: 'probing',
} as const;
const leaderResponds = { description: 'leader responds', target: 'trusting' } as const;
const onResponse = {
  appendEntries: { ...leaderMessage, ...leaderResponds },
  installSnapshot: { ...leaderMessage, ...leaderResponds },
  preVoteResult: { ...probeAnswer, ...leaderResponds },
} as const;

export const raftMachine = setup({
  types: {} as RaftTypes,
  guards: GUARDS,
  actions: actionsOf(RAFT_REDUCERS),
}).createMachine({
  id: 'raft',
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
          { ...stepsDown, guard: 'isNewerTerm', actions: 'answerVote' },
          { actions: 'answerVote' },
        ],
        preVoteResult: { ...stepsDown, guard: 'isNewerRefusal', actions: 'adoptTerm' },
        voteResult: { ...stepsDown, guard: 'isNewerTerm', actions: 'adoptTerm' },
        appendResult: { ...stepsDown, guard: 'isNewerTerm', actions: 'adoptTerm' },
        snapshotResult: { ...stepsDown, guard: 'isNewerTerm', actions: 'adoptTerm' },
        persisted: { actions: 'noteDurable' },
        snapshotTaken: { actions: 'takeSnapshot' },
        statusRequested: { actions: 'reportStatus' },
        votersSurveyed: { actions: 'adoptSurvey' },
        propose: { actions: 'refuse' },
        readsRequested: { actions: 'refuse' },
        transferRequested: { actions: 'refuseAdmin' },
        changeRequested: { actions: 'refuseAdmin' },
        electionTimer: nextCampaign,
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
            timeoutNow: takesOver,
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
            appendEntries: leads,
            installSnapshot: sends,
            timeoutNow: takesOver,
            preVoteResult: [
              { ...deposed, meta: secondary, guard: 'isNewerRefusal', actions: 'adoptTerm' },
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
            appendEntries: leads,
            installSnapshot: sends,
            voteResult: [
              { ...deposed, meta: secondary, actions: 'adoptTerm' },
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
              { ...deposed, actions: 'acceptAppend' },
              { actions: 'failOnSecondLeader' },
            ],
            installSnapshot: [
              { guard: 'isStaleTerm', actions: 'rejectStaleSnapshot' },
              { ...deposed, actions: 'acceptSnapshot' },
              { actions: 'failOnSecondLeader' },
            ],
            appendResult: [{ ...deposed, actions: 'adoptTerm' }, { actions: 'countAppendResult' }],
            snapshotResult: [
              { ...deposed, actions: 'adoptTerm' },
              { actions: 'countSnapshotResult' },
            ],
            persisted: { actions: ['noteDurable', 'countOwnDisk'] },
            heartbeatTimer: [
              { description: 'loses majority', guard: 'lacksQuorum', target: 'follower' },
              { actions: 'sendHeartbeats' },
            ],
            reserveTimer: { actions: 'catchUpDeferred' },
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
            propose: onRequest,
            readsRequested: onRequest,
            transferRequested: onRequest,
            changeRequested: onRequest,
            votersSurveyed: onRequest,
            appendEntries: onMessage,
            appendResult: [
              { ...onMessage, guard: 'isRejection' },
              { ...onMessage, guard: 'isNewerTerm' },
            ],
            installSnapshot: onMessage,
            snapshotResult: onMessage,
            preVote: onMessage,
            preVoteResult: onMessage,
            requestVote: onMessage,
            voteResult: onMessage,
            timeoutNow: onMessage,
            leaderDown: onSuspicion,
            wake: onSuspicion,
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
            ...onResponse,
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
          on: onResponse,
        },
      },
    },
  },
});

/** Builds the statechart with other reducers. The simulator uses this to inject bugs. */
export function createRaftMachine(reducers: RaftReducers): typeof raftMachine {
  return raftMachine.provide({ actions: actionsOf(reducers) });
}
