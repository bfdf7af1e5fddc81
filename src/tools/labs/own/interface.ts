/**
 * `conclave/lab`: the interface between your own Raft and the tests of lab 3. It has only types.
 * Your file's default export is a function or a class that takes a `Host` and gives a `Raft`.
 */

/**
 * One server of your Raft. The tests call one method at a time, and each returns without waiting.
 *
 * @example
 * const raft: Raft = {
 *   getState: () => ({ term: 0, isLeader: false }),
 *   receive: (from, message) => console.log(from, message),
 *   start: () => ({ index: 0, term: 0, isLeader: false }),
 * };
 */
export interface Raft<Message = unknown> {
  /** Returns the current term, and whether this server believes that it is the leader. */
  getState(): { term: number; isLeader: boolean };
  receive(from: string, message: Message): void;
  /** On a leader, appends the command to the log and returns its index. The first index is 1. */
  start(command: Command): { index: number; term: number; isLeader: boolean };
  /** Lab 3D: the snapshot covers all entries up to `index`, so the log no longer needs them. */
  snapshot?(index: number, snapshot: string): void;
  /** Shows the log in stories and in the playground, and lets the tests find bugs earlier. */
  view?(): RaftView;
}

/**
 * The network, disk, service and clock of one server. A restarted server gets a new host.
 *
 * @example
 * function greet(host: Host): void {
 *   for (const peer of host.peers) host.send(peer, { type: 'Hello' });
 * }
 */
export interface Host<Message = unknown, State = unknown> {
  /** The name of this server, such as `s0`. */
  readonly me: string;
  /** The names of the other servers. */
  readonly peers: readonly string[];
  /** Sends a copy. The network may lose, delay, reorder or duplicate it. */
  send(to: string, message: Message): void;
  /** Atomically replaces both the state and the snapshot on disk. */
  persist(state: State, snapshot?: string): void;
  /** Returns a copy of the state on disk, or undefined before the first `persist`. */
  readState(): State | undefined;
  readSnapshot(): string | undefined;
  /** Gives the service the next committed entry or a leader's snapshot. A no-op has `null`. */
  apply(
    message: { index: number; command: Command | null } | { index: number; snapshot: string },
  ): void;
  setTimeout(callback: () => void, ms: number): number;
  clearTimeout(timer: number | undefined): void;
  /** Returns the simulated time in milliseconds. */
  now(): number;
  /** Returns a number from 0 up to but excluding 1. The seed determines the sequence. */
  random(): number;
}

/**
 * A client's command. Raft stores it without looking at it.
 *
 * @example
 * const command: Command = 101;
 */
export type Command = number | string;

/**
 * The variables of Figure 2 in the Raft paper. The term comes from `getState`.
 *
 * @example
 * const view: RaftView = { votedFor: 's1', log: [{ term: 1, command: 101 }], commitIndex: 0 };
 */
export interface RaftView {
  /** The entries after `lastIncludedIndex`, without a placeholder for that index. */
  log: readonly { term: number; command?: unknown }[];
  commitIndex: number;
  votedFor?: string | null | undefined;
  /** `follower`, `candidate` or `leader`. By default, the statechart's state gives the role. */
  role?: string;
  currentTerm?: number;
  lastApplied?: number;
  nextIndex?: Readonly<Record<string, number>> | ReadonlyMap<string, number>;
  matchIndex?: Readonly<Record<string, number>> | ReadonlyMap<string, number>;
  /** The last index that the snapshot covers; default 0. */
  lastIncludedIndex?: number;
  lastIncludedTerm?: number;
}
