/**
 * The interface of a replicated state machine. Every replica applies the same commands in the same
 * order, and must reach the same state and results. An implementation must not use a clock, random
 * numbers, or a `Map` order that differs after a restore. An exception crashes every replica, so an
 * invalid command must return an error result instead.
 */

import type { RestoreSink } from '../raft/backlog.js';
import type { Shortage } from './shortage.js';

/**
 * The state machines of all shards, including the current one. It is available only if all shards
 * are in one log and none is about to move. A command may then change any of them. Each shard
 * has its own clock, which is Unix time minus the shard's offset.
 */
export type Whole = readonly { readonly machine: StateMachine; readonly offsetMicros: number }[];

/** The context in which a state machine applies a command. */
export interface ApplyContext {
  /** The log index of the command. Commands from the same batch share one index. */
  readonly index: number;
  /**
   * The command's log time in microseconds, which never decreases. It is the only time that a state
   * machine may use. Add `offsetMicros` to get Unix time.
   */
  readonly timeMicros: number;
  readonly whole?: Whole | undefined;
  /** Unix time minus `timeMicros`. Treat it as 0 if absent. */
  readonly offsetMicros?: number;
  /** Internal. Absent for entries of data format 1, which replay by that format's time rules. */
  readonly isNeverEarly?: true;
  /** Internal. Set while a voter is short of memory or disk space: refuse to add data. */
  readonly shortage?: Shortage;
}

/** The context in which a state machine answers a query. */
export interface ReadContext {
  /** The index of the last applied entry. */
  readonly index: number;
  /** The log time of the last applied entry; see `ApplyContext`. */
  readonly timeMicros: number;
  /** This replica's estimate of the current log time. It is at least `timeMicros`. */
  readonly nowMicros: number;
  readonly whole?: Whole | undefined;
  /** As in `ApplyContext`. */
  readonly offsetMicros?: number;
}

/** The approximate memory use of a state. */
export interface MemoryUse {
  /** The number of keys. */
  readonly keys: number;
  /** Bytes on the heap: the keys, and the objects that hold them. */
  readonly heapBytes: number;
  /** Bytes outside the heap: the values. */
  readonly bufferBytes: number;
}

/**
 * `owned`: the group serves the shard. `leaving`: the shard is moving to another group. `arriving`:
 * the group has a snapshot of the shard, but not the latest entries.
 */
export type CopyStage = 'owned' | 'leaving' | 'arriving';

/** A group's copy of a shard. */
export interface HeldShard {
  readonly shard: number;
  /** The configuration in which the shard last moved to or from this group. */
  readonly configuration: number;
  readonly stage: CopyStage;
  /** The shard's `Replicated` state. */
  readonly content: Pick<StateMachine, 'snapshot' | 'snapshotForBackup'> & {
    readonly machine: StateMachine;
  };
}

export interface StateMachine {
  /** Applies a command. `command` is a view, so copy what you keep. Never mutate the result. */
  apply(command: Uint8Array, context: ApplyContext): Uint8Array;
  /**
   * Answers a query without changing the state. Returns undefined if the answer depends on an
   * expiry between `timeMicros` and `nowMicros`. The query is then retried after log time has
   * advanced.
   */
  read(query: Uint8Array, context: ReadContext): Uint8Array | undefined;
  /**
   * The log time of the next scheduled change, such as a key expiry, or undefined. At that time the
   * leader writes a time entry to the log. `offsetMicros` is the log's offset to Unix time.
   */
  dueMicros?(offsetMicros: number): number | undefined;
  /** Called when Unix time has stepped relative to log time, to adjust stored Unix times. */
  clockSet?(byMicros: number): void;
  /** Called when an entry without commands advances log time. */
  advance?(context: ApplyContext): void;
  /**
   * Called before the first command of each leader: at Raft's own entries, which also include
   * membership changes, and when a shard arrives in a group. Returns false if it had no effect.
   */
  leaderChanged?(): boolean;
  /**
   * Returns the whole state, as bytes or as chunks. Equal states must produce equal bytes. Chunks
   * reflect the state at the time of this call, even if commands are applied before they are read.
   * The consumer may pass a used chunk to `next(chunk)` for reuse, which avoids garbage collection
   * pauses.
   */
  snapshot(): Uint8Array | Iterable<Uint8Array>;
  /** Like `snapshot`, but leaves out the state that `raiseVersions` discards after a restore. */
  snapshotForBackup?(): Uint8Array | Iterable<Uint8Array>;
  /**
   * The commands that convert the state to the format of this cluster version, if any are needed.
   * The leader proposes them, possibly more than once.
   */
  upgradeCommands?(clusterVersion: number): readonly Uint8Array[];
  /**
   * Increases when a group starts to serve a shard, which may need `upgradeCommands`. It is not
   * replicated state.
   * @internal
   */
  readonly arrivalCount?: number;
  /**
   * The leader calls this for each command that it proposes during a shortage. If `apply`
   * would refuse the command, it returns a small command that `apply` refuses with the same result.
   * Otherwise it returns `command`. It must not change the state, and may throw `MalformedMessage`.
   * @internal
   */
  withoutRefusedData?(command: Uint8Array): Uint8Array;
  /** A small summary of the state for observers, as plain data. */
  show?(): unknown;
  /** The memory use of the state. It is called often, so it must be cheap. */
  memoryUse?(): MemoryUse;
  /** Whether the state is now much smaller than the last snapshot. */
  hasShrunk?(): boolean;
  /** Replaces the whole state. `bytes` is a view, so copy what you keep. */
  restore(bytes: Uint8Array): void;
  /**
   * Starts restoring a snapshot that arrives over many turns, in pieces that may be split at any
   * byte. A new restore may start before this one has ended.
   */
  beginRestore?(): RestoreSink;
  /**
   * Called after a restore from a backup. All later versions and fencing tokens must exceed
   * `floor`, because the cluster that the backup came from has issued more of them since.
   */
  raiseVersions?(floor: number): void;
  /** At least the last argument of `raiseVersions`. A backup records it for the next restore. */
  readonly versionFloor?: number;
  /** Only for the state machine of a group: the shards that it has a copy of. */
  heldShards?(): readonly HeldShard[];
}
