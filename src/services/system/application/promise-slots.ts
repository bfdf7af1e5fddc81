/**
 * Applies `concurrency` across all threads. A driver asks for a slot before it starts a limited
 * promise, and the application's thread grants the slots, oldest invoke first.
 */
import { BinaryHeap } from '../../../../actors/binary-heap.js';
import type { Concurrency } from '../promise-options.js';

interface Ticket {
  readonly pool: Pool;
  readonly sinceMs: number;
  /** Orders the tickets of one millisecond. */
  readonly arrival: number;
  readonly grant: () => void;
  stage: 'waiting' | 'running' | 'released';
}

interface Pool {
  free: number;
  /** A released ticket stays here until it reaches the top. */
  readonly waiting: BinaryHeap<Ticket>;
}

/** The tickets of one incarnation of a driver, by its numbers for them. */
export interface SlotClient {
  acquire(number: number, name: string, sinceMs: number): void;
  release(number: number): void;
  /** Called when the incarnation has ended, and its promises with it. */
  close(): void;
}

export class PromiseSlots {
  readonly #pools = new Map<string, Pool>();
  #arrivals = 0;

  constructor(limits: Concurrency = {}) {
    const isOlder = (a: Ticket, b: Ticket): boolean =>
      (a.sinceMs - b.sinceMs || a.arrival - b.arrival) < 0;
    for (const [name, free] of Object.entries(limits)) {
      this.#pools.set(name, { free, waiting: new BinaryHeap(isOlder) });
    }
  }

  connect(onGrant: (number: number) => void): SlotClient {
    const tickets = new Map<number, Ticket>();
    return {
      acquire: (number, name, sinceMs) => {
        const pool = this.#pools.get(name);
        const grant = (): void => onGrant(number);
        // A restart may have loaded an edited module, which limits other names.
        if (pool === undefined) grant();
        else {
          const ticket: Ticket = {
            pool,
            sinceMs,
            arrival: ++this.#arrivals,
            grant,
            stage: 'waiting',
          };
          tickets.set(number, ticket);
          pool.waiting.push(ticket);
          grantIn(pool);
        }
      },
      release: (number) => {
        const ticket = tickets.get(number);
        tickets.delete(number);
        if (ticket !== undefined) grantIn(release(ticket));
      },
      close: () => {
        const pools = new Set([...tickets.values()].map(release));
        tickets.clear();
        for (const pool of pools) grantIn(pool);
      },
    };
  }
}

function release(ticket: Ticket): Pool {
  if (ticket.stage === 'running') ticket.pool.free++;
  ticket.stage = 'released';
  return ticket.pool;
}

function grantIn(pool: Pool): void {
  while (pool.free > 0 && pool.waiting.size > 0) {
    const ticket = pool.waiting.pop() as Ticket;
    if (ticket.stage === 'released') continue;
    ticket.stage = 'running';
    pool.free--;
    ticket.grant();
  }
}
