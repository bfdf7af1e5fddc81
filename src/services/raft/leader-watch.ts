/** Tracks the leader from the state that the nodes report, and lets callers wait for changes. */

import type { Deadline } from '../../runtime/support/deadline.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import type { NodeLink } from './node-link.js';

export class LeaderWatch {
  readonly #links: () => Iterable<NodeLink>;
  readonly #waiting: (() => void)[] = [];
  #isClosed = false;

  constructor(links: () => Iterable<NodeLink>) {
    this.#links = links;
  }

  /**
   * The live leader with the highest term above `newerThan`, if any. A partitioned leader may not
   * know yet that it was replaced, so two nodes can claim to be the leader.
   */
  current(newerThan = 0): NodeLink | undefined {
    let best: NodeLink | undefined;
    for (const link of this.#links()) {
      const { state } = link;
      if (state?.isLeader !== true || state.term <= newerThan) continue;
      if (best?.state === undefined || state.term > best.state.term) best = link;
    }
    return best;
  }

  /** Resolves with the leader as soon as there is one. Rejects with `TIMEOUT` or `CLOSED`. */
  async leader(deadline: Deadline, newerThan = 0): Promise<NodeLink> {
    for (;;) {
      // The caller's promise has already been rejected, so no request may be sent on its behalf.
      deadline.signal?.throwIfAborted();
      const leader = this.current(newerThan);
      if (leader !== undefined) return leader;
      if (this.#isClosed) throw new ConclaveError('CLOSED', 'the system is closed');
      if (deadline.remainingMs === 0) {
        const states = [...this.#links()].map(describe).join(', ');
        const which = newerThan > 0 ? `leader of a term after ${newerThan}` : 'leader';
        throw new ConclaveError('TIMEOUT', `no ${which} within ${deadline.totalMs} ms: ${states}`);
      }
      await this.changed(deadline.remainingMs);
    }
  }

  /** Resolves when any node's state changes, or after `timeoutMs`. */
  changed(timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, timeoutMs);
      this.#waiting.push(() => {
        clearTimeout(timer);
        resolve();
      });
    });
  }

  /** Wakes all waiters. Called when a node's state changes or the node dies. */
  notify(): void {
    for (const wake of this.#waiting.splice(0)) wake();
  }

  close(): void {
    this.#isClosed = true;
    this.notify();
  }
}

function describe({ name, state, isAlive }: NodeLink): string {
  if (!isAlive) return `${name} is dead`;
  if (state === undefined) return `${name} is starting`;
  const { term, isLeader, leader } = state;
  if (isLeader) return `${name} leads term ${term}`;
  return `${name} follows ${leader ?? 'nobody'} in term ${term}`;
}
