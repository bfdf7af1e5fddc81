/**
 * The events of the Raft machine: messages from peers (`RaftMessage`) and local events from the
 * host, clients and the service (`RaftInternal`). Events are batched: `appendEntries` carries a
 * range of the log, and `propose` carries the proposals of one turn.
 */
import type { Configuration, Membership, NodeId } from './configuration.js';
import type { Index, PlacedConfiguration, Term, TermCount } from './log-metadata.js';

/** Microseconds on the node's own monotonic clock. */
export type Micros = number;

/** Identifies the caller to reply to. Plain data that the machine does not inspect. */
export type Waiter = unknown;

/** A snapshot's bytes, or the durable file that holds them. The machine does not inspect them. */
export type SnapshotBytes =
  | Uint8Array
  | {
      readonly file: string;
      readonly sizeBytes: number;
      /** Tells the file from another one with its name. Absent below cluster version 5. */
      readonly headerCrc?: number;
    };

interface FromPeer {
  readonly from: NodeId;
  /** The start time of the turn that processes this message. */
  readonly now: Micros;
  /** The sender's term. In a pre-vote, the term in which the sender would campaign. */
  readonly term: Term;
}

/** RequestVote (Raft §5.2) or its pre-vote variant (thesis §9.6). */
interface VoteRequest extends FromPeer {
  readonly lastIndex: Index;
  readonly lastTerm: Term;
  /** The leader requested this election, so stickiness does not apply (thesis §4.2.3, §3.10). */
  readonly isTransfer: boolean;
}

/** The reply to a vote or pre-vote. A granted pre-vote echoes the requested `term`. */
interface VoteResult extends FromPeer {
  readonly isGranted: boolean;
  /** The voter's sync latency, sent only if its disk is slow. A vote has to wait for a sync. */
  readonly syncMicros?: Micros;
}

/**
 * Carries the leader's entries after `prevIndex`. With no entries it is a heartbeat (Raft §5.3).
 */
export interface AppendEntries {
  readonly term: Term;
  readonly prevIndex: Index;
  readonly prevTerm: Term;
  readonly commitIndex: Index;
  /** The leader's heartbeat round. The follower echoes it to confirm reads (thesis §6.4). */
  readonly round: number;
  readonly runs: readonly TermCount[];
  /**
   * The index up to which the follower must recover its log. Present only while the follower lacks
   * entries that it once acknowledged.
   */
  readonly lostIndex?: Index;
}

/** The follower's reply to AppendEntries. */
export interface AppendResult {
  readonly term: Term;
  readonly round: number;
  readonly isSuccess: boolean;
  /** On success: the last entry that matches the leader's log and is on the follower's disk. */
  readonly matchIndex: Index;
  /** On failure: the `prevIndex` that did not match. The next two fields are the conflict hint. */
  readonly rejectedIndex: Index;
  readonly conflictIndex: Index;
  readonly conflictTerm: Term;
}

/** One chunk of a snapshot, starting at byte `offset` (Raft §7). */
interface InstallSnapshot {
  readonly term: Term;
  readonly round: number;
  readonly lastIndex: Index;
  readonly lastTerm: Term;
  readonly configuration: Configuration;
  readonly offset: number;
}

export interface SnapshotResult {
  readonly term: Term;
  readonly round: number;
  readonly lastIndex: Index;
  /** The number of snapshot bytes that the follower has received. */
  readonly nextOffset: number;
  /** The snapshot is installed and durable, or the follower had already committed its index. */
  readonly isDone: boolean;
}

export type RaftMessage =
  | (VoteRequest & { readonly type: 'preVote' })
  | (VoteResult & { readonly type: 'preVoteResult' })
  | (VoteRequest & { readonly type: 'requestVote' })
  | (VoteResult & { readonly type: 'voteResult' })
  | (FromPeer &
      AppendEntries & {
        readonly type: 'appendEntries';
        readonly count: number;
        /** The packed entries. The machine does not inspect them. */
        readonly entries: Uint8Array;
        readonly configurations: readonly PlacedConfiguration[];
      })
  | (FromPeer & AppendResult & { readonly type: 'appendResult' })
  | (FromPeer &
      InstallSnapshot & {
        readonly type: 'installSnapshot';
        readonly bytes: Uint8Array;
        readonly isLast: boolean;
      })
  | (FromPeer & SnapshotResult & { readonly type: 'snapshotResult' })
  /** The leader asks this node to start an election immediately (thesis §3.10). */
  | (FromPeer & { readonly type: 'timeoutNow' })
  /** The leader's log ends at `lastIndex`, and the leader has stopped its heartbeats. */
  | (FromPeer & { readonly type: 'sleep'; readonly lastIndex: Index });

interface LocalEvent {
  readonly now: Micros;
}

export type RaftInternal =
  /** The commands proposed in one turn, packed, with one waiter per entry. */
  | (LocalEvent & {
      readonly type: 'propose';
      readonly count: number;
      readonly entries: Uint8Array;
      readonly waiters: readonly Waiter[];
    })
  /** The linearizable reads requested in one turn. */
  | (LocalEvent & {
      readonly type: 'readsRequested';
      readonly waiters: readonly Waiter[];
      /** The reads take a heartbeat round even under a lease, because a client times that round. */
      readonly needsRound?: true;
    })
  | (LocalEvent & {
      readonly type: 'transferRequested';
      readonly target: NodeId;
      readonly waiter: Waiter;
    })
  | (LocalEvent & {
      readonly type: 'changeRequested';
      readonly membership: Membership;
      readonly waiter: Waiter;
    })
  | (LocalEvent & { readonly type: 'statusRequested'; readonly waiter: Waiter })
  /** The service has finished a snapshot of its state after entry `index`. */
  | (LocalEvent & {
      readonly type: 'snapshotTaken';
      readonly index: Index;
      readonly bytes: SnapshotBytes;
    })
  /**
   * A failure hint: the leader of `term` has failed. `isCertain` means that its thread has exited.
   * Otherwise the hint may be wrong. Any hint may be late or duplicated.
   */
  | (LocalEvent & { readonly type: 'leaderDown'; readonly term: Term; readonly isCertain: boolean })
  /**
   * The host suspects that the member `node` is dead, stopping, stalled or unreachable, and has had
   * no sign of life from it for `silentMicros`. The suspicion may be wrong.
   */
  | (LocalEvent & { readonly type: 'wake'; readonly node: NodeId; readonly silentMicros: Micros })
  /** The highest term and the most up-to-date log among all voters; see `lost-entries.ts`. */
  | (LocalEvent & {
      readonly type: 'votersSurveyed';
      readonly term: Term;
      readonly lastTerm: Term;
      readonly lastIndex: Index;
    })
  /** `draw` is a random unsigned 32-bit number, used to randomize the election timeout. */
  | (LocalEvent & { readonly type: 'electionTimer'; readonly draw: number })
  /** `retainedBytesMax` is the host's limit on log retention, if it has one. */
  | (LocalEvent & { readonly type: 'heartbeatTimer'; readonly retainedBytesMax?: number })
  | (LocalEvent & { readonly type: 'reserveTimer' })
  | (LocalEvent & { readonly type: 'silenceTimer' })
  /**
   * All local writes with a token up to `upTo` are on disk. `syncMicros` is the disk's estimated
   * sync latency, if known.
   */
  | (LocalEvent & {
      readonly type: 'persisted';
      readonly upTo: number;
      readonly syncMicros?: Micros;
    });

export type RaftEvent = RaftMessage | RaftInternal;

export type EventOf<T extends RaftEvent['type']> = Extract<RaftEvent, { type: T }>;
