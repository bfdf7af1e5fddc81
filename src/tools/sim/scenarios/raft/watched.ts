/** The Raft checker's data about each node and about the committed entries. */
import type { RaftSnapshot } from '../../../../../machines/raft/invariants.js';
import type { RaftMessage } from '../../../../../machines/raft/messages.js';
import type { RaftContext } from '../../../../../machines/raft/state.js';
import type { Simulation } from '../../simulation.js';
import type { DurableView } from './durable-view.js';
import type { StepChecker } from './steps/checker.js';

/** An entry that was committed: what every node must have applied at its index. */
export interface LedgerEntry {
  readonly term: number;
  /** The command's hash; 0 for an entry of the protocol's own. */
  readonly hash: number;
  /** The hash of the state after it. */
  readonly state: number;
  /** The term of whoever committed it first: leaders of later terms must have it. */
  readonly committedIn: number;
}

/** What is known of a node from outside. */
export interface Watched {
  readonly name: string;
  readonly view: DurableView;
  readonly judge: StepChecker;
  incarnation: number;
  /** After and before the latest step of its latest life. */
  snapshot: RaftSnapshot | undefined;
  before: RaftSnapshot | undefined;
  /** What its service knows, where that tells: the term that the node leads, 0 for none. */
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
  readonly committed: number;
  readonly rare: { sent(node: Watched, message: RaftMessage): void };
  of(name: string): Watched;
  snapshotOf(name: string): RaftSnapshot | undefined;
  contextOf(name: string): RaftContext | undefined;
  ledgerAt(index: number): LedgerEntry | undefined;
  isMember(name: string): boolean;
  leaderOf(term: number): string | undefined;
  noteLeader(term: number, name: string): void;
  fail(invariant: string, detail: string): void;
}
