/**
 * Everything that a simulated run can fail by: the name in the failure line → what it is called,
 * and what must hold. S is safety, after every event that can affect it; L is liveness, in a
 * bounded time once the faults have stopped. To add one, add its line where it belongs.
 *
 * `test/sim/invariants.test.ts` finds the check that fails by a name which is not here.
 */

export interface Invariant {
  /** In a word or two. */
  readonly name: string;
  /** What must hold, as a sentence. */
  readonly says: string;
}

const REGISTER: Readonly<Record<string, readonly [name: string, says: string]>> = {
  // What elections promise.
  S1: ['election safety', 'A term has one leader at most, and a quorum voted for it.'],
  S7: ['lasting terms', "A node's term never goes back, over crashes either."],
  S8: ['one vote', 'A node votes once a term, in all its lives together.'],
  S29: ['lease exclusion', 'In true time, a lease excludes other leases and elections.'],

  // What logs promise.
  S2: ['leader append-only', 'A leader only appends to its log.'],
  S3: ['log matching', 'The same index and term are the same entry, behind the same log.'],
  S4: ['leader completeness', 'A leader has all that was committed; nobody can win without it.'],
  S5: ['state machine safety', 'No two nodes apply different entries at an index.'],
  S6: ['durable commit', 'What is committed is on the disks of a quorum.'],
  S6b: ['no commit lost', 'No disk loses a committed entry that no snapshot covers.'],
  S9: ['lasting commits', "A life's commit index never goes back."],
  S10: ['order of indexes', 'Purged ≤ snapshot ≤ committed ≤ last; what is committed is applied.'],
  S11: ['applied once', 'A life applies each entry once, in order.'],
  S27: ['match truth', 'What a leader takes a follower to have is on that disk.'],

  // What messages, members and nodes promise.
  S12: ['disk before answer', "What a message promises is on its sender's disk."],
  S17: ['meeting quorums', 'Quorums of neighbouring configurations meet; one change at a time.'],
  S26: ['bounds', 'Nothing that a node keeps grows without a bound.'],
  S28: ['no surprises', 'Nothing throws, and no node contradicts itself.'],
  S30: ['honest messages', "No message says more than its sender's disk and log do."],

  // What each step of a Raft node must be, judged by itself.
  S31: ['terms obeyed', 'A message of a term that is over changes nothing; a later one is obeyed.'],
  S32: ['loyalty', 'Nobody votes or campaigns who has just heard its leader, but for a transfer.'],
  S33: ['fair votes', 'Who has a log as complete gets the vote, once a term; all votes count.'],
  S34: ['earned office', 'A leader stays while a quorum of voters answers it, and no longer.'],
  S35: ['confirmed reads', 'A read waits until a quorum has answered a round that began after it.'],
  S36: ['true followers', 'A follower has what its leader has sent, and says what it has.'],
  S37: ['prompt commits', 'A leader commits at once what a quorum has, up to its own term.'],
  S38: ['written changes', 'A step writes what it changes, and a node knows what is on its disk.'],
  S39: ['timers of a role', 'Each role has its timers, and no other.'],
  S40: ['nobody forgotten', 'What a follower lacks is on its way, as it is in the log.'],
  S41: ['whole snapshots', 'The pieces of a snapshot are kept in order, all of one snapshot.'],
  S42: ['office handed on', 'Office goes to who has the whole log; nothing is proposed meanwhile.'],
  S43: ['ready voters', 'New voters have caught up; a joint configuration is left at once.'],
  S44: ['no vote forgotten', 'Who comes back without its disk, or with an older one, never votes.'],
  S53: ['true ports', 'What enters and leaves a node is what its machine hears and decides.'],
  S54: ['thrift', 'A node sets no needless timer, and lets go only of what it has.'],
  S55: ['true steps', "A step that is taken without the interpreter is the interpreter's."],
  S45: ['lean quorum', 'Who answers first makes the quorum; the others are in reserve.'],

  // What clients and replicas of a store are promised.
  S13: ['nothing lost', 'What was acknowledged is never lost.'],
  S14: ['linearizability', 'What clients were told fits one order of instant calls.'],
  S15: ['exactly once', 'A command takes effect once, and copies of it get its answer.'],
  S16: ['fresh reads', 'A read shows all that was committed when it was asked for.'],
  S18: ['true snapshots', 'A snapshot is the state at its index.'],
  S46: ['steady time', "A log's time keeps pace with its leader's monotonic clock."],
  S95: ['never early', 'No TTL or lock ends before its time has passed, within the stated drift.'],
  S51: ['good clients', 'A client goes to who answers, forgets nothing, and is quiet once closed.'],
  S52: ['one founding', 'No two servers of one list begin different clusters.'],
  S19: ['equal replicas', 'Replicas that have applied the same are the same.'],

  // What shards promise.
  S20: ['one owner', 'No two groups serve a shard.'],
  S21: ['step by step', 'A group follows one configuration after another.'],
  S22: ['whole shards', 'A group installs what the other has frozen, which deletes only then.'],
  S80: ['last copy', "No server deletes the last copy of a shard, or of the controller's log."],
  S81: ['kept appends', 'Reads see every acknowledged append once while the topology changes.'],
  S23: ['one plan', 'A configuration is the same on all controllers, and balanced.'],
  S50: [
    'true controller',
    'The controller does what it is asked, or says why not; load moves what helps.',
  ],

  // What parts of the store promise, each by itself.
  S70: ['true tables', 'A table is a map, a walk shows it as it was, and its holes are closed.'],
  S71: ['dutiful service', 'A replica answers, proposes and takes snapshots when it must, only.'],
  S72: ['true groups', "A shard's stage, content and time are what its group's log makes them."],
  S73: ['paced moves', 'A leader asks for each step of a move once, in its time, within limits.'],

  // What a MapReduce job promises.
  S24: ['right result', 'The result of a job is that of a sequential run.'],
  S25: ['whole output', 'Nobody sees output that is not whole.'],
  S47: [
    'answered calls',
    "A worker's call is answered with the truth; an old one changes nothing.",
  ],
  S48: [
    'needed attempts',
    'An attempt begins and ends for a reason; no task waits beside a worker.',
  ],
  S49: [
    'honest workers',
    'A worker reports its own attempt until that is heard, and ends what is void.',
  ],
  'mapreduce.coordinator': ['sound tasks', 'Each task is won once, by an attempt given out.'],
  'mapreduce.worker': [
    'sound worker',
    'A worker has a task while it runs one, and gives up in time.',
  ],
  'mapreduce.early-exit': ['patience', 'No worker goes home before the output is in place.'],

  // What a chain of replicas without elections promises.
  'pipeline.majority': ['majority', 'What is committed is on the disks of a majority.'],
  'pipeline.matching': ['matching', "A follower's log is the beginning of its leader's."],
  'pipeline.one-value': ['one value', 'An index is applied with one value, whoever applies it.'],
  'pipeline.step': ['right steps', 'A replica takes, sends and commits all that it may, once.'],
  'pipeline.order': ['order', 'No entry is applied before those below it.'],
  'pipeline.acknowledged': ['acknowledged', 'What was acknowledged at an index is there.'],

  // What the ledger of additions promises.
  'ledger.once': ['once', 'Each addition is on the disk once, in its order.'],
  'ledger.acknowledged': ['acknowledged', 'What a client was told is on the disk.'],

  // What comes true once the faults have stopped: Raft.
  L1: ['one leader', 'All that live follow one leader.'],
  L2: ['calm', 'That leader stays in office.'],
  L3: ['progress', 'A new proposal is committed.'],
  L4: ['agreement', 'All logs and states are equal.'],
  L5: ['few snapshots', 'Who lags catches up with few snapshots.'],
  L6: ['settled members', 'A joint configuration is left.'],
  L7: ['settled office', 'A transfer of leadership ends, one way or the other.'],
  L11: ['quiet', 'Where nobody asks for anything there is nothing but heartbeats.'],
  L12: ['no leftovers', 'Nothing is left over: writes, reads, pieces of snapshots, waiters.'],

  // What comes true once the faults have stopped: stores and shards.
  L8: ['answers', 'Every client is answered.'],
  L13: ['finished commands', 'Every admin command finishes, and all servers match the layout.'],
  L9: ['settled shards', 'Every shard is with the group that should have it, and with no other.'],

  // What every run promises.
  liveness: ['liveness', 'Once the faults have stopped, the work is done in its time.'],
  final: ['verdict', 'What is left in the end is right.'],
  determinism: ['determinism', 'A seed is a run: the second time it gives the same trace hash.'],
  exception: ['no exception', 'The run comes to its end.'],
  'disk.recovery': ['recovery', 'A log reads back all that was synced, and only what was written.'],
  'disk.latency': ['pauses excluded', 'A pause of the process does not count as disk latency.'],
  'watchdog.events': ['bounded run', 'A run has an end.'],
  'watchdog.eventsAtOnce': ['time passes', 'Not everything happens at one instant.'],
  'watchdog.simMicros': ['bounded time', 'A run ends within a day of virtual time.'],
};

/** S by number, L by number, then the names. */
export const INVARIANTS: ReadonlyMap<string, Invariant> = new Map(
  Object.entries(REGISTER)
    .map(([id, [name, says]]) => [id, { name, says }] as const)
    .sort(([a], [b]) => (placeOf(a) < placeOf(b) ? -1 : 1)),
);

function placeOf(id: string): string {
  const [, letter, number = '', more = ''] = /^([SL])(\d+)([a-z]?)$/.exec(id) ?? [];
  if (letter === undefined) return `3 ${id}`;
  return `${letter === 'S' ? 1 : 2} ${number.padStart(4, '0')}${more}`;
}

/** What it is called, by its id or by the name of a violation. */
export function invariantName(violation: string): string {
  return INVARIANTS.get(invariantIdOf(violation) ?? '')?.name ?? violation;
}

/**
 * The id that a violation goes by: `S14` for `kv.S14` and `final.S14`. Undefined for a name that is
 * no invariant of ours: scenarios of your own have their own.
 */
export function invariantIdOf(violation: string): string | undefined {
  const id = /(?:^|\.)([SL]\d+[a-z]?)$/.exec(violation)?.[1] ?? violation;
  return INVARIANTS.has(id) ? id : undefined;
}
