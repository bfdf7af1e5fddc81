/**
 * The effects that the Raft machine emits. They are plain data, and the Raft actor performs them.
 */
import type { Configuration, NodeId } from './configuration.js';
import type { Index, LogMetadata, SnapshotMetadata, Term, TermCount } from './log-metadata.js';
import type {
  AppendEntries,
  AppendResult,
  Micros,
  SnapshotBytes,
  SnapshotResult,
  Waiter,
} from './messages.js';

/** Messages without a payload. Entries and snapshots use `replicate` and `sendSnapshot` instead. */
export type PlainMessage =
  | {
      readonly type: 'preVote' | 'requestVote';
      readonly term: Term;
      readonly lastIndex: Index;
      readonly lastTerm: Term;
      readonly isTransfer: boolean;
    }
  | {
      readonly type: 'preVoteResult' | 'voteResult';
      readonly term: Term;
      readonly isGranted: boolean;
      /** As in `VoteResult`. */
      readonly syncMicros?: Micros;
    }
  | (AppendResult & { readonly type: 'appendResult' })
  | (SnapshotResult & { readonly type: 'snapshotResult' })
  | { readonly type: 'timeoutNow'; readonly term: Term }
  | { readonly type: 'sleep'; readonly term: Term; readonly lastIndex: Index };

export type Refusal = 'notLeader' | 'busy' | 'invalid' | 'timeout' | 'stale';

/**
 * The result of a leadership transfer or membership change. On failure, `error` is a code, `detail`
 * explains it, and `leader` is the leader known to the node that replied.
 */
export type AdminOutcome =
  | { readonly ok: true }
  | {
      readonly ok: false;
      readonly error: Refusal;
      readonly leader: NodeId | null;
      readonly detail: string;
    };

/** A node's own view of its role, log and configuration. */
export interface RaftStatus {
  readonly id: NodeId;
  readonly currentTerm: Term;
  readonly isLeader: boolean;
  readonly leader: NodeId | null;
  readonly commitIndex: Index;
  readonly lastIndex: Index;
  readonly firstIndex: Index;
  /** The index of the latest durable snapshot. `firstIndex` may already reflect a newer one. */
  readonly snapshotIndex: Index;
  readonly configuration: Configuration;
  /** The term of the last entry. */
  readonly lastTerm: Term;
  /** The node may have lost a vote or an entry, and has not caught up yet. */
  readonly isOutdated?: boolean;
}

export type RaftEffect =
  /** Writes the term and vote in one record, so that a crash cannot keep only one of them (A2). */
  | {
      readonly type: 'persistHardState';
      readonly currentTerm: Term;
      readonly votedFor: NodeId | null;
      readonly token: number;
    }
  /**
   * Replaces the log from index `first` onward, in the cache and on disk. The first `skip` packed
   * entries are already in the log and are not written again.
   */
  | {
      readonly type: 'persistEntries';
      readonly first: Index;
      readonly runs: readonly TermCount[];
      readonly skip: number;
      readonly entries: Uint8Array;
      readonly token: number;
    }
  /** Appends an entry that Raft itself created: a no-op or a configuration. */
  | {
      readonly type: 'persistOwnEntry';
      readonly index: Index;
      readonly term: Term;
      /** Null for the no-op at the start of a term. */
      readonly configuration: Configuration | null;
      readonly token: number;
    }
  /**
   * Writes a snapshot. `bytes` is `incoming` if its chunks came from the leader. `log` describes
   * the log after compaction, and `isReset` drops all entries. If `writesTail` is set, the
   * remaining entries are rewritten after the snapshot. The entries up to `heldUpTo` must stay in
   * memory, because their records may be deleted soon.
   */
  | {
      readonly type: 'persistSnapshot';
      readonly snapshot: SnapshotMetadata;
      readonly bytes: SnapshotBytes | 'incoming';
      readonly isReset: boolean;
      readonly log: LogMetadata;
      readonly writesTail: boolean;
      readonly heldUpTo: Index;
      readonly currentTerm: Term;
      readonly votedFor: NodeId | null;
      readonly firstToken: number;
      readonly token: number;
    }
  /** Drops retained entries up to `upTo` from the cache. For `heldUpTo`, see `persistSnapshot`. */
  | { readonly type: 'trimLog'; readonly upTo: Index; readonly heldUpTo: Index }
  /**
   * The snapshot is durable, so the host can delete older snapshots and the records before the
   * token `before`. If `before` is null, all records must stay.
   */
  | {
      readonly type: 'forgetRecords';
      readonly before: number | null;
      readonly snapshotIndex: Index;
    }
  | {
      readonly type: 'send';
      readonly to: NodeId;
      readonly message: PlainMessage;
      readonly after: 'now' | 'durable';
    }
  /** Sends entries `first … last` (none if last < first) without waiting for the local disk. */
  | (AppendEntries & {
      readonly type: 'replicate';
      readonly to: NodeId;
      readonly first: Index;
      readonly last: Index;
    })
  /** Sends one chunk of the snapshot at `lastIndex`, and pins it until `releaseSnapshot`. */
  | {
      readonly type: 'sendSnapshot';
      readonly to: NodeId;
      readonly term: Term;
      readonly round: number;
      readonly lastIndex: Index;
      readonly offset: number;
    }
  | { readonly type: 'releaseSnapshot'; readonly to: NodeId }
  /** Deletes a snapshot that the service wrote, because a newer snapshot has superseded it. */
  | { readonly type: 'discardSnapshot'; readonly bytes: SnapshotBytes }
  /** Stores one chunk of an incoming snapshot. Offset 0 starts a new snapshot. */
  | { readonly type: 'storeChunk'; readonly offset: number; readonly bytes: Uint8Array }
  | { readonly type: 'dropChunks' }
  /** Passes the committed entries `first … last` to the service, in order. */
  | {
      readonly type: 'apply';
      readonly first: Index;
      readonly last: Index;
      readonly runs: readonly TermCount[];
    }
  /** Restores the service from the snapshot just installed. Ordered with `apply` effects. */
  | { readonly type: 'restore'; readonly snapshot: SnapshotMetadata }
  /** Tells waiter i that its proposal is at index `first + i`. The entry may still be lost. */
  | {
      readonly type: 'admit';
      readonly first: Index;
      readonly term: Term;
      readonly waiters: readonly Waiter[];
    }
  | {
      readonly type: 'refuse';
      readonly request: 'propose' | 'read';
      readonly waiters: readonly Waiter[];
      readonly error: Refusal;
      readonly term: Term;
      readonly leader: NodeId | null;
    }
  /** Allows the waiters to read any state that has applied at least `index`. */
  | {
      readonly type: 'answerReads';
      readonly index: Index;
      readonly waiters: readonly Waiter[];
      /**
       * How leadership was confirmed: by a heartbeat round, or by the lease without any messages.
       */
      readonly by: 'round' | 'lease';
    }
  /** Notifies the service that this node became the leader or stepped down. */
  | { readonly type: 'reportLeadership'; readonly isLeader: boolean; readonly term: Term }
  /** Warns the operator that `node` has lost entries that it acknowledged, up to `index`. */
  | { readonly type: 'reportLostEntries'; readonly node: NodeId; readonly index: Index }
  | { readonly type: 'answerStatus'; readonly waiter: Waiter; readonly status: RaftStatus }
  | { readonly type: 'answerAdmin'; readonly waiter: Waiter; readonly outcome: AdminOutcome }
  | {
      readonly type: 'setTimer';
      readonly timer: 'election' | 'heartbeat' | 'reserve' | 'silence';
      readonly delayMicros: Micros;
    }
  | { readonly type: 'cancelTimer'; readonly timer: 'election' | 'heartbeat' | 'reserve' };
