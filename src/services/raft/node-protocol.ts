/**
 * The messages between a Raft node and its owner that bypass the network. Each incarnation has one
 * channel (`ActorSystem.channel`), which loses no messages and closes when the node exits.
 */
import type { Micros } from '../../../actors/ports.js';
import type { TermCount } from '../../../machines/raft/log-metadata.js';

/** A node's term, role, known leader and vote. */
export interface NodeState {
  /** When the node entered this state, in microseconds since the cluster started. */
  readonly at: Micros;
  readonly term: number;
  readonly isLeader: boolean;
  /** The leader of this term, if the node knows it. */
  readonly leader: string | null;
  /** The node's vote in this term. A candidate votes for itself. */
  readonly votedFor: string | null;
}

/**
 * The outcome of a proposal. `unknown` means that the node can no longer tell, because a snapshot
 * has replaced the entry.
 */
export type Outcome = 'committed' | 'lost' | 'unknown';

/** Asks whether the entry applied at `index` has this `term`. */
export type Wait = readonly [id: number, index: number, term: number];

export type ToNode =
  /** Starts a feed at entry `from`, with an initial flow-control credit of `windowBytes`. */
  | {
      readonly type: 'feed';
      readonly id: number;
      readonly from: number;
      readonly windowBytes: number;
    }
  /** The consumer has processed this many bytes, so the node may send as many more. */
  | { readonly type: 'more'; readonly id: number; readonly bytes: number }
  | { readonly type: 'endFeed'; readonly id: number }
  | { readonly type: 'await'; readonly waits: readonly Wait[] }
  | {
      readonly type: 'snapshot';
      readonly id: number;
      readonly index: number;
      readonly bytes: Uint8Array;
    };

export type FromNode =
  /** Sent when the channel opens and whenever the state changes. */
  | { readonly type: 'state'; readonly state: NodeState }
  /** Entries `first …`, packed as in the log cache, and their terms. */
  | {
      readonly type: 'entries';
      readonly id: number;
      readonly first: number;
      readonly runs: readonly TermCount[];
      readonly packed: Uint8Array;
    }
  /**
   * One chunk of a snapshot that replaces the compacted entries up to `index`. Chunks arrive in
   * order. The consumer grants new flow-control credit as soon as a chunk arrives, unless it is the
   * last chunk.
   */
  | {
      readonly type: 'restored';
      readonly id: number;
      readonly index: number;
      readonly term: number;
      readonly sizeBytes: number;
      readonly offset: number;
      readonly bytes: Uint8Array;
    }
  | { readonly type: 'settled'; readonly settled: readonly (readonly [number, Outcome])[] }
  /** The snapshot is durable, or `problem` says why the node rejected it. */
  | { readonly type: 'snapshotTaken'; readonly id: number; readonly problem: string | undefined };
