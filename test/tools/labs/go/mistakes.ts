/**
 * Mistakes in Go for each check and each kind of fault, as additions to the test Raft. One build
 * has all of them, and the variable MISTAKE selects one.
 *
 * A change to the schedules, or to the sites of pauses, needs new seeds. The test prints them.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CourseTester } from '../../../../src/tools/labs/go-raft/go-code.js';
import { edited } from '../own/rafts.js';
import { courseOf, edit } from './course.js';

/** The statements run before the first occurrence of the anchor. */
type Addition = readonly [file: string, anchor: string, statements: string];

export interface GoMistake {
  /** The test Raft itself has the mistakes without additions. */
  readonly adds?: readonly Addition[];
  /** A run of the default `lab 3` that fails with Go 1.19, and its message. */
  readonly caught: readonly [test: string, seed: number, detail: RegExp];
  /** The fault that the mistake needs, as the run's steps show it. */
  readonly fault?: RegExp;
  /** The sites of the pauses without which the run passes. */
  readonly pause?: RegExp;
  /** Only the extended suite has this mistake. */
  readonly isSlow?: boolean;
  /** The default search misses this mistake, and this longer one catches it. */
  readonly searchShare?: number;
  readonly tester?: Partial<CourseTester>;
  readonly settings?: { readonly invariants: boolean };
}

const TWO_LEADERS = /both became leader/;
const LOST_COMMIT = /so it lacks the entry|there earlier/;
const UNLOCK = 'rf.mu.Unlock()\nrf.mu.Lock()';
const APPEND = 'rf.log = append(rf.log, Entry{rf.term, command})';
const SNAPSHOT =
  'ApplyMsg{SnapshotValid: true, Snapshot: args.Data, SnapshotIndex: args.LastIndex}';

/** The applier takes all committed entries at once. `deliver` sends them. */
const batch = (statements: string): Addition => [
  'raft',
  'message := ApplyMsg{SnapshotValid',
  `first, entries := rf.lastApplied+1, rf.log[rf.lastApplied+1:rf.commitIndex+1]
  deliver := func() {
    for at, entry := range entries {
      applyCh <- ApplyMsg{CommandValid: true, Command: entry.Command, CommandIndex: first + at}
    }
  }
  rf.lastApplied = rf.commitIndex
  ${statements}
  continue`,
];
const installs = (statement: string): Addition => [
  'replication',
  'rf.commit(args.LastIndex)',
  `rf.lastApplied = args.LastIndex\n${statement}`,
];
const beforeApply = (code: string): Addition => ['raft', 'if mistake == "applies-under', code];
const beforeSave = (code: string): Addition => ['raft', 'rf.persister.Save(', code];
const changesCommand = beforeApply('message.Command = rf.me');

/** These show only if a goroutine of the Raft or of the service pauses. */
const GOROUTINE_MISTAKES: Readonly<Record<string, GoMistake>> = {
  'winner-unlocks': {
    adds: [['election', 'rf.becomeLeader()', UNLOCK]],
    caught: ['A/Search', 4, TWO_LEADERS],
    fault: /resumes (before Lock|after Unlock) at election\.go:\d+ in campaign/,
  },
  'start-unlocks': {
    adds: [['raft', APPEND, UNLOCK]],
    caught: ['B/Search', 64, LOST_COMMIT],
    isSlow: true,
  },
  'late-args': {
    adds: [
      [
        'replication',
        'rf.replicate(peer)',
        `go func(peer int) {
          rf.mu.Lock()
          defer rf.mu.Unlock()
          rf.replicate(peer)
        }(peer)
        continue`,
      ],
    ],
    caught: ['B/Search', 60, /panicked|so it lacks the entry|there earlier/],
    isSlow: true,
  },
  'goroutine-per-commit': {
    adds: [batch('go deliver()')],
    caught: ['B/Search', 4, /out of order/],
    isSlow: true,
  },
  'rereads-commit': {
    adds: [batch('rf.mu.Unlock()\ndeliver()\nrf.mu.Lock()\nrf.lastApplied = rf.commitIndex')],
    caught: ['B/Search', 20, /out of order/],
    pause: /before reading applyCh/,
  },
  'lost-wake-up': {
    adds: [batch('rf.mu.Unlock()\ndeliver()\nrf.mu.Lock()\nrf.committed.Wait()')],
    caught: ['B/Search', 12, /still leads term \d+, but its entry \d+ has not been applied/],
  },
  'snapshot-in-goroutine': {
    adds: [installs(`go func() { service <- ${SNAPSHOT} }()`)],
    caught: ['D/Search', 38, /out of order/],
    isSlow: true,
  },
  'snapshot-under-lock': {
    adds: [installs(`service <- ${SNAPSHOT}`)],
    caught: ['D/Search', 46, /been applied/],
    isSlow: true,
  },
  'stale-snapshot-call': {
    adds: [['raft', 'if index > rf.base {', 'rf.compact(index, rf.termAt(index), snapshot)']],
    caught: ['D/Search', 46, /in Snapshot, panicked/],
    pause: /before Snapshot/,
  },
  'installs-stale-snapshot': {
    adds: [['raft', 'return index > 0', 'rf.termAt(index)']],
    caught: ['D/Search', 4, /in CondInstallSnapshot, panicked/],
    pause: /before CondInstallSnapshot/,
    tester: { asksBeforeInstall: true },
  },
  'deadlocks-after-pause': {
    adds: [
      ['election', 'rf.becomeLeader()', `${UNLOCK}\nif rf.role != candidate { rf.mu.Lock() }`],
    ],
    caught: ['A/Search', 8, /GetState has not returned on/],
  },
  'skips-pending-snapshot': {
    adds: [
      beforeApply(`if message.CommandValid {
        rf.lastApplied--
        rf.mu.Unlock()
        applyCh <- message
        rf.mu.Lock()
        if rf.lastApplied < rf.base-1 { rf.lastApplied = rf.base } else { rf.lastApplied++ }
        continue
      }`),
    ],
    caught: ['D/Search', 16, /out of order/],
    isSlow: true,
  },
  'vote-unlocks': {
    adds: [['election', 'rf.votedFor, reply.VoteGranted =', UNLOCK]],
    caught: ['A/Search', 76, TWO_LEADERS],
    searchShare: 4,
    isSlow: true,
  },
  'append-unlocks': {
    adds: [['replication', 'rf.log = append(rf.log[:index', UNLOCK]],
    caught: ['B/Search', 6, /panicked|so it lacks the entry|there earlier/],
    isSlow: true,
  },
};

/**
 * A voter assumes that its term stays the same while it releases the lock. `release` and `acquire`
 * are not sites, so only the pause of the operation can break that assumption.
 */
const unlockedAround = (operation: string, seed: number): GoMistake => ({
  adds: [
    [
      'election',
      'lastTerm :=',
      `term, done, release, acquire := rf.term, make(chan bool, 1), rf.mu.Unlock, rf.mu.Lock
      _ = done
      release()
      ${operation}
      acquire()
      if rf.term != term { panic("the term has changed") }`,
    ],
  ],
  caught: ['A/Search', seed, /the term has changed/],
});

const SITE_MISTAKES: Readonly<Record<string, GoMistake>> = {
  'gap-at-lock': unlockedAround('new(sync.Mutex).Lock()', 6),
  'gap-at-read-lock': unlockedAround('new(sync.RWMutex).RLock()', 4),
  'gap-at-unlock': unlockedAround('acquire(); rf.mu.Unlock()', 10),
  // The call must take no time, so it is not an RPC.
  'gap-at-call': unlockedAround('Call := func() {}; Call()', 8),
  'gap-at-wait': unlockedAround('new(sync.WaitGroup).Wait()', 4),
  'gap-at-gosched': unlockedAround('runtime.Gosched()', 6),
  'gap-at-store': unlockedAround('atomic.StoreInt32(new(int32), 1)', 4),
  'gap-at-swap': unlockedAround('atomic.CompareAndSwapInt32(new(int32), 0, 1)', 18),
  'gap-at-send': unlockedAround('done <- true', 4),
  'gap-at-receive': unlockedAround('close(done); <-done', 12),
  'gap-at-select': unlockedAround('select { case <-done: default: }', 4),
  'gap-at-go-literal': unlockedAround('go func() { close(done) }(); for range done {}', 4),
  'gap-at-go-function': unlockedAround('go finish(done); for range done {}', 2),
};

const FAULT_MISTAKES: Readonly<Record<string, GoMistake>> = {
  'forgets-vote': { caught: ['C/Search', 61, TWO_LEADERS], fault: /restarts/ },
  'persists-vote-only-with-term': {
    adds: [
      [
        'election',
        'isCurrent := rf.observe(args.Term)',
        `own := rf.termAt(rf.lastIndex())
        isAhead := args.LastLogTerm > own || args.LastLogTerm == own && args.LastLogIndex >= rf.lastIndex()
        if args.Term == rf.term && rf.votedFor == nobody && isAhead {
          rf.votedFor, reply.VoteGranted, reply.Term = args.Candidate, true, rf.term
          return
        }`,
      ],
    ],
    caught: ['C/Search', 63, /without a majority of persisted votes/],
  },
  'counts-old-votes': { caught: ['A/Search', 9, TWO_LEADERS], fault: /true\), sent at/ },
  'always-truncates': {
    adds: [['raft', 'rf.announce()', 'rf.broadcast()']],
    caught: ['B/Search', 63, /so it lacks the entry/],
    fault: /sent at \d+ ms: removes entr/,
  },
  'commits-old-terms': { caught: ['B/Search', 17, LOST_COMMIT] },
  'replies-before-persist': {
    adds: [['replication', 'rf.persist()', 'go rf.persist()\nbreak']],
    caught: ['C/Search', 79, LOST_COMMIT],
    fault: /loses power in that step, just before it persists/,
  },
  'expects-every-reply': {
    adds: [['election', 'return\n', 'panic("no reply")']],
    caught: ['A/Search', 1, /after a lost RequestVote/],
  },
  'old-terms-reset-timer': {
    adds: [['replication', 'reply.Term = rf.term', 'if rf.role != leader { rf.resetTimer() }']],
    caught: ['A/Search', 17, /has no leader.* must not restart the election timer/],
  },
};

const CHECK_MISTAKES: Readonly<Record<string, GoMistake>> = {
  'adopts-old-terms': {
    adds: [['raft', 'return term == rf.term', 'rf.term = term']],
    caught: ['A/Search', 3, /went back from term/],
  },
  'repeats-an-index': {
    adds: [['raft', 'return index, term, true', 'index = 1']],
    caught: ['B/BasicAgree', 1, /although it gave index 1 to an earlier one/],
  },
  'changes-command': { adds: [changesCommand], caught: ['B/BasicAgree', 1, /there earlier/] },
  'changes-command-in-course': {
    adds: [changesCommand],
    caught: ['B/BasicAgree', 1, /applied \d at index 1, after \d/],
    settings: { invariants: false },
  },
  'repeats-an-index-in-course': {
    adds: [['raft', 'return index, term, true', 'index = 1']],
    caught: ['B/Count', 1, /the index of the next command/],
    settings: { invariants: false },
  },
  'applies-a-constant': {
    adds: [beforeApply('message.Command = 7')],
    caught: ['B/Count', 1, /the commands agreed on/],
    settings: { invariants: false },
  },
  'applies-a-string': {
    adds: [beforeApply('if message.CommandIndex == 1 { message.Command = "x" }')],
    caught: ['C/ReliableChurn', 1, /instead of an int/],
    isSlow: true,
    settings: { invariants: false },
  },
  'start-never-returns': {
    adds: [['raft', APPEND, 'rf.mu.Unlock()\nselect {}']],
    caught: ['B/BasicAgree', 1, /has not finished after 120 s/],
  },
  'skips-entry': {
    adds: [beforeApply('message.CommandIndex++')],
    caught: ['B/BasicAgree', 1, /applied index 2 out of order/],
  },
  'applies-twice': {
    adds: [beforeApply('applyCh <- message')],
    caught: ['D/SnapshotBasic', 1, /applied index 1 out of order: the service expects index 2/],
  },
  'does-not-replay': {
    adds: [['raft', 'go rf.ticker()', 'rf.lastApplied = rf.lastIndex()']],
    caught: ['C/Persist1', 1, /out of order: the service expects index 1/],
    tester: { expectsReplay: true },
  },
  'erases-snapshot': {
    adds: [beforeSave('rf.persister.Save(state.Bytes(), nil)\nreturn')],
    caught: ['D/SnapshotInit', 1, /The service has no snapshot/],
  },
  'truncates-snapshot': {
    caught: ['D/SnapshotInit', 1, /persisted a snapshot that is incomplete/],
  },
  'applies-empty-snapshot': {
    adds: [beforeApply('message.Snapshot = nil')],
    caught: ['D/Search', 7, /applied a snapshot that is incomplete/],
  },
  'sends-too-often': {
    adds: [
      [
        'replication',
        'for peer := range rf.peers',
        'rf.deadline = time.Now().Add(tick/2); time.AfterFunc(tick/2, rf.checkDeadline)',
      ],
    ],
    caught: ['B/Count', 1, /sent \d+ requests .* the limit is/],
  },
  'resends-entries': {
    adds: [['replication', 'if previous < rf.base', 'previous = 0']],
    caught: ['B/RPCBytes', 1, /bytes/],
  },
  'pads-replies': {
    adds: [['replication', 'reply.Term = rf.term', 'reply.Padding = make([]byte, 5000)']],
    caught: ['B/RPCBytes', 1, /bytes/],
  },
  'sends-unregistered-type': {
    adds: [['replication', 'args := AppendEntriesArgs', 'entries = []Entry{{1, Entry{}}}']],
    caught: ['A/InitialElection', 1, /labrpc: cannot encode/],
  },
  'expects-another-reply': {
    adds: [['replication', 'var reply Reply', 'rf.peers[peer].Call(method, args, new(string))']],
    caught: ['A/InitialElection', 1, /labrpc: cannot decode/],
  },
  'applies-without-end': {
    adds: [beforeApply('for n := 0; n < 100000; n++ { applyCh <- message }')],
    caught: ['B/BasicAgree', 1, /applied too much without waiting/],
  },
  'floods-network': {
    adds: [
      [
        'replication',
        'wasSilent :=',
        `for ; floods < 100; floods++ { go rf.send(peer, term, method, args) }
        go rf.send(peer, term, method, args)`,
      ],
    ],
    caught: ['A/InitialElection', 1, /floods the network/],
    isSlow: true,
  },
};

export const GO_MISTAKES = {
  ...GOROUTINE_MISTAKES,
  ...SITE_MISTAKES,
  ...FAULT_MISTAKES,
  ...CHECK_MISTAKES,
};

const DECLARATIONS = `
var service chan ApplyMsg
var floods int

func finish(done chan bool) { close(done) }

func (rf *Raft) CondInstallSnapshot(term int, index int, snapshot []byte) bool {
	return index > 0
}
`;

/** Writes the course into `root`, and returns the folder of its Raft. */
export function courseWithMistakes(root: string): string {
  const folder = courseOf(2024, root);
  edit(
    join(folder, 'raft.go'),
    ['func Make(', `${DECLARATIONS}$&`],
    ['rf.committed = ', 'service = applyCh\n$&'],
  );
  edit(join(folder, 'election.go'), ['"time"', '("runtime"; "sync"; "sync/atomic"; "time")']);
  edit(join(folder, 'replication.go'), ['NextIndex int', '$&\nPadding []byte']);
  for (const name of ['raft', 'election', 'replication']) {
    const path = join(folder, `${name}.go`);
    const blocks: string[] = [];
    let text = readFileSync(path, 'utf8');
    for (const [mistake, { adds = [] }] of Object.entries(GO_MISTAKES)) {
      for (const [, anchor, statements] of adds.filter(([file]) => file === name)) {
        // A marker keeps later anchors from matching the added code.
        text = edited(text, [[anchor, `@${blocks.length}@${anchor}`]]);
        blocks.push(`if mistake == "${mistake}" {\n${statements}\n}\n`);
      }
    }
    writeFileSync(
      path,
      text.replace(/@(\d+)@/g, (_, at) => blocks[at] ?? ''),
    );
  }
  return folder;
}
