/** The Raft checker's data about each node and about the committed entries. */
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import type { RaftContext } from '../../../../machines/raft/state.js';
import type { Simulation } from '../../sim/simulation.js';
import type { DurableView } from './durable-view.js';

/** A committed entry. Every node must apply this entry at its index. */
export interface LedgerEntry {
  readonly term: number;
  /** The command's hash, or 0 for a no-op or a configuration. */
  readonly hash: number;
  /** The hash of the state after it. */
  readonly state: number;
  /** The term in which the entry was first committed. Leaders of later terms must have it. */
  readonly committedIn: number;
  readonly committedBy: string;
}

/** The checker's observations of one node. */
export interface Watched {
  readonly name: string;
  view: DurableView;
  incarnation: number;
  /** The machine states after and before the node's latest step. */
  snapshot: RaftSnapshot | undefined;
  before: RaftSnapshot | undefined;
  /** The node's service, in the `raft` scenario. `ledTerm` is 0 unless the node leads. */
  service?: {
    readonly ledTerm: number;
    readonly appliedAt: number;
    readonly files: { readonly hasLeftovers: boolean };
  };
  applied: number;
  state: number;
}

/** The cluster checker (`RaftChecker`), as its component checks use it. */
export interface WatchedCluster {
  readonly sim: Simulation;
  readonly nodes: ReadonlyMap<string, Watched>;
  /**
   * For each node that has received an old copy of its disk, the contents that it has lost. A
   * leader relies on the node's earlier acknowledgements until it detects the loss.
   */
  readonly lostDisks: ReadonlyMap<string, readonly DurableView[]>;
  readonly committed: number;
  of(name: string): Watched;
  snapshotOf(name: string): RaftSnapshot | undefined;
  contextOf(name: string): RaftContext | undefined;
  ledgerAt(index: number): LedgerEntry | undefined;
  leaderOf(term: number): string | undefined;
  noteLeader(term: number, name: string): void;
  fail(invariant: string, ...phrases: readonly string[]): void;
}

/** Formats a duration for the message of a violation. */
export function millis(micros: number): string {
  return `${Math.round(micros / 1000)} ms`;
}
