/**
 * Determines whether proposals were committed or lost. It asks the leader that accepted a proposal.
 * That leader may be partitioned, so it also asks every later leader. Any node that has applied a
 * different entry at the same index knows that the proposal is lost.
 */

import type { Deadline } from '../../runtime/support/deadline.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import type { NodeLink, Settled } from './node-link.js';
import type { Outcome } from './node-protocol.js';

interface Open {
  readonly index: number;
  readonly term: number;
  readonly asked: Set<NodeLink>;
  /** The number of nodes in `asked` that have not replied. */
  waiting: number;
  /** Resolves the caller's promise, or rejects it if the outcome is `unknown`. */
  readonly end: (outcome: Outcome) => void;
}

export class Settlements {
  readonly #alive: () => readonly NodeLink[];
  readonly #open = new Set<Open>();

  constructor(alive: () => readonly NodeLink[]) {
    this.#alive = alive;
  }

  /** Rejects with `TIMEOUT` if the outcome cannot be determined before the deadline. */
  settled(
    link: NodeLink,
    { index, term }: { readonly index: number; readonly term: number },
    deadline: Deadline,
  ): Promise<'committed' | 'lost'> {
    return new Promise((resolve, reject) => {
      const end = (outcome: Outcome): void => {
        clearTimeout(timer);
        this.#open.delete(open);
        if (outcome !== 'unknown') resolve(outcome);
        else reject(new ConclaveError('TIMEOUT', `the outcome of entry ${index} is unknown`));
      };
      const open: Open = { index, term, asked: new Set(), waiting: 0, end };
      const timer = setTimeout(() => end('unknown'), deadline.remainingMs);
      this.#open.add(open);
      this.#ask(open, link);
    });
  }

  /** Asks a newly elected leader about all open proposals. */
  leads(link: NodeLink): void {
    for (const open of this.#open) if (!open.asked.has(link)) this.#ask(open, link);
  }

  #ask(open: Open, link: NodeLink): void {
    open.asked.add(link);
    open.waiting++;
    void link.settled(open.index, open.term).then((settled) => this.#handle(open, link, settled));
  }

  #handle(open: Open, link: NodeLink, settled: Settled): void {
    open.waiting--;
    if (settled === 'committed' || settled === 'lost') open.end(settled);
    // The node can be asked again after it restarts.
    if (settled === 'died') open.asked.delete(link);
    if (open.waiting > 0 || !this.#open.has(open)) return;
    const other = this.#alive().find((it) => it !== link && !open.asked.has(it));
    if (other === undefined) open.end('unknown');
    else this.#ask(open, other);
  }
}
