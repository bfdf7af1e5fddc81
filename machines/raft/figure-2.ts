/**
 * The seven variables in the box "State" of the Raft paper's Figure 2. `state.ts` extends these
 * types with the fields that the paper leaves out.
 */
import type { NodeId } from './configuration.js';
import type { Index, LogMetadata, Term } from './log-metadata.js';

/** Persistent state on all nodes. It is on disk before any message that depends on it is sent. */
export interface PersistentState {
  /** The latest term that this node has seen. It starts at 0 and never decreases. */
  readonly currentTerm: Term;
  /** The candidate that has this node's vote in `currentTerm`, if any. */
  readonly votedFor: NodeId | null;
  /** The index and term of each entry. The commands are in the actor's log cache. */
  readonly log: LogMetadata;
}

/** Volatile state on all nodes. */
export interface VolatileState {
  /**
   * The highest entry known to be committed. It also serves as the paper's `lastApplied`, because
   * the step that raises it passes the new entries to the state machine (`commitTo`).
   */
  readonly commitIndex: Index;
}

/** Volatile state on a leader, for each follower. Invariant: `matchIndex < nextIndex`. */
export interface FollowerIndexes {
  /** The next entry to send. Once the logs match, it advances without waiting for replies. */
  readonly nextIndex: Index;
  /** The highest entry known to match the leader's log and to be on the follower's disk. */
  readonly matchIndex: Index;
}
