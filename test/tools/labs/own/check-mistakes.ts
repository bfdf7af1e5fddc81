/**
 * A mistake for each message of the checker, the service and the recovery, and for the faults that
 * the twenty mistakes do not need. Several checks share an invariant, so these match the message.
 */
import { type Edit, MISTAKES } from './mistakes.js';

type CheckMistake = readonly [detail: RegExp, test: string, seed: number, ...edits: Edit[]];

const NO_VIEW: Edit = ['view: server,', ''];
const START = 'index: lastIndex(server()), ...getState()';
const INSTALL = 'index: lastIncludedIndex, snapshot';
const MAJORITY = 'count > (server.host.peers.length + 1) / 2';
const editsOf = (mistake: string): readonly Edit[] => MISTAKES[mistake]?.edits ?? [];
const COMPARES_LENGTHS = editsOf('a voter compares only the lengths of the logs');
const COMMITS_REJECTED = editsOf('a follower commits after it has rejected the entries');

export const CHECK_MISTAKES: readonly CheckMistake[] = [
  [/although it gave index 1/, 'B/BasicAgree', 1, [START, 'index: 1, ...getState()']],
  [/but false from getState/, 'B/BasicAgree', 1, [START, 'index: 1, term: 1, isLeader: true']],
  [
    /so it lacks the entry/,
    'B/Search',
    24,
    NO_VIEW,
    ...editsOf('a follower truncates its log without a conflict'),
  ],
  [/became leader of term \d+ without it/, 'B/Search', 14, ...COMPARES_LENGTHS],
  [
    /could win an election/,
    'B/Search',
    6,
    ...editsOf('a leader commits an older term by counting (Figure 8)'),
  ],
  [/there earlier/, 'B/Search', 14, NO_VIEW, ...COMMITS_REJECTED],
  [/as committed, but/, 'B/Search', 14, ...COMMITS_REJECTED],
  [
    /is command 7 on s\d, but was/,
    'B/BasicAgree',
    1,
    ['...entries.slice(at)', '{ ...entry, command: 7 }'],
  ],
  [/but followed/, 'B/Search', 6, ['=== event.prevLogTerm', '!== -1']],
  [
    /moved the end of/,
    'D/SnapshotBasic',
    1,
    ['offset(server, index + 1)', 'offset(server, index)'],
  ],
  [
    /index 1 out of order/,
    'B/BasicAgree',
    1,
    ['Math.max(lastApplied, lastIncludedIndex) + 1', '1'],
  ],
  [/no start\(\) has accepted/, 'B/BasicAgree', 1, ['log[offset(context, index)].command', '7']],
  [/service is already at index/, 'D/Search', 1, ['lastApplied < lastIncludedIndex', 'snapshot']],
  [/applied the snapshot .* no service/, 'D/Search', 1, [INSTALL, `${INSTALL}: 'x'`]],
  [
    /persisted the snapshot .* no service/,
    'D/Search',
    1,
    ['state, context.snapshot', "state, 'x'"],
  ],
  [/was given the snapshot of/, 'D/Search', 1, [INSTALL, 'index: lastIncludedIndex + 1, snapshot']],
  // A vote is persisted only together with a newer term.
  [
    /without a majority of persisted votes/,
    'C/Search',
    22,
    ['const { term } = message;', '$& host.hasNewTerm = term > server().currentTerm;'],
    [
      'persist: ({ context }) => {',
      "persist: ({ context, event }) => { if (event.type === 'RequestVote' && !context.host.hasNewTerm) return;",
    ],
  ],
  // A voter replies before it persists the term and the vote.
  [
    /without a majority of persisted votes: s\d and s\d gave no vote, or replied before/,
    'C/Persist1',
    1,
    ["newerTerm: { actions: ['adoptTerm', 'persist'] }", "newerTerm: { actions: 'adoptTerm' }"],
    ["'persist', 'answerVote'", "'answerVote', 'persist'"],
  ],
  // Only a server that stays down shows these two.
  [
    /no leader, although a majority is connected$/,
    'A/Search',
    4,
    [MAJORITY, 'count > server.host.peers.length'],
  ],
  [
    /no new command has been applied/,
    'B/Search',
    1,
    ['isMajority(server, 1 +', 'isMajority(server,'],
  ],
  [/the term after two calm seconds/, 'A/InitialElection', 1, ['heartbeat: 100', 'heartbeat: 700']],
  [
    /still leads term \d+, although/,
    'A/ReElection',
    1,
    ['const { term } = message;', '$& if (getState().isLeader) return;'],
  ],
  [
    /no client saw anything committed/,
    'C/ReliableChurn',
    1,
    ['start(command) {', '$& if (host.now() < 15_000) return { isLeader: false };'],
  ],
  // The leader adopts a higher term, but does not step down.
  [
    /both became leader of term/,
    'A/ReElection',
    1,
    [`'retry'] },\n        newerTerm: { target: 'follower',`, `'retry'] }, newerTerm: {`],
  ],
  // This one needs four servers.
  [/both became leader/, 'A/Search', 11, [MAJORITY, MAJORITY.replace('>', '>=')]],
  [
    /that term has not reached/,
    'A/Search',
    1,
    ['const { term } = message;', "$& if (host.me === 's0') return;"],
    ['300 + 300 *', "context.host.me === 's0' ? 1e6 : $&"],
  ],
  [
    /must not restart the election timer/,
    'A/Search',
    47,
    ['else refuseStale(', "else actor.send({ type: 'stale' }), refuseStale("],
    ["newerTerm: { actions: ['adoptTerm', 'persist'] },", '$& stale: resetTimeout,'],
  ],
];

const TERM = 'term: server().currentTerm,';
const LEADS = "actor.getSnapshot().matches('leader')";
const STARTS = "actor.send({ type: 'start', command });";
const REFUSES: Edit = [STARTS, 'return { isLeader: false };'];

/** The checks of the course's own scripts. These run without the invariants, which fail earlier. */
export const COURSE_MISTAKES: readonly CheckMistake[] = [
  [/term 0 is not at least 1/, 'A/InitialElection', 1, [TERM, 'term: 0,']],
  [/both lead term/, 'A/InitialElection', 1, [LEADS, 'true']],
  [/the term of s\d: /, 'A/InitialElection', 1, [TERM, `term: Number(${LEADS}),`]],
  [/the term changed too often/, 'B/ConcurrentStarts', 1, REFUSES],
  [/the term changed too often/, 'B/Count', 1, REFUSES],
  [/no connected server accepted it/, 'B/BasicAgree', 1, REFUSES],
  [/index that the leader gives/, 'B/FollowerFailure', 1, refuses(104)],
  [/index that the leader without a majority gives/, 'B/FailNoAgree', 1, refuses(20)],
  [/is neither 2 nor 3/, 'B/FailNoAgree', 1, refuses(30)],
  [/the commands of one term/, 'B/ConcurrentStarts', 1, refuses(102)],
  [
    /has \d commands at 2, not \d/,
    'B/ConcurrentStarts',
    1,
    ['log[offset(context, index)].command', "host.me === 's0' && index === 1 ? null : $&"],
  ],
  [/requests to elect the first leader/, 'B/Count', 1, ['heartbeat: 100', 'heartbeat: 3']],
  [
    /requests for 12 commands/,
    'B/Count',
    1,
    ["'persist', 'replicateToAll'", "$&, 'replicateToAll'"],
  ],
  [/requests in an idle second/, 'B/Count', 1, ['heartbeat: 100', 'heartbeat: 30']],
];

function refuses(command: number): Edit {
  return [STARTS, `if (command === ${command}) return { isLeader: false }; $&`];
}
