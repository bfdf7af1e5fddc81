/**
 * A complete Raft in one file: Figure 2 of the paper (https://raft.github.io/raft.pdf), and the
 * snapshots of Figure 13. Names and section numbers are the paper's. The statechart near the end
 * says when each action runs, so read it first.
 *
 *     npm run lab 3 examples/raft.ts
 *     npm run playground examples/raft.ts
 */
import type { Command, Host, Raft } from 'conclave/lab';
import { assertEvent, assign, createActor, setup } from 'xstate';

// ---- State

interface Entry {
  term: number;
  command: Command;
}

/** A server writes these variables to its disk before it sends a message that depends on them. */
interface Persistent {
  currentTerm: number;
  votedFor: string | null;
  /** The entries after the snapshot: `log[0]` has the index `lastIncludedIndex + 1`. */
  log: Entry[];
  lastIncludedIndex: number;
  lastIncludedTerm: number;
}

interface Server extends Persistent {
  host: Host<Message, Persistent>;
  snapshot: string;
  commitIndex: number;
  lastApplied: number;
  /** On a candidate: the servers that have voted for it. A set ignores a duplicated reply. */
  votes: Set<string>;
  /** On a leader: the next entry to send to each follower. This is only a guess. */
  nextIndex: Record<string, number>;
  /** On a leader: the last entry that each follower is known to have. */
  matchIndex: Record<string, number>;
}

// ---- Messages

interface AppendEntries {
  type: 'AppendEntries';
  prevLogIndex: number;
  prevLogTerm: number;
  entries: Entry[];
  leaderCommit: number;
}

/** A reply may arrive late or twice, so it names the index that it is about. */
type Body =
  | { type: 'RequestVote'; lastLogIndex: number; lastLogTerm: number }
  | { type: 'VoteReply'; voteGranted: boolean }
  | AppendEntries
  | { type: 'InstallSnapshot'; lastIncludedIndex: number; lastIncludedTerm: number; data: string }
  | { type: 'AppendAccepted'; matchIndex: number }
  | { type: 'AppendRejected'; nextIndex: number };

type Message = Body & { term: number };

type Event =
  | (Message & { from: string })
  | { type: 'newerTerm'; term: number }
  | { type: 'start'; command: Command }
  | { type: 'snapshot'; index: number; data: string };

function send(server: Server, to: string, body: Body): void {
  server.host.send(to, { term: server.currentTerm, ...body });
}

// ---- The log

function lastIndex(server: Server): number {
  return server.lastIncludedIndex + server.log.length;
}

/** Returns the place of an index in the array `log`. */
function offset(server: Server, index: number): number {
  return index - server.lastIncludedIndex - 1;
}

/** Returns -1 for an entry that the log does not have. */
function termAt(server: Server, index: number): number {
  if (index === server.lastIncludedIndex) return server.lastIncludedTerm;
  return server.log[offset(server, index)]?.term ?? -1;
}

/** The last term decides. If it is the same, the longer log is more up to date (§5.4.1). */
function isUpToDate(server: Server, lastLogIndex: number, lastLogTerm: number): boolean {
  const ownTerm = termAt(server, lastIndex(server));
  return lastLogTerm === ownTerm ? lastLogIndex >= lastIndex(server) : lastLogTerm > ownTerm;
}

/** Truncates the log only at a conflict: a late message must not remove newer entries (§5.3). */
function mergedLog(server: Server, { prevLogIndex, entries }: AppendEntries): Entry[] {
  for (const [at, entry] of entries.entries()) {
    const index = prevLogIndex + 1 + at;
    if (index <= server.lastIncludedIndex || termAt(server, index) === entry.term) continue;
    return [...server.log.slice(0, offset(server, index)), ...entries.slice(at)];
  }
  return server.log;
}

/** Tells the leader where to retry. It skips a whole conflicting term at once (end of §5.3). */
function retryIndex(server: Server, prevLogIndex: number): number {
  if (prevLogIndex > lastIndex(server)) return lastIndex(server) + 1;
  const conflictTerm = termAt(server, prevLogIndex);
  return server.lastIncludedIndex + 1 + server.log.findIndex(({ term }) => term === conflictTerm);
}

/** Replaces the log up to `index` with a snapshot. Later entries stay if the log matches (§7). */
function compacted(server: Server, index: number, term: number, snapshot: string): Partial<Server> {
  const log = termAt(server, index) === term ? server.log.slice(offset(server, index + 1)) : [];
  return { log, lastIncludedIndex: index, lastIncludedTerm: term, snapshot };
}

// ---- Replication

function isMajority(server: Server, count: number): boolean {
  return count > (server.host.peers.length + 1) / 2;
}

function forAllPeers(server: Server, index: number): Record<string, number> {
  return Object.fromEntries(server.host.peers.map((peer) => [peer, index]));
}

/** Sends a follower everything from its `nextIndex` on. Without entries, this is a heartbeat. */
function replicate(server: Server, peer: string): void {
  const { lastIncludedIndex, lastIncludedTerm, snapshot: data } = server;
  const prevLogIndex = server.nextIndex[peer] - 1;
  if (prevLogIndex < lastIncludedIndex) {
    send(server, peer, { type: 'InstallSnapshot', lastIncludedIndex, lastIncludedTerm, data });
    return;
  }
  send(server, peer, {
    type: 'AppendEntries',
    prevLogIndex,
    prevLogTerm: termAt(server, prevLogIndex),
    entries: server.log.slice(offset(server, prevLogIndex + 1)),
    leaderCommit: server.commitIndex,
  });
}

/** A leader counts replicas only for entries of its own term. Figure 8 shows why (§5.4.2). */
function newCommitIndex(server: Server): number {
  const matches = Object.values(server.matchIndex);
  for (let index = lastIndex(server); index > server.commitIndex; index--) {
    if (termAt(server, index) !== server.currentTerm) break;
    if (isMajority(server, 1 + matches.filter((match) => match >= index).length)) return index;
  }
  return server.commitIndex;
}

// ---- Guards and actions

const rules = setup({
  types: { context: {} as Server, events: {} as Event, input: {} as Server['host'] },
  delays: {
    // Random timeouts make split votes rare (§5.2). The course allows ten heartbeats per second.
    electionTimeout: ({ context }) => 300 + 300 * context.host.random(),
    heartbeat: 100,
  },
  guards: {
    canVote: ({ context, event }) => {
      assertEvent(event, 'RequestVote');
      const isFree = context.votedFor === null || context.votedFor === event.from;
      return isFree && isUpToDate(context, event.lastLogIndex, event.lastLogTerm);
    },
    hasMajority: ({ context }) => isMajority(context, context.votes.size),
    logMatches: ({ context, event }) => {
      assertEvent(event, 'AppendEntries');
      // A snapshot has only committed entries, and those match the log of every later leader.
      if (event.prevLogIndex < context.lastIncludedIndex) return true;
      return termAt(context, event.prevLogIndex) === event.prevLogTerm;
    },
    // A late or repeated rejection has no news, and a retry for each would flood the network.
    lowersNextIndex: ({ context, event }) => {
      assertEvent(event, 'AppendRejected');
      return event.nextIndex < context.nextIndex[event.from];
    },
  },
  actions: {
    // All servers
    persist: ({ context }) => {
      const { currentTerm, votedFor, log, lastIncludedIndex, lastIncludedTerm } = context;
      const state = { currentTerm, votedFor, log, lastIncludedIndex, lastIncludedTerm };
      context.host.persist(state, context.snapshot);
    },
    adoptTerm: assign(({ event }) => {
      assertEvent(event, 'newerTerm');
      return { currentTerm: event.term, votedFor: null };
    }),
    apply: ({ context }) => {
      const { host, log, lastApplied, commitIndex, lastIncludedIndex, snapshot } = context;
      if (lastApplied < lastIncludedIndex) host.apply({ index: lastIncludedIndex, snapshot });
      const first = Math.max(lastApplied, lastIncludedIndex) + 1;
      for (let index = first; index <= commitIndex; index++) {
        host.apply({ index, command: log[offset(context, index)].command });
      }
    },
    markApplied: assign({ lastApplied: ({ context }) => context.commitIndex }),
    takeSnapshot: assign(({ context, event }) => {
      assertEvent(event, 'snapshot');
      if (event.index <= context.lastIncludedIndex) return {};
      return compacted(context, event.index, termAt(context, event.index), event.data);
    }),
    answerVote: ({ context, event }) => {
      assertEvent(event, 'RequestVote');
      const voteGranted = context.votedFor === event.from;
      send(context, event.from, { type: 'VoteReply', voteGranted });
    },

    // Followers
    vote: assign(({ event }) => {
      assertEvent(event, 'RequestVote');
      return { votedFor: event.from };
    }),
    storeEntries: assign(({ context, event }) => {
      assertEvent(event, 'AppendEntries');
      // The entries after the last one of this message may still differ from the leader's.
      const known = Math.min(event.leaderCommit, event.prevLogIndex + event.entries.length);
      return { log: mergedLog(context, event), commitIndex: Math.max(context.commitIndex, known) };
    }),
    storeSnapshot: assign(({ context, event }) => {
      assertEvent(event, 'InstallSnapshot');
      const { lastIncludedIndex: index, lastIncludedTerm: term, data } = event;
      if (index <= context.commitIndex) return {};
      return { ...compacted(context, index, term, data), commitIndex: index };
    }),
    accept: ({ context, event }) => {
      assertEvent(event, ['AppendEntries', 'InstallSnapshot']);
      const matchIndex =
        'entries' in event ? event.prevLogIndex + event.entries.length : event.lastIncludedIndex;
      send(context, event.from, { type: 'AppendAccepted', matchIndex });
    },
    reject: ({ context, event }) => {
      assertEvent(event, 'AppendEntries');
      const nextIndex = retryIndex(context, event.prevLogIndex);
      send(context, event.from, { type: 'AppendRejected', nextIndex });
    },

    // Candidates
    startElection: assign(({ context }) => ({
      currentTerm: context.currentTerm + 1,
      votedFor: context.host.me,
      votes: new Set([context.host.me]),
    })),
    requestVotes: ({ context }) => {
      const lastLogIndex = lastIndex(context);
      const lastLogTerm = termAt(context, lastLogIndex);
      for (const peer of context.host.peers) {
        send(context, peer, { type: 'RequestVote', lastLogIndex, lastLogTerm });
      }
    },
    countVote: assign(({ context, event }) => {
      assertEvent(event, 'VoteReply');
      return event.voteGranted ? { votes: new Set([...context.votes, event.from]) } : {};
    }),

    // Leaders
    resetIndexes: assign(({ context }) => ({
      nextIndex: forAllPeers(context, lastIndex(context) + 1),
      matchIndex: forAllPeers(context, 0),
    })),
    appendCommand: assign(({ context, event }) => {
      assertEvent(event, 'start');
      return { log: [...context.log, { term: context.currentTerm, command: event.command }] };
    }),
    replicateToAll: ({ context }) => {
      for (const peer of context.host.peers) replicate(context, peer);
    },
    raiseIndexes: assign(({ context, event }) => {
      assertEvent(event, 'AppendAccepted');
      const match = Math.max(context.matchIndex[event.from], event.matchIndex);
      return {
        matchIndex: { ...context.matchIndex, [event.from]: match },
        nextIndex: { ...context.nextIndex, [event.from]: match + 1 },
      };
    }),
    commit: assign({ commitIndex: ({ context }) => newCommitIndex(context) }),
    lowerNextIndex: assign(({ context, event }) => {
      assertEvent(event, 'AppendRejected');
      return { nextIndex: { ...context.nextIndex, [event.from]: event.nextIndex } };
    }),
    retry: ({ context, event }) => {
      assertEvent(event, 'AppendRejected');
      replicate(context, event.from);
    },
  },
});

// ---- The statechart (Figure 4)

/** Entering the state `follower` again restarts its election timeout. */
const resetTimeout = { target: 'follower', reenter: true } as const;

export const machine = rules.createMachine({
  id: 'server',
  context: ({ input: host }) => {
    const saved = host.readState();
    return {
      host,
      currentTerm: 0,
      votedFor: null,
      log: [],
      lastIncludedIndex: 0,
      lastIncludedTerm: 0,
      ...saved,
      snapshot: host.readSnapshot() ?? '',
      // After a restart, the service has read the same snapshot from the disk.
      commitIndex: saved?.lastIncludedIndex ?? 0,
      lastApplied: saved?.lastIncludedIndex ?? 0,
      votes: new Set(),
      nextIndex: {},
      matchIndex: {},
    };
  },
  initial: 'follower',
  // These transitions apply if the current state has none for the event.
  on: {
    RequestVote: { actions: 'answerVote' },
    snapshot: { actions: ['takeSnapshot', 'persist'] },
  },
  states: {
    follower: {
      after: { electionTimeout: 'candidate' },
      on: {
        newerTerm: { actions: ['adoptTerm', 'persist'] },
        RequestVote: {
          ...resetTimeout,
          guard: 'canVote',
          actions: ['vote', 'persist', 'answerVote'],
        },
        AppendEntries: [
          {
            ...resetTimeout,
            guard: 'logMatches',
            actions: ['storeEntries', 'persist', 'accept', 'apply', 'markApplied'],
          },
          { ...resetTimeout, actions: 'reject' },
        ],
        InstallSnapshot: {
          ...resetTimeout,
          actions: ['storeSnapshot', 'persist', 'accept', 'apply', 'markApplied'],
        },
      },
    },
    candidate: {
      entry: ['startElection', 'persist', 'requestVotes'],
      always: { guard: 'hasMajority', target: 'leader', actions: 'resetIndexes' },
      after: { electionTimeout: { target: 'candidate', reenter: true } },
      on: {
        VoteReply: { actions: 'countVote' },
        newerTerm: { target: 'follower', actions: ['adoptTerm', 'persist'] },
        // Another candidate has won this term. It repeats its message with the next heartbeat.
        AppendEntries: 'follower',
        InstallSnapshot: 'follower',
      },
    },
    leader: {
      entry: 'replicateToAll',
      after: { heartbeat: { target: 'leader', reenter: true } },
      on: {
        start: { actions: ['appendCommand', 'persist', 'replicateToAll'] },
        AppendAccepted: { actions: ['raiseIndexes', 'commit', 'apply', 'markApplied'] },
        AppendRejected: { guard: 'lowersNextIndex', actions: ['lowerNextIndex', 'retry'] },
        newerTerm: { target: 'follower', actions: ['adoptTerm', 'persist'] },
      },
    },
  },
});

// ---- The interface

export default function createRaft(host: Server['host']): Raft<Message> {
  const actor = createActor(machine, { input: host }).start();
  const server = () => actor.getSnapshot().context;
  const getState = () => ({
    term: server().currentTerm,
    isLeader: actor.getSnapshot().matches('leader'),
  });
  return {
    getState,
    // The statechart gets only messages of the current term (§5.1).
    receive(from, message) {
      const { term } = message;
      if (term > server().currentTerm) actor.send({ type: 'newerTerm', term });
      if (term === server().currentTerm) actor.send({ ...message, from });
      else refuseStale(server(), from, message);
    },
    start(command) {
      actor.send({ type: 'start', command });
      return { index: lastIndex(server()), ...getState() };
    },
    snapshot: (index, data) => actor.send({ type: 'snapshot', index, data }),
    view: server,
  };
}

/** Tells the sender of an outdated request about the newer term. An outdated reply is dropped. */
function refuseStale(server: Server, from: string, { type }: Message): void {
  if (type === 'RequestVote') send(server, from, { type: 'VoteReply', voteGranted: false });
  if (type === 'AppendEntries' || type === 'InstallSnapshot') {
    send(server, from, { type: 'AppendRejected', nextIndex: lastIndex(server) + 1 });
  }
}
