/**
 * The state of a Raft node. It is plain data that survives `structuredClone`, and its size does not
 * depend on the number of entries. The paper's variables are in `figure-2.ts`.
 */
import type { Reduced } from '../reducer.js';
import { type AnswerDelays, NO_DELAYS } from './answer-delays.js';
import type { Configuration, Membership, NodeId } from './configuration.js';
import type { RaftEffect } from './effects.js';
import type { FollowerIndexes, PersistentState, VolatileState } from './figure-2.js';
import { effectiveConfiguration, type Index, type Term } from './log-metadata.js';
import type { Micros, RaftEvent, Waiter } from './messages.js';

/** Tuning options of the Raft protocol. Times are in microseconds. */
export interface RaftOptions {
  /** The minimum election timeout. Each timeout is between this and the maximum. */
  readonly electionMinMicros: Micros;
  /** The maximum election timeout. */
  readonly electionMaxMicros: Micros;
  /** The heartbeat interval. Keep it well below `electionMinMicros`. */
  readonly heartbeatMicros: Micros;
  /** Run a pre-vote first, so a rejoining node cannot depose a healthy leader (thesis §9.6). */
  readonly preVote: boolean;
  /**
   * A leader steps down when it loses contact with a quorum, and followers of a live leader refuse
   * votes (thesis §6.2, §4.2.3).
   */
  readonly checkQuorum: boolean;
  /**
   * Start an election at once when the leader's thread dies or its server refuses connections,
   * instead of waiting for the election timeout.
   */
  readonly failureHints: boolean;
  /**
   * The shortest silence after which a follower suspects its leader. The follower waits longer if
   * the leader's answers have been slow, up to the election timeout. 0 turns it off, and so does
   * `leaseReads`. Needs `failureHints`, `preVote` and `checkQuorum`. `join` turns it on, unless the
   * election timeout is set.
   */
  readonly silenceMicros?: Micros;
  /**
   * Followers time out one after another in a fixed order, and the best candidate retries a split
   * vote early. If false, every timeout is uniformly random, as in the Raft paper.
   */
  readonly staggeredElections: boolean;
  /**
   * Thrifty replication: followers outside the fastest quorum get entries in batches, up to this
   * much later. 0 turns it off.
   */
  readonly reserveMicros: Micros;
  /**
   * Serve reads under a leader lease, without a heartbeat round. Needs `checkQuorum` (thesis
   * §6.4.1). A store or replicated state machine in one process turns it on.
   */
  readonly leaseReads: boolean;
  /**
   * A group that has been idle for this long stops its heartbeats and timers, until a request or a
   * suspected failure wakes it. 0 turns it off. Needs `preVote` and `checkQuorum`. A store or
   * replicated state machine turns it on.
   */
  readonly sleepMicros: Micros;
  /** The maximum drift of any node's clock, in parts per million. Only leases depend on it. */
  readonly clockDriftPpm: number;
  /** The maximum bytes of entries in flight to one follower. */
  readonly windowBytes: number;
  /** The maximum number of entries in flight to one follower. */
  readonly windowEntries: number;
  /** The approximate maximum bytes of entries in one message. */
  readonly appendBytesMax: number;
  /** Backpressure: the leader rejects proposals while more bytes than this are uncommitted. */
  readonly uncommittedBytesMax: number;
  /**
   * The number of entries kept after compaction, so slightly lagging followers need no snapshot.
   */
  readonly keepEntries: number;
  /**
   * Entries after a snapshot are rewritten if they total at most this many bytes, so that all older
   * records can be deleted. A longer tail stays in place.
   */
  readonly rewrittenBytesMax: number;
  /** A learner counts as caught up when it lags by at most this many entries (thesis §4.2.1). */
  readonly catchUpEntries: number;
  /** How long a membership change waits for new voters to catch up. */
  readonly catchUpMicros: Micros;
}

/** The default value of each Raft option. */
export const DEFAULT_OPTIONS: Required<RaftOptions> = {
  electionMinMicros: 150_000,
  electionMaxMicros: 300_000,
  heartbeatMicros: 50_000,
  reserveMicros: 5000,
  preVote: true,
  checkQuorum: true,
  failureHints: true,
  silenceMicros: 0,
  staggeredElections: true,
  leaseReads: false,
  sleepMicros: 0,
  clockDriftPpm: 10_000,
  windowBytes: 8 * 1024 * 1024,
  windowEntries: 65_536,
  appendBytesMax: 1024 * 1024,
  uncommittedBytesMax: 64 * 1024 * 1024,
  keepEntries: 0,
  rewrittenBytesMax: 256 * 1024,
  catchUpEntries: 64,
  catchUpMicros: 10_000_000,
};

/** The leader's view of one follower. */
export interface Progress extends FollowerIndexes {
  /**
   * The leader's round when `matchIndex` last grew. Messages of later rounds were sent after the
   * follower had those entries, so a follower that rejects one has lost them.
   */
  readonly matchRound: number;
  /** Set once the follower is known to have lost entries that it acknowledged in this term. */
  readonly loss: DetectedLoss | null;
  /**
   * `probe`: the leader looks for where the logs match, one message at a time. `replicate`: the
   * leader pipelines appends. `snapshot`: the follower needs compacted entries and is being sent a
   * snapshot.
   */
  readonly mode: 'probe' | 'replicate' | 'snapshot';
  /** A probe is in flight. Until its reply arrives, the follower gets only heartbeats. */
  readonly isPaused: boolean;
  /** The time of the follower's last reply, or of when tracking began. Used by CheckQuorum. */
  readonly lastReplyAt: Micros;
  /** The latest heartbeat round that the follower replied to. */
  readonly round: number;
  /** The snapshot being sent and the bytes acknowledged so far. Set only in `snapshot` mode. */
  readonly transfer: { readonly lastIndex: Index; readonly offset: number } | null;
  /**
   * The follower has replied while it needed a snapshot, and has not reached the commit index
   * since. The leader retains more of its log for such a follower (`retention.ts`).
   */
  readonly isCatchingUp: boolean;
}

/** What a leader remembers about a follower that has lost entries (`lost-entries.ts`). */
interface DetectedLoss {
  /**
   * The index that the follower must recover. It is an entry of the leader's term, at or after
   * every entry that the follower may have acknowledged.
   */
  readonly index: Index;
  /**
   * The leader's round when it detected the loss. Replies to this round or an earlier one may
   * predate the loss.
   */
  readonly round: number;
}

/** The end of a log. */
export interface LogEnd {
  readonly lastTerm: Term;
  readonly lastIndex: Index;
}

/** The vote floor of a node that may be an old copy, until it is surveyed. No log reaches it. */
export const UNKNOWN_FLOOR: LogEnd = { lastTerm: Number.MAX_SAFE_INTEGER, lastIndex: 0 };

interface PendingReads {
  /** Confirmed when a quorum has answered this round, or a later one. */
  readonly round: number;
  /** The commit index when the reads arrived. */
  readonly index: Index;
  readonly waiters: readonly Waiter[];
}

/** A leader's volatile state (Raft Figure 2). It is discarded when the leader steps down. */
export interface LeaderState {
  /** The progress of every other member, including learners, sorted by name. */
  readonly progress: readonly (readonly [NodeId, Progress])[];
  /** The index of the term's first entry. Reads and membership changes wait until it commits. */
  readonly startIndex: Index;
  /** The latest heartbeat round. Rounds count from 1 in each term. */
  readonly round: number;
  /** The send times of rounds that no quorum has confirmed yet. At most `ROUNDS_MAX`. */
  readonly rounds: readonly (readonly [round: number, sentAt: Micros])[];
  /** The send time of the latest confirmed round. The lease starts at this time. */
  readonly leaseFrom: Micros | null;
  /** Reads that wait for a round to be confirmed, oldest first. */
  readonly reads: readonly PendingReads[];
  /** Reads that wait for the term's first commit. */
  readonly early: readonly Waiter[];
  /** The leadership transfer in progress, if any. */
  readonly transfer: Transfer | null;
  /**
   * A transfer was started in this term. Leases stay off for the rest of the term, because a
   * delayed `timeoutNow` could still start an election (E4).
   */
  readonly transferStarted: boolean;
  /** The pending membership change, if any. */
  readonly change: Change | null;
  /** Deferred followers, which get entries later and in batches. The others must form a quorum. */
  readonly deferred: readonly NodeId[];
  /**
   * Set during quorum selection. The leader selects the first quorum that acknowledges a later
   * index or a later round than these.
   */
  readonly selection: Reached | null;
  /** Followers that may be failing or stopping. Quorum selection avoids each until its time. */
  readonly avoided: readonly { readonly node: NodeId; readonly until: Micros }[];
  /** The last index and round when the deferred followers' timer was set; null if it is not set. */
  readonly awaited: Reached | null;
  /** The first heartbeat at which the leader was idle with this log, or null (`sleep.ts`). */
  readonly idle: { readonly since: Micros; readonly lastIndex: Index } | null;
}

/** A point in replication: a log index and a heartbeat round. */
export interface Reached {
  readonly lastIndex: Index;
  readonly round: number;
}

interface Transfer {
  readonly target: NodeId;
  readonly waiter: Waiter;
  readonly deadline: Micros;
}

/** A membership change that this leader has accepted but not finished. */
export interface Change {
  readonly membership: Membership;
  readonly waiter: Waiter;
  /** The change fails if its new voters have not caught up by this time. */
  readonly deadline: Micros;
}

/** A snapshot that is being received. */
interface Incoming {
  readonly from: NodeId;
  readonly term: Term;
  readonly lastIndex: Index;
  readonly nextOffset: number;
}

/** A write that is not yet known to be on disk. */
export interface Write {
  readonly token: number;
  /** The last index of the log after this write. */
  readonly lastIndex: Index;
  readonly at: Micros;
}

/** A snapshot that is not yet known to be on disk. */
interface SnapshotWrite {
  readonly index: Index;
  /** The index of the snapshot that this one replaces. */
  readonly previousIndex: Index;
  /** The token of the snapshot's last record. */
  readonly token: number;
  /** Once the snapshot is durable, records before this token can be deleted. Null: none can. */
  readonly before: number | null;
}

/** What a leader remembers while it retains entries that its snapshot covers (`retention.ts`). */
export interface Retention {
  /** The size of the latest snapshot, on which the bounds of retention depend. */
  readonly snapshotBytes: number;
  /** When retention ends, records before this token can be deleted. Null: none can. */
  readonly before: number | null;
}

/** A sync latency that is high enough to lengthen timeouts (`timing.ts`). */
export interface SlowDisk {
  readonly syncMicros: Micros;
  /** The latency stops lengthening elections at this time, unless it is measured again. */
  readonly until: Micros;
}

/** The loss of a leader, which decides when a pre-vote is repeated (`failover.ts`). */
export interface LeaderLoss {
  /** When this node stopped trusting the leader. */
  readonly at: Micros;
  /** When this node would have started its pre-vote without a failure hint. */
  readonly timeoutAt: Micros;
}

/** What a follower has observed of its leaders' timing (`silence.ts`). */
export interface SilenceDetector {
  /** When the last message or answer from a leader arrived. */
  readonly messageAt: Micros;
  /** How many messages in a row have arrived in quick succession. */
  readonly streak: number;
  /** The node whose answer to a probe is pending, if any. */
  readonly probed: NodeId | null;
  /** When the pending or the last probe was sent. */
  readonly probedAt: Micros | null;
  /** What the follower remembers of the delays of earlier answers. */
  readonly delays: AnswerDelays;
  /** When the silence timer fires; null if it is not set. */
  readonly timerAt: Micros | null;
}

/** Entry `from` and all later entries are in records with this token or a later one. */
export type PlacedEntries = readonly [from: Index, token: number];

export interface RaftContext extends PersistentState, VolatileState {
  readonly id: NodeId;
  readonly options: RaftOptions;

  // Elections (`election.ts`).
  /** The leader of the current term, if known. */
  readonly leaderId: NodeId | null;
  /** The nodes that granted the current vote or pre-vote. */
  readonly votes: readonly NodeId[];
  /** Set exactly while this node is the leader. */
  readonly leader: LeaderState | null;
  /**
   * When the last message from a leader arrived. It is null if none has in this incarnation, or if
   * a failure hint has ended leader stickiness since then (`failover.ts`).
   */
  readonly contactAt: Micros | null;

  // The election timeout (`timing.ts`).
  /** The randomized election timeout; null until the minimum timeout has passed (`timing.ts`). */
  readonly electionMicros: Micros | null;
  /**
   * When the minimum timeout expires. Once `electionMicros` is set, this is when the randomized
   * timeout expires.
   */
  readonly electionDeadline: Micros;
  /** When the election timer fires; null if it is not set. It may fire before the deadline. */
  readonly electionTimerAt: Micros | null;
  /** Set if the local disk's latest syncs were slow. */
  readonly slowDisk: SlowDisk | null;
  /** The slowest disk that a voter reported in this election, if any was slow. */
  readonly slowVoter: SlowDisk | null;
  /** This node has voted, possibly for itself, and waits for the result of that election. */
  readonly awaitsResult: boolean;

  // Writes in flight (`persistence.ts`).
  /** The last entry that is on the local disk. */
  readonly durableIndex: Index;
  /** The token of the latest write. Tokens increase within an incarnation. */
  readonly writtenToken: number;
  /** Log writes that are not yet durable, oldest first. */
  readonly unsynced: readonly Write[];
  /** Maps log indexes to the records that hold them, in ascending order. See `recordsOf`. */
  readonly placed: readonly PlacedEntries[];
  /** The token of the write that holds the current term and vote; null once it is durable. */
  readonly termToken: number | null;
  /** The token of the write that holds this node's vote for itself, until it is durable (A5). */
  readonly ballotToken: number | null;

  // Snapshots (`snapshot.ts`, `retention.ts`).
  readonly incoming: Incoming | null;
  /**
   * The snapshots that are not yet durable, oldest first. After a crash, recovery may find any of
   * them as the latest snapshot.
   */
  readonly unsyncedSnapshots: readonly SnapshotWrite[];
  /** Set while a leader's log has entries only because a lagging follower needs them. */
  readonly retention: Retention | null;

  // Failure detection and repair, which the paper does not have.
  /** The latest term whose leader is known to be dead; 0 if there is none. */
  readonly deadTerm: Term;
  /** The latest term for which this node has yielded to a better candidate, or 0. */
  readonly outrankedTerm: Term;
  /** The latest loss of a leader; null while this node trusts one. */
  readonly leaderLoss: LeaderLoss | null;
  readonly silence: SilenceDetector;
  /** The node has no timers, and relies on its host to detect failures (`sleep.ts`). */
  readonly isAsleep: boolean;
  /**
   * Set when this node has lost entries, or may have. The node votes only for a candidate whose log
   * reaches this point, and campaigns only after its own log has reached it (`lost-entries.ts`).
   */
  readonly voteFloor: LogEnd | null;
}

/** The state that a node starts with, recovered from its disk. */
export interface RaftInput extends PersistentState {
  readonly id: NodeId;
  readonly options: RaftOptions;
  readonly now: Micros;
  /** An unsigned 32-bit random number. */
  readonly draw: number;
  /**
   * A fixed first election timeout. Use it only when all members start together, so that no earlier
   * leader can still be running.
   */
  readonly firstMicros?: Micros;
  /** The disk may be an old copy. The node then waits for the event `votersSurveyed`. */
  readonly mayBeOutdated?: boolean;
}

export type Result = Reduced<RaftContext, RaftEffect>;

export function initialContext(input: RaftInput): RaftContext {
  const { id, options, currentTerm, votedFor, log, now, draw, firstMicros } = input;
  const electionMicros = firstMicros ?? randomTimeout(options, draw);
  return {
    id,
    options,
    currentTerm,
    votedFor,
    log,
    commitIndex: log.snapshot.index,
    leaderId: null,
    // A leader's lease may rely on the previous incarnation, so refuse votes for one timeout.
    contactAt: options.leaseReads && firstMicros === undefined ? now : null,
    deadTerm: 0,
    outrankedTerm: 0,
    leaderLoss: null,
    electionMicros,
    electionDeadline: now + electionMicros,
    electionTimerAt: null,
    silence: {
      messageAt: now,
      streak: 0,
      probed: null,
      probedAt: null,
      delays: NO_DELAYS,
      timerAt: null,
    },
    isAsleep: false,
    writtenToken: 0,
    unsynced: [],
    placed: [],
    termToken: null,
    slowDisk: null,
    slowVoter: null,
    awaitsResult: false,
    durableIndex: log.lastIndex,
    voteFloor: input.mayBeOutdated === true ? UNKNOWN_FLOOR : null,
    votes: [],
    ballotToken: null,
    leader: null,
    incoming: null,
    unsyncedSnapshots: [],
    retention: null,
  };
}

/** Maps a random number to an election timeout, uniformly within the configured range. */
export function randomTimeout(options: RaftOptions, draw: number): Micros {
  const { electionMinMicros, electionMaxMicros } = options;
  // The remainder is already an integer. `Math.floor` makes V8 store it unboxed, which keeps all
  // times computed from it unboxed too.
  return electionMinMicros + Math.floor(draw % (electionMaxMicros - electionMinMicros + 1));
}

/** The time of an event. XState's initial event has none. */
export function nowOf(event: RaftEvent): Micros | undefined {
  return (event as { now?: Micros }).now;
}

/**
 * Runs steps in order. Each gets the previous step's context, and their effects are concatenated.
 */
export function chain(
  start: RaftContext | Result,
  ...steps: readonly ((context: RaftContext) => Result)[]
): Result {
  let result = (Array.isArray(start) ? start : [start, []]) as Result;
  for (const step of steps) result = joined(result, step(result[0]));
  return result;
}

/** Combines the results of two consecutive steps. */
export function joined(first: Result, second: Result): Result {
  if (first[1].length === 0) return second;
  return [second[0], second[1].length === 0 ? first[1] : [...first[1], ...second[1]]];
}

/** The latest configuration in the log, committed or not (Raft §6). */
export function configurationOf(context: RaftContext): Configuration {
  return effectiveConfiguration(context.log);
}

export function leaderOf(context: RaftContext): LeaderState {
  if (context.leader === null) throw new Error(`'${context.id}' is not the leader`);
  return context.leader;
}

/** Copies the context with some fields changed. The hot path mutates a draft instead. */
export function changeContext(context: RaftContext, changes: Partial<RaftContext>): RaftContext {
  return Object.assign(draftOf(context), changes);
}

export function withLeader(context: RaftContext, changes: Partial<LeaderState>): RaftContext {
  return withLeaderState(context, Object.assign(draftOfLeader(leaderOf(context)), changes));
}

export function withLeaderState(context: RaftContext, leader: LeaderState): RaftContext {
  const next = draftOf(context);
  next.leader = leader;
  return next;
}

export function changeProgress(progress: Progress, changes: Partial<Progress>): Progress {
  return Object.assign(draftOfProgress(progress), changes);
}

// Fast shallow copies of a node's state. Each field is listed because `{ ...context }` is about ten
// times slower in V8 when copying a copy. Spreading also gives each copy a new hidden class, which
// slows down all code that reads it.

/** A fresh copy that is not shared yet, so it is safe to mutate. */
export type Draft<T> = { -readonly [K in keyof T]: T[K] };

export function draftOf(context: RaftContext): Draft<RaftContext> {
  return {
    id: context.id,
    options: context.options,
    currentTerm: context.currentTerm,
    votedFor: context.votedFor,
    log: context.log,
    commitIndex: context.commitIndex,
    leaderId: context.leaderId,
    contactAt: context.contactAt,
    deadTerm: context.deadTerm,
    outrankedTerm: context.outrankedTerm,
    leaderLoss: context.leaderLoss,
    electionMicros: context.electionMicros,
    electionDeadline: context.electionDeadline,
    electionTimerAt: context.electionTimerAt,
    silence: context.silence,
    isAsleep: context.isAsleep,
    writtenToken: context.writtenToken,
    unsynced: context.unsynced,
    placed: context.placed,
    termToken: context.termToken,
    slowDisk: context.slowDisk,
    slowVoter: context.slowVoter,
    awaitsResult: context.awaitsResult,
    durableIndex: context.durableIndex,
    voteFloor: context.voteFloor,
    votes: context.votes,
    ballotToken: context.ballotToken,
    leader: context.leader,
    incoming: context.incoming,
    unsyncedSnapshots: context.unsyncedSnapshots,
    retention: context.retention,
  };
}

export function draftOfLeader(before: LeaderState): Draft<LeaderState> {
  return {
    progress: before.progress,
    startIndex: before.startIndex,
    round: before.round,
    rounds: before.rounds,
    leaseFrom: before.leaseFrom,
    reads: before.reads,
    early: before.early,
    transfer: before.transfer,
    transferStarted: before.transferStarted,
    change: before.change,
    deferred: before.deferred,
    selection: before.selection,
    avoided: before.avoided,
    awaited: before.awaited,
    idle: before.idle,
  };
}

export function draftOfProgress(progress: Progress): Draft<Progress> {
  return {
    matchIndex: progress.matchIndex,
    matchRound: progress.matchRound,
    loss: progress.loss,
    nextIndex: progress.nextIndex,
    mode: progress.mode,
    isPaused: progress.isPaused,
    lastReplyAt: progress.lastReplyAt,
    round: progress.round,
    transfer: progress.transfer,
    isCatchingUp: progress.isCatchingUp,
  };
}
