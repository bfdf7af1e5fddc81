/**
 * Twenty mistakes that people make in Raft, as edits of the one-file example. `guide` is Jon
 * Gjengset's "Students' Guide to Raft", `paper` is a rule of the paper, and the others are issues
 * on GitHub.
 *
 * A change to the schedules needs new seeds here, which `conclave lab` prints for the edited
 * example.
 */
export type Edit = readonly [right: string, wrong: string];

interface Mistake {
  readonly source: string;
  readonly edits: readonly Edit[];
  /** A run of the default `lab 3` that fails, and its violation. */
  readonly caught: readonly [test: string, seed: number, violation: string];
}

const acceptStale = (type: string): Edit => [
  'if (term === server().currentTerm)',
  `if (term === server().currentTerm || message.type === '${type}')`,
];

export const MISTAKES: Readonly<Record<string, Mistake>> = {
  'a candidate counts votes of an older term': {
    source: 'ktoso/akka-raft 47',
    edits: [acceptStale('VoteReply')],
    caught: ['A/Search', 2, 'S1'],
  },
  'a candidate counts a duplicated vote twice': {
    source: 'microsoft/coyote-samples 8',
    edits: [
      ['...context.votes, event.from]', '...context.votes, event.from + context.votes.size]'],
    ],
    caught: ['A/Search', 6, 'S1'],
  },
  "a server forgets its vote on the leader's message": {
    source: 'ktoso/akka-raft 56',
    edits: [['return { log: mergedLog(', 'return { votedFor: null, log: mergedLog(']],
    caught: ['A/Search', 1, 'S1'],
  },
  'the vote is not persisted': {
    source: 'ktoso/akka-raft 62',
    edits: [["'vote', 'persist', ", "'vote', "]],
    caught: ['C/Search', 5, 'S1'],
  },
  'a candidate never starts another election': {
    source: 'guide',
    edits: [["after: { electionTimeout: { target: 'candidate', reenter: true } },", '']],
    caught: ['A/Search', 15, 'liveness'],
  },
  'a newer term does not clear the vote': {
    source: 'guide',
    edits: [['currentTerm: event.term, votedFor: null', 'currentTerm: event.term']],
    caught: ['A/Search', 1, 'liveness'],
  },
  'a voter compares only the lengths of the logs': {
    source: 'guide',
    edits: [['return lastLogTerm === ownTerm ?', 'return true ?']],
    caught: ['B/Search', 14, 'S4'],
  },
  'a heartbeat skips the consistency check': {
    source: 'guide',
    edits: [['if (event.prevLogIndex <', 'if (event.entries.length === 0 || event.prevLogIndex <']],
    caught: ['B/Search', 1, 'code'],
  },
  'a follower truncates its log without a conflict': {
    source: 'guide',
    edits: [
      [
        'return server.log;',
        'return server.log.slice(0, Math.max(0, offset(server, prevLogIndex + entries.length + 1)));',
      ],
    ],
    caught: ['B/Search', 1, 'S4'],
  },
  'a follower commits after it has rejected the entries': {
    source: 'guide',
    edits: [
      [
        "actions: 'reject'",
        `actions: ['reject', assign(({ context, event }) => ({ commitIndex:
          Math.max(context.commitIndex, Math.min(event.leaderCommit, lastIndex(context))) })),
          'apply', 'markApplied']`,
      ],
    ],
    caught: ['B/Search', 14, 'S5'],
  },
  'a follower obeys the leader of an older term': {
    source: 'guide',
    edits: [acceptStale('AppendEntries')],
    caught: ['B/Search', 3, 'liveness'],
  },
  'a leader commits an older term by counting (Figure 8)': {
    source: 'guide',
    edits: [['if (termAt(server, index) !== server.currentTerm) break;', '']],
    caught: ['B/Search', 6, 'S4'],
  },
  "a reply sets matchIndex to the end of the leader's log": {
    source: 'guide',
    edits: [['[event.from], event.matchIndex)', '[event.from], lastIndex(context))']],
    caught: ['B/Search', 1, 'S4'],
  },
  'a leader counts replies of an older term': {
    source: 'guide',
    edits: [acceptStale('AppendAccepted')],
    caught: ['B/Search', 42, 'S4'],
  },
  'a leader keeps matchIndex from its last term': {
    source: 'paper',
    edits: [
      [
        'matchIndex: forAllPeers(context, 0)',
        'matchIndex: { ...forAllPeers(context, 0), ...context.matchIndex }',
      ],
    ],
    caught: ['B/Search', 42, 'S4'],
  },
  'a follower replies before it persists': {
    source: 'paper',
    edits: [["'storeEntries', 'persist', 'accept'", "'storeEntries', 'accept', 'persist'"]],
    caught: ['C/Search', 8, 'S4'],
  },
  'a leader does not persist its own entries': {
    source: 'paper',
    edits: [["'appendCommand', 'persist', ", "'appendCommand', "]],
    caught: ['C/Search', 12, 'S4'],
  },
  'an old snapshot replaces newer state': {
    source: 'paper',
    edits: [['if (index <= context.commitIndex) return {};', '']],
    caught: ['D/Search', 2, 'lab'],
  },
  'a snapshot keeps the entries that conflict with it': {
    source: 'paper',
    edits: [['const log = termAt(server, index) === term ?', 'const log = true ?']],
    caught: ['D/Search', 102, 'S3'],
  },
  'a restarted server loses its snapshot': {
    source: 'guide',
    edits: [["host.readSnapshot() ?? ''", "''"]],
    caught: ['D/Search', 1, 'lab'],
  },
};
