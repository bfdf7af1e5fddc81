/**
 * The registry of simulator invariants: id → short name and description. Safety invariants (S) must
 * hold under any fault. Liveness invariants (L) must become true within a bounded time after the
 * faults stop.
 *
 * Add a line here for each new check. `test/tools/sim/invariants.test.ts` fails if one is missing.
 */

export interface Invariant {
  /** A short name. */
  readonly name: string;
  /** What must hold, as a sentence. */
  readonly says: string;
}

const REGISTER: Readonly<Record<string, readonly [name: string, says: string]>> = {
  // Elections.
  S1: ['election safety', 'Each term has at most one leader, elected by a quorum.'],
  S7: ['monotonic terms', "A node's term never decreases, even across crashes."],
  S8: ['one vote per term', 'A node votes at most once per term, even across restarts.'],
  S29: ['lease exclusion', 'While a lease is valid, no other node holds a lease or is elected.'],
  S55: ['no needless election', 'A group without faults has no election after its first.'],

  // Logs.
  S2: ['leader append-only', 'A leader only appends to its log.'],
  S3: ['log matching', 'Logs that share an index and term are identical up to that entry.'],
  S4: ['leader completeness', 'Every leader, and every electable node, has all committed entries.'],
  S5: ['state machine safety', 'No two nodes apply different entries at the same index.'],
  S6: ['durable commit', 'Every committed entry is durable on a quorum.'],
  S6b: ['no commit lost', 'A disk drops a committed entry only if a snapshot covers it.'],
  S9: ['monotonic commit', 'The commit index never decreases within an incarnation.'],
  S10: ['index order', 'Purged ≤ snapshot ≤ committed ≤ last, and committed entries are applied.'],
  S11: ['applied once', 'An incarnation applies each entry once, in order.'],
  S27: ['accurate match index', 'A follower has persisted all entries up to its match index.'],

  // Messages, membership and nodes.
  S12: [
    'persist before send',
    'A node persists state before it sends a message that relies on it.',
  ],
  S17: [
    'safe reconfiguration',
    'Changes keep quorums overlapping, run singly, and follow a commit in the term.',
  ],
  S26: ['bounded state', "All of a node's state is bounded in size, in memory and on disk."],
  S28: ['no internal errors', "No actor throws, and each node's state is self-consistent."],
  S30: ['term persisted before send', 'A node persists a term before it sends messages in it.'],

  // Votes, timeouts and reads.
  S31: [
    'terms spread',
    'A node rejects requests of older terms and adopts newer terms in replies.',
  ],
  S32: ['leader stickiness', "A follower grants no vote during its leader's lease."],
  S33: ['election restriction', 'A node votes only for a log at least as up to date as its own.'],
  S34: ['check quorum', 'A leader steps down if no majority of voters replies.'],
  S35: ['confirmed reads', 'A read needs a new heartbeat to a majority, or a valid lease.'],
  S36: [
    'truncation on conflict',
    "A follower deletes only entries that conflict with its leader's.",
  ],
  S39: ['election timeout', 'A voter without a leader starts an election within its timeout.'],
  S43: ['membership changes', 'New voters catch up first, and a confirmed change is committed.'],
  S44: ['no vote after data loss', 'A node that restarts with an empty or older disk never votes.'],
  S53: ['leadership notices', 'A service is notified when its node becomes leader or steps down.'],

  // Store clients and replicas.
  S13: ['no lost writes', 'An acknowledged write is never lost.'],
  S14: ['linearizability', 'The history of client operations is linearizable.'],
  S15: ['exactly once', 'A command takes effect once, and its duplicates get the same reply.'],
  S16: ['fresh reads', 'A read reflects everything that was committed before it started.'],
  S18: ['accurate snapshots', 'A snapshot equals the state at its index.'],
  S54: ['equivalent restore', 'A restored replica behaves like the one that wrote the snapshot.'],
  S46: ['timely expiry', 'TTLs keep running, also during downtime and moves of other shards.'],
  S95: [
    'no early expiry',
    'No TTL or lock ends before its time has passed, within the stated drift.',
  ],
  S97: ['ordered messages', "Messages arrive once, in order, and after the publisher's writes."],
  S51: [
    'truthful errors',
    'A request fails only for the stated reason, and a closed client sends nothing.',
  ],
  S52: [
    'single bootstrap',
    'Servers with the same initial list never bootstrap different clusters.',
  ],
  S19: ['identical replicas', 'Replicas that have applied the same entries have the same state.'],

  // Watches, lists, transactions and expiring keys.
  S120: [
    'gapless watch',
    "A watcher gets the store's state, then each change once, in shard order.",
  ],
  S121: ['lasting cursors', 'A cursor expires only if its changes no longer fit in the log.'],
  S122: ['unique revisions', "A key's revision and version never repeat, even after a delete."],
  S123: ['complete lists', 'A list is ordered, and has each key that exists throughout once.'],
  S124: ['conserved total', 'Transfers between accounts never change their total.'],
  S125: ['kept keys', "A kept key outlasts its owner's signal, and no former owner affects it."],
  S126: ['call options', 'A call obeys its timeout, its signal and its TTL, and ends on close.'],
  S127: [
    'whole transactions',
    'A watcher sees the end of a transaction at its last watched change.',
  ],
  S128: [
    'fenced writes',
    'A transaction that checks a lock commits only while its token holds it.',
  ],
  S129: [
    'write order',
    "A client's writes to a key keep the order of their calls through a change of leader.",
  ],
  L22: ['watchers catch up', "Every watcher's copy comes to equal the store."],
  L23: ['keys expire', 'Every key with a TTL is deleted, even in an idle store.'],

  // Shards.
  S20: ['one owner', 'At most one group serves a shard.'],
  S21: ['configuration order', 'A group applies configurations one at a time, in order.'],
  S22: [
    'complete shard moves',
    'The new owner installs the frozen shard before the source deletes it.',
  ],
  S90: ['one cluster', 'Servers that name each other do not serve as separate clusters.'],
  S91: ['isolated copies', 'A copy of a data directory never contacts the original cluster.'],
  S80: [
    'last copy kept',
    "No server deletes the last copy of a shard, or of the controller's log.",
  ],
  S81: ['no lost appends', 'Reads see every acknowledged append once while the topology changes.'],
  S82: ['no refused data', 'The data of a write that is refused for lack of space enters no log.'],
  S96: [
    'consistent backups',
    'A backup restores one point in time, with higher versions and tokens.',
  ],
  S23: ['controller agreement', 'Each configuration is balanced and identical on all controllers.'],
  S50: ['controller commands', 'Every acknowledged join, leave or move takes effect.'],

  // Remote clients.
  S110: [
    'healthy connections',
    'A healthy connection stays open, and carries all messages of its client and no others.',
  ],
  L20: ['silence detected', 'Both ends close a silent connection in time, and the client redials.'],
  L30: [
    'client failover',
    'Writes and watches soon leave a server that cannot serve them, and no lease ends.',
  ],

  // MapReduce.
  S24: ['output correctness', "A job's output equals that of a sequential run."],
  S25: ['atomic output', 'Partial output is never visible.'],
  S47: ['no worker excluded', 'The coordinator never treats a running worker as dead.'],
  S48: ['task scheduling', 'Waiting tasks get idle workers; only stalled attempts time out.'],
  S49: [
    'one attempt per worker',
    'A worker finishes or aborts an attempt before it starts another.',
  ],
  'mapreduce.coordinator': [
    'task completion',
    'Each task is completed once, by an assigned attempt.',
  ],
  'mapreduce.early-exit': ['no early exit', 'No worker exits before the output is committed.'],

  // The `exactly-once` scenario.
  'ledger.once': ['once', 'Each addition is on disk exactly once, in order.'],
  'ledger.acknowledged': ['acknowledged', 'Every acknowledged addition is on disk.'],

  // Reliable links between users' actors.
  'links.once': ['handled once', 'A message is handled at most once, after its sender stored it.'],
  'links.order': ['ordered links', 'The messages of a sender to a receiver are handled in order.'],
  'links.gap': ['no gaps', 'A receiver reports no gap in a link, unless data was restored.'],
  'links.letters': ['dead letters', 'A dead letter has a cause, and stays until it is repaired.'],
  'links.poison': ['poison guard', 'A message that ends its receiver soon becomes a dead letter.'],
  L33: ['messages arrive', 'Every message is handled or discarded, and its rows are deleted.'],

  // A system on several servers.
  'system.atomic': ['atomic writes', "The table has all of a driver's write, or none of it."],
  'system.committed': ['commit before effects', 'Nothing leaves an actor before its commit.'],
  'system.lease': [
    'leased invokes',
    'Invokes end with the lease, and two servers run callbacks only during a freeze.',
  ],
  'system.deploy': [
    'deploy before start',
    'The start that gives a version its majority resolves only when that version is active.',
  ],
  'system.time': ['cluster time', "Timers follow the majority's time, not a wrong clock."],
  'system.handover': ['planned handover', 'A planned handover starts no promise, and aborts none.'],
  'system.order': [
    'calls in order',
    "An actor handles a caller's calls in the order of the calls.",
  ],
  'system.identity': [
    'caller identity',
    "A remote caller's id is new, and lasts until it expires.",
  ],
  'system.queue': ['bounded queue', "A remote caller's queue stops growing at its limit."],
  'system.rights': ['rights of callers', "A remote caller cannot run an operator's command."],

  // Liveness of Raft.
  L1: ['leader elected', 'All live nodes follow one leader.'],
  L2: ['stable leader', 'The leader does not change.'],
  L21: ['quick failover', 'On a fast network, a silent leader is replaced before any timeout.'],
  L31: ['hiccups forgotten', 'Failover is quick again 15 s after any pause, slow sync or delay.'],
  L32: ['detector never slower', 'A hiccup never delays failover beyond the election timeout.'],
  L3: ['writes resume', 'A new proposal is committed.'],
  L4: ['logs converge', 'All logs and states converge.'],
  L5: ['snapshot catch-up', 'A lagging follower catches up with few snapshots.'],
  L6: ['membership settles', 'Every joint configuration ends.'],
  L7: ['transfer settles', 'Every leadership transfer completes or is aborted.'],
  L16: ['request latency', 'A healthy cluster serves a request in one round trip to a majority.'],
  L11: ['idle traffic', 'An idle cluster sends only heartbeats.'],
  L12: ['no leaks', 'No pending writes, reads, snapshot chunks or waiting clients remain.'],

  // Liveness of stores and shards.
  L8: ['clients finish', 'Every client gets a reply.'],
  L13: ['finished commands', 'Every admin command finishes, and all servers match the layout.'],
  L14: ['cluster resumes', 'Moves, copies, full disks and wrong addresses never stop a cluster.'],
  L15: ['wake on failure', 'No node stays asleep while its leader or a follower has failed.'],
  L17: ['full disks', 'Servers refuse writes for a full disk, until it has space or is gone.'],
  L9: ['shards settle', 'Every shard ends up only in the group that it is assigned to.'],

  // Users' state machines.
  'replicated.divergence': ['replicas agree', 'All replicas reach the same results and states.'],
  'replicated.snapshot': ['complete snapshots', 'A restored snapshot behaves like the original.'],
  'replicated.read': ['read-only reads', 'A read does not change the state.'],
  'replicated.invariant': ['application invariant', "The module's own invariant always holds."],

  // Users' durable workflows.
  'durable.invariant': ['workflow invariant', "The workflow's invariant holds after each commit."],
  'durable.error': ['no workflow errors', 'No call or step of the workflow throws.'],
  'durable.stub': ['valid stubs', 'Each promise has a synchronous stub.'],
  'durable.oneCallback': ['single callback', 'At most one process runs a callback.'],
  'durable.messageDelay': ['prompt messages', 'Without faults, a message arrives in bounded time.'],
  'durable.waitingMessage': ['waiting messages', 'A message waits for its missing recipient.'],
  'durable.sendOnce': ['idempotent sends', 'An idempotency key applies one event, once.'],

  // All runs.
  liveness: ['liveness', 'After the faults stop, the workload finishes within its time limit.'],
  final: ['final check', 'The final state is correct.'],
  determinism: ['determinism', 'Running a seed again gives the same trace hash.'],
  exception: ['no exception', 'The run finishes without an uncaught exception.'],
  'disk.recovery': [
    'recovery',
    'A log recovers every synced record, and only records that were written.',
  ],
  'disk.durability': [
    'durable when reported',
    'A record that was reported durable would survive a power failure at any later moment.',
  ],
  'disk.latency': ['pauses excluded', 'A pause of the process does not count as disk latency.'],
  'watchdog.events': ['event limit', 'A run stays within its limit on events.'],
  'watchdog.eventsAtOnce': [
    'time advances',
    'A run does not loop at a single instant of virtual time.',
  ],
  'watchdog.simMicros': ['time limit', 'A run ends within a day of virtual time.'],
};

/** All invariants by id: safety ids in numeric order, then liveness ids, then the named ones. */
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

/** Returns an invariant's short name, given its id or the name of a violation. */
export function invariantName(violation: string): string {
  return INVARIANTS.get(invariantIdOf(violation) ?? '')?.name ?? violation;
}

/**
 * Returns the invariant id of a violation: `S14` for `kv.S14` and `final.S14`. Returns undefined
 * for an unregistered name, such as one from a user's scenario.
 */
export function invariantIdOf(violation: string): string | undefined {
  const id = /(?:^|\.)([SL]\d+[a-z]?)$/.exec(violation)?.[1] ?? violation;
  return INVARIANTS.has(id) ? id : undefined;
}

/** Any exception violates one of these invariants, so their names do not identify a failure. */
export const EXCEPTION_INVARIANTS: readonly string[] = ['exception', 'S28', 'durable.error'];
