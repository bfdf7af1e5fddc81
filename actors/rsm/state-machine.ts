/**
 * What is replicated: any deterministic state machine. Every replica is given the same commands in
 * the same order and must come to the same state and the same results: no clock, no chance, no
 * order that depends on the history of a `Map`. What it throws is fatal to the replica, and so to
 * all of them: a command that makes no sense is answered by a result that says so.
 */

import type { RestoreSink } from '../raft/paced-service.js';

/**
 * Where the state machine is that of a shard: those of all shards, this one among them, if they are
 * in the same log and none of them is about to leave it. Then one command may change them all.
 */
export type Whole = readonly StateMachine[];

export interface ApplyContext {
  /** Where the command stands in the log. Commands that came in one batch share it. */
  readonly index: number;
  /**
   * The log's time in microseconds when the command came, never less than for the command before.
   * The only time that may decide anything. Add `offsetMicros` to get Unix time.
   */
  readonly timeMicros: number;
  readonly whole?: Whole | undefined;
  /** Unix time less `timeMicros`; 0 where it is left out. */
  readonly offsetMicros?: number;
  /** Internal. Absent for entries of data format 1, which replay by that format's time rules. */
  readonly isNeverEarly?: true;
}

export interface ReadContext {
  /** The last entry that has been applied. */
  readonly index: number;
  /** Time by the log, as in `ApplyContext`, of the last command that was applied. */
  readonly timeMicros: number;
  /** What the log's time is now, by this replica's reckoning; not before `timeMicros`. */
  readonly nowMicros: number;
  readonly whole?: Whole | undefined;
  /** As in `ApplyContext`. */
  readonly offsetMicros?: number;
}

/** What a state takes in memory, about. */
export interface MemoryUse {
  /** How many keys there are. */
  readonly keys: number;
  /** What is on the heap: keys, and the objects that hold them. */
  readonly heapBytes: number;
  /** Beside it: values. */
  readonly bufferBytes: number;
}

export interface StateMachine {
  /** `command` is a view: copy what is kept. The result must not be changed afterwards. */
  apply(command: Uint8Array, context: ApplyContext): Uint8Array;
  /**
   * Answers a query without changing anything. Undefined: the answer depends on something that is
   * due by `nowMicros` and not yet by `timeMicros`; it is asked again once the log's time has come.
   */
  read(query: Uint8Array, context: ReadContext): Uint8Array | undefined;
  /**
   * The earliest time at which something changes by itself (a key expires), or undefined. When it
   * has come the leader puts the time into the log. `offsetMicros` is that of the log.
   */
  dueMicros?(offsetMicros: number): number | undefined;
  /** Unix time has jumped so far, and the log's time has not: for whoever has times of its own. */
  clockSet?(byMicros: number): void;
  /** The log's time has gone on without a command. */
  advance?(context: ApplyContext): void;
  /**
   * All of the state, as bytes or as chunks of bytes; equal states give equal bytes. The chunks are
   * of the state as it is now, whatever is applied before they are taken. Whoever needs a chunk no
   * more may give it back by `next(chunk)`, for another to be written there: memory that is new for
   * each has the garbage collector stop the replica again and again.
   */
  snapshot(): Uint8Array | Iterable<Uint8Array>;
  /** What an observer sees of it: plain data, and not much of it. */
  show?(): unknown;
  /** For whoever keeps the memory of replicas within bounds; asked often. */
  memoryUse?(): MemoryUse;
  /** Whether much has gone from the state that the last snapshot still holds. */
  hasShrunk?(): boolean;
  /** The state is the one in `bytes`, and nothing else. A view: copy what is kept. */
  restore(bytes: Uint8Array): void;
  /** The same in pieces, cut anywhere, over many turns. It may be begun anew before its end. */
  beginRestore?(): RestoreSink;
}
