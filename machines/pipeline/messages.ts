/**
 * The events, effects and context of the pipeline: a replicated log with a fixed leader, no
 * elections and no snapshots.
 *
 * The pipeline is a baseline for Raft. `bench pipeline` uses it to measure the cost of the actor
 * runtime. The difference between that result and Raft's is the cost of the Raft protocol.
 */

/** The name of a replica. */
export type ReplicaId = string;

/** A log index. The first entry has index 1, and 0 is the position before it. */
export type Index = number;

/** Starts at 1 and grows with each leader restart. A new follower has epoch 0. */
export type Epoch = number;

/**
 * Tells a follower that is still in the older epoch `since` to truncate its log after `index`.
 * Later entries may differ from the leader's.
 */
interface Cut {
  readonly since: Epoch;
  readonly index: Index;
}

export type PipelineEvent =
  /** All client proposals of one turn. `waiters` has the client to reply to for each entry. */
  | {
      readonly type: 'propose';
      readonly count: number;
      readonly entries: Uint8Array;
      readonly waiters: readonly unknown[];
    }
  /** A range of the leader's log, entries `prevIndex + 1 … prevIndex + count` (Raft §5.3). */
  | {
      readonly type: 'append';
      readonly from: ReplicaId;
      readonly epoch: Epoch;
      readonly cut: Cut | null;
      readonly prevIndex: Index;
      readonly count: number;
      readonly entries: Uint8Array;
      readonly commitIndex: Index;
    }
  /** A follower's latest acknowledgement: its epoch and its last durable index. */
  | {
      readonly type: 'appendResult';
      readonly from: ReplicaId;
      readonly epoch: Epoch;
      readonly matchIndex: Index;
    }
  /** All of this replica's writes with a token up to `upTo` are on disk (see `persist`). */
  | { readonly type: 'persisted'; readonly upTo: number }
  /** The heartbeat timer fired, so the leader resends unacknowledged entries. */
  | { readonly type: 'heartbeat' };

export type PipelineEffect =
  /**
   * Truncates the log after `first - 1` and appends the entries, both in the cache and on disk,
   * along with the epoch. `entries` is packed and opaque to the machine. On the leader, `token` is
   * the last index plus one. On a follower it is a write counter.
   */
  | {
      readonly type: 'persist';
      readonly epoch: Epoch;
      readonly first: Index;
      readonly count: number;
      readonly entries: Uint8Array;
      readonly token: number;
    }
  /** Records the clients to reply to when these entries are applied. */
  | { readonly type: 'admit'; readonly first: Index; readonly waiters: readonly unknown[] }
  /** Sends the log's entries `first … last` (none when last < first) to a follower. */
  | {
      readonly type: 'replicate';
      readonly to: ReplicaId;
      readonly epoch: Epoch;
      readonly cut: Cut | null;
      readonly first: Index;
      readonly last: Index;
      readonly commitIndex: Index;
    }
  /** Acknowledges entries to the leader. The host sends it only after they are durable. */
  | {
      readonly type: 'acknowledge';
      readonly to: ReplicaId;
      readonly epoch: Epoch;
      readonly matchIndex: Index;
    }
  /** The entries `first … last` are committed: apply them, in order. */
  | { readonly type: 'apply'; readonly first: Index; readonly last: Index }
  | { readonly type: 'setTimer'; readonly timer: 'heartbeat'; readonly micros: number };

/** The leader's replication state for one follower. */
export interface Progress {
  /** The last index that the follower has acknowledged as durable in the leader's epoch. */
  readonly matchIndex: Index;
  /** Next entry to send; `matchIndex < nextIndex`. */
  readonly nextIndex: Index;
  /**
   * The truncation that the follower must perform. The leader sends it with every message until the
   * follower replies in the leader's epoch.
   */
  readonly cut: Cut | null;
}

/** A replica's state. It holds only log metadata; the payloads are in the host's log cache. */
export interface PipelineContext {
  readonly id: ReplicaId;
  /** The leader's current epoch. On a follower, the latest epoch that it has joined. */
  readonly epoch: Epoch;
  /** For each epoch so far, the leader's last index when that epoch began. Never decreases. */
  readonly bases: readonly EpochBase[];
  readonly heartbeatMicros: number;
  readonly lastIndex: Index;
  /** The number of writes that this follower has issued since it started. */
  readonly writeCount: number;
  /** The last index on the leader's own disk; `durableIndex ≤ lastIndex`. */
  readonly durableIndex: Index;
  readonly commitIndex: Index;
  /** Followers, in the order of the configuration; empty on a follower. */
  readonly followers: readonly (readonly [ReplicaId, Progress])[];
}

export type EpochBase = readonly [epoch: Epoch, base: Index];

export interface PipelineInput {
  readonly id: ReplicaId;
  readonly leader: ReplicaId;
  readonly replicas: readonly ReplicaId[];
  readonly heartbeatMicros: number;
  /** The index of the last entry on disk. */
  readonly lastIndex: Index;
  /** The epochs recorded on disk, oldest first. */
  readonly bases: readonly EpochBase[];
}
