/**
 * What becomes of proposals that leaders have taken. The node that took one is asked, and every
 * leader that comes later: the one that took it may have been cut off, and whoever has applied
 * another entry at its index knows that it is lost.
 */

import { ConclaveError } from '../errors.js';
import { clearTimeout, setTimeout } from '../timers.js';
import type { Deadline } from './leader-watch.js';
import type { NodeLink, Settled } from './node-link.js';

interface Open {
  readonly index: number;
  readonly term: number;
  readonly asked: Set<NodeLink>;
  /** How many of those have not answered. */
  waiting: number;
  readonly resolve: (outcome: 'committed' | 'lost') => void;
  readonly reject: (error: ConclaveError) => void;
}

export class Settlements {
  readonly #alive: () => readonly NodeLink[];
  readonly #open = new Set<Open>();

  constructor(alive: () => readonly NodeLink[]) {
    this.#alive = alive;
  }

  /** Rejects with `TIMEOUT` when it cannot be told in time. */
  settled(
    link: NodeLink,
    { index, term }: { readonly index: number; readonly term: number },
    deadline: Deadline,
  ): Promise<'committed' | 'lost'> {
    return new Promise((resolve, reject) => {
      const end = (): void => {
        clearTimeout(timer);
        this.#open.delete(open);
      };
      const open: Open = {
        index,
        term,
        asked: new Set(),
        waiting: 0,
        resolve: (outcome) => {
          end();
          resolve(outcome);
        },
        reject: (error) => {
          end();
          reject(error);
        },
      };
      const timer = setTimeout(() => open.reject(unknown(index)), deadline.remainingMs);
      this.#open.add(open);
      this.#ask(open, link);
    });
  }

  /** A node has begun to lead. */
  leads(link: NodeLink): void {
    for (const open of this.#open) if (!open.asked.has(link)) this.#ask(open, link);
  }

  #ask(open: Open, link: NodeLink): void {
    open.asked.add(link);
    open.waiting++;
    void link.settled(open.index, open.term).then((settled) => this.#hear(open, link, settled));
  }

  #hear(open: Open, link: NodeLink, settled: Settled): void {
    open.waiting--;
    if (settled === 'committed' || settled === 'lost') {
      open.resolve(settled);
      return;
    }
    // It can be asked again in another life.
    if (settled === 'died') open.asked.delete(link);
    if (open.waiting > 0 || !this.#open.has(open)) return;
    const other = this.#alive().find((it) => it !== link && !open.asked.has(it));
    if (other === undefined) open.reject(unknown(open.index));
    else this.#ask(open, other);
  }
}

function unknown(index: number): ConclaveError {
  return new ConclaveError('TIMEOUT', `what became of entry ${index} is unknown`);
}
