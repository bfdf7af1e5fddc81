/**
 * Background work of a leader, which can inspect the state, send requests and propose entries. The
 * work can stop at any moment when the leader steps down, and the next leader starts it again. All
 * progress that matters must therefore be in the replicated state.
 */
import type { Address, Input, Micros, RouterPort, TimersPort } from '../ports.js';

export interface LeaderWork {
  /** Called once when an incarnation starts. Calling `wake` schedules a call of `drive`. */
  begin(router: RouterPort, wake: () => void): void;
  /** Updates the addresses of the nodes outside this group that the work contacts. */
  readdress?(nodes: readonly Address[]): void;
  elected(): void;
  /** Called when the new leader has applied all entries from earlier terms. */
  arrived?(): void;
  resigned(): void;
  /** Passes an input to the background work. Returns true if the work consumed the input. */
  take(input: Input, now: Micros): boolean;
  /** Called in each turn of an up-to-date leader. Returns the entries to propose. */
  drive(now: Micros, timers: TimersPort): readonly Uint8Array[];
  /** Whether the entries just applied require another call of `drive`. */
  needsDrive(): boolean;
  /** Called after a batch of committed entries has been applied and answered. */
  settled?(): void;
}
