/**
 * A node's state: plain data that survives `structuredClone` and does not grow with the log. What
 * must survive a crash is written before anything that relies on it leaves (Raft Figure 2).
 */
import type { Reduced } from '../reducer.js';
import type { Configuration, Membership, NodeId } from './configuration.js';
import { draftOf, draftOfOffice, draftOfProgress } from './drafts.js';
import type { RaftEffect } from './effects.js';
import { effectiveConfiguration, type Index, type LogMetadata, type Term } from './log-metadata.js';
import type { Micros, RaftEvent, Waiter } from './messages.js';

export interface RaftOptions {
  /** The shortest election time-out; each is drawn from this range (Raft §5.2, §9.3). */
  readonly electionMinMicros: Micros;
  /** The longest election time-out. */
  readonly electionMaxMicros: Micros;
  /** The leader is heard from at least this often. Well below `electionMinMicros`. */
  readonly heartbeatMicros: Micros;
  /** Ask before campaigning, so that nobody deposes a leader that works (thesis §9.6). */
  readonly preVote: boolean;
  /** A leader that cannot hear a quorum gives up, and its followers stick to it (thesis §6.2). */
  readonly checkQuorum: boolean;
  /**
   * Followers that no quorum needs are sent new entries so much later, gathered; 0: at once, like
   * all others (`reserve.ts`).
   */
  readonly reserveMicros: Micros;
  /** Reads without a round of messages while a lease holds. Needs `checkQuorum` (thesis §6.4.1). */
  readonly leaseReads: boolean;
  /** Every node's clock runs within this of true time, in parts per million. For leases. */
  readonly clockDriftPpm: number;
  /** So many bytes of entries may be on their way to one follower. */
  readonly windowBytes: number;
  /** So many entries may be on their way to one follower. */
  readonly windowEntries: number;
  /** One message carries about so many bytes of entries. */
  readonly appendBytesMax: number;
  /** Proposals are refused while more bytes than this are not committed. */
  readonly uncommittedBytesMax: number;
  /** Entries that a snapshot covers and that stay for followers that lag a little. */
  readonly keepEntries: number;
  /**
   * What a snapshot does not cover is written again behind it, up to so many bytes, so that all
   * that is before it can go. More stays where it is on the disk.
   */
  readonly rewrittenBytesMax: number;
  /** A learner that lags at most this many entries is caught up (thesis §4.2.1). */
  readonly catchUpEntries: number;
  /** How long a change of membership waits for its learners. */
  readonly catchUpMicros: Micros;
}

export const DEFAULT_OPTIONS: RaftOptions = {
  electionMinMicros: 150_000,
  electionMaxMicros: 300_000,
  heartbeatMicros: 50_000,
  reserveMicros: 5000,
  preVote: true,
  checkQuorum: true,
  leaseReads: false,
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

/** What a leader knows of a follower; `matchIndex < nextIndex`. */
export interface Progress {
  /** On the follower's disk, and equal to the leader's log up to there. */
  readonly matchIndex: Index;
  /**
   * The leader's round when `matchIndex` last grew. Messages of later rounds were sent after the
   * follower had those entries, so a follower that rejects one has lost them.
   */
  readonly matchRound: number;
  /** Set once the follower is known to have lost entries that it acknowledged in this term. */
  readonly loss: DetectedLoss | null;
  /** Next entry to send. */
  readonly nextIndex: Index;
  /**
   * `probe`: looks for where the logs agree, one message at a time. `replicate`: sends ahead of the
   * answers. `snapshot`: what it needs next is compacted away.
   */
  readonly mode: 'probe' | 'replicate' | 'snapshot';
  /** A probe is out; the next one waits for its answer, or for a heartbeat. */
  readonly isPaused: boolean;
  /** When it last answered in this term. */
  readonly heardAt: Micros;
  /** The latest round that it answered. */
  readonly round: number;
  /** The snapshot that it is being sent, and how much of it it has. */
  readonly transfer: { readonly lastIndex: Index; readonly offset: number } | null;
}

/** What a leader remembers about a follower that has lost entries (`lost-entries.ts`). */
export interface DetectedLoss {
  /** An entry of the leader's term, at or after every entry that the follower may have promised. */
  readonly index: Index;
  /** The leader's round at the time. Answers up to this round may predate the loss. */
  readonly round: number;
}

/** The end of a log. */
export interface LogEnd {
  readonly lastTerm: Term;
  readonly lastIndex: Index;
}

export interface PendingReads {
  /** Confirmed when a quorum has answered this round, or a later one. */
  readonly round: number;
  /** The commit index when the reads were asked for. */
  readonly index: Index;
  readonly waiters: readonly Waiter[];
}

/** A leader's volatile state (Raft Figure 2), gone with its office. */
export interface LeaderState {
  /** By name, sorted; everybody that receives the log but the leader. */
  readonly progress: readonly (readonly [NodeId, Progress])[];
  /** The no-op at the start of the term: nothing is committed, read or changed before it is. */
  readonly startIndex: Index;
  readonly round: number;
  /** Rounds without a quorum of answers: when they were sent. At most `ROUNDS_MAX`. */
  readonly rounds: readonly (readonly [round: number, sentAt: Micros])[];
  /** When the latest round was sent that a quorum has answered. */
  readonly leaseFrom: Micros | null;
  readonly reads: readonly PendingReads[];
  /** Reads that came before anything of this term was committed. */
  readonly early: readonly Waiter[];
  readonly transfer: Transfer | null;
  /** A transfer has begun in this term: there are no leases any more (E4). */
  readonly hasAsked: boolean;
  readonly change: Change | null;
  /** Followers that hear news later than the others: the quorum is made without them. */
  readonly reserve: readonly NodeId[];
  /**
   * All are asked, and those by whom more than this is committed, or confirmed, will be the quorum
   * that is asked; null: there is no such race.
   */
  readonly race: Reached | null;
  /** The latest entry and round when the reserve's timer was armed; null: it is not armed. */
  readonly awaited: Reached | null;
}

/** The end of the log, and the latest round, at some time. */
export interface Reached {
  readonly lastIndex: Index;
  readonly round: number;
}

export interface Transfer {
  readonly target: NodeId;
  readonly waiter: Waiter;
  readonly deadline: Micros;
}

/** A change of membership that this leader was asked for. */
export interface Change {
  readonly membership: Membership;
  readonly waiter: Waiter;
  /** Until then its learners must have caught up. */
  readonly deadline: Micros;
}

/** A snapshot that is being received. */
export interface Incoming {
  readonly from: NodeId;
  readonly term: Term;
  readonly lastIndex: Index;
  readonly nextOffset: number;
}

/** A write that is not known to be on disk. */
export interface Write {
  readonly token: number;
  /** The last entry of the log as this write leaves it. */
  readonly lastIndex: Index;
  readonly at: Micros;
}

/** A snapshot that is not known to be on disk. */
export interface SnapshotWrite {
  readonly index: Index;
  /** Its last record. */
  readonly token: number;
  /** Once it is on disk, records before this token may go. */
  readonly before: number;
}

export interface SlowDisk {
  readonly syncMicros: Micros;
  /** Without another slow sync the disk counts as quick again from this time on. */
  readonly until: Micros;
}

/** The entry `from` and all behind it are in records of this token and later ones. */
export type PlacedEntries = readonly [from: Index, token: number];

export interface RaftContext {
  readonly id: NodeId;
  readonly options: RaftOptions;
  // Persistent on all nodes (Raft Figure 2).
  readonly currentTerm: Term;
  readonly votedFor: NodeId | null;
  readonly log: LogMetadata;
  // Volatile on all nodes.
  readonly commitIndex: Index;
  /** Whom this node takes for the leader of the current term. */
  readonly leaderId: NodeId | null;
  /** When the leader was last heard; null: not in this life. */
  readonly contactAt: Micros | null;
  /** The time-out of the present silence; null while that is shorter than the shortest one. */
  readonly electionMicros: Micros | null;
  /** When the shortest time-out, or then the one that was drawn, is over. */
  readonly electionDeadline: Micros;
  /** When the one election timer will fire; null: it is not armed. Deadlines move, it stays. */
  readonly electionTimerAt: Micros | null;
  readonly writtenToken: number;
  readonly unsynced: readonly Write[];
  /** Ascending; see `recordsOf`. */
  readonly placed: readonly PlacedEntries[];
  /** The write that holds the term and the vote as they are now; null: it is on disk. */
  readonly termToken: number | null;
  /** The own disk, as long as it is so slow that time-outs grow with it; see `timing.ts`. */
  readonly slowDisk: SlowDisk | null;
  /** What a sync takes with those who were asked for votes since there was a leader; 0: little. */
  readonly votersSyncMicros: Micros;
  /** The last entry that is on the own disk. */
  readonly durableIndex: Index;
  /**
   * Set when a leader reports that this node has lost entries. The node votes only for a log that
   * reaches this point, and campaigns only when its own log does (`lost-entries.ts`).
   */
  readonly voteFloor: LogEnd | null;
  /** Answers to the (pre-)votes asked for. */
  readonly votes: readonly NodeId[];
  /** The write that holds the vote for itself: it counts when that is on disk (A5). */
  readonly ballotToken: number | null;
  readonly leader: LeaderState | null;
  readonly incoming: Incoming | null;
  /** In their order: any of them may be the latest that a crash leaves. */
  readonly unsyncedSnapshots: readonly SnapshotWrite[];
}

/** What a life starts from. */
export interface RaftInput {
  readonly id: NodeId;
  readonly options: RaftOptions;
  readonly currentTerm: Term;
  readonly votedFor: NodeId | null;
  readonly log: LogMetadata;
  readonly now: Micros;
  /** An unsigned 32-bit random number. */
  readonly draw: number;
  /**
   * The first time-out, where it is not drawn: all members begin, and no leader of an earlier life
   * can be there to be waited for.
   */
  readonly firstMicros?: Micros;
}

export type Result = Reduced<RaftContext, RaftEffect>;

export function initialContext(input: RaftInput): RaftContext {
  const { id, options, currentTerm, votedFor, log, now, draw, firstMicros } = input;
  const electionMicros = firstMicros ?? drawTimeout(options, draw);
  return {
    id,
    options,
    currentTerm,
    votedFor,
    log,
    commitIndex: log.snapshot.index,
    leaderId: null,
    // An earlier life may have promised a lease: it holds for a node that has just started too.
    contactAt: options.leaseReads && firstMicros === undefined ? now : null,
    electionMicros,
    electionDeadline: now + electionMicros,
    electionTimerAt: null,
    writtenToken: 0,
    unsynced: [],
    placed: [],
    termToken: null,
    slowDisk: null,
    votersSyncMicros: 0,
    durableIndex: log.lastIndex,
    voteFloor: null,
    votes: [],
    ballotToken: null,
    leader: null,
    incoming: null,
    unsyncedSnapshots: [],
  };
}

/** Uniform over the range of election time-outs. */
export function drawTimeout(options: RaftOptions, draw: number): Micros {
  const { electionMinMicros, electionMaxMicros } = options;
  // Whole already, but V8 keeps the rest of a large number in a box, and then every time it meets.
  return electionMinMicros + Math.floor(draw % (electionMaxMicros - electionMinMicros + 1));
}

/** The time of an event; of the one that starts the machine, which has none, any will do. */
export function nowOf(event: RaftEvent): Micros | undefined {
  return (event as { now?: Micros }).now;
}

/** One step after another: each sees what the one before has left, all effects come in order. */
export function chain(
  start: RaftContext | Result,
  ...steps: readonly ((context: RaftContext) => Result)[]
): Result {
  let result = (Array.isArray(start) ? start : [start, []]) as Result;
  for (const step of steps) result = joined(result, step(result[0]));
  return result;
}

/**
 * The same of two steps that have been taken. For the way of every entry: there a closure for each
 * step costs more than most steps do.
 */
export function joined(first: Result, second: Result): Result {
  if (first[1].length === 0) return second;
  return [second[0], second[1].length === 0 ? first[1] : [...first[1], ...second[1]]];
}

/** In force on append (Raft §6). */
export function configurationOf(context: RaftContext): Configuration {
  return effectiveConfiguration(context.log);
}

export function leaderOf(context: RaftContext): LeaderState {
  if (context.leader === null) throw new Error(`'${context.id}' holds no office`);
  return context.leader;
}

/** The context with some fields changed. The way of every entry sets them in a draft instead. */
export function changeContext(context: RaftContext, changes: Partial<RaftContext>): RaftContext {
  return Object.assign(draftOf(context), changes);
}

export function withLeader(context: RaftContext, changes: Partial<LeaderState>): RaftContext {
  return withOffice(context, Object.assign(draftOfOffice(leaderOf(context)), changes));
}

export function withOffice(context: RaftContext, leader: LeaderState): RaftContext {
  const next = draftOf(context);
  next.leader = leader;
  return next;
}

export function changeProgress(progress: Progress, changes: Partial<Progress>): Progress {
  return Object.assign(draftOfProgress(progress), changes);
}
