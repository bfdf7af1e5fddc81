/**
 * Queries on their way: first the Raft node makes sure that it leads (a batch is a waiter of its
 * round), then the state answers. A query that depends on something that is due waits further, for
 * the log's time.
 */
import type { Outgoing } from '../ports.js';
import type { Caller } from '../raft/clients.js';
import type { Replicated } from './replicated.js';
import { payloadOfResults } from './wire.js';

/** What the Raft node keeps of a batch of queries. */
export interface ReadWaiter extends Caller {
  readonly read: number;
}

interface Batch {
  readonly caller: Caller;
  readonly queries: readonly Uint8Array[];
}

type Reply = (caller: Caller, answer: Outgoing['payload']) => void;

export class Reads {
  readonly #replicated: Replicated;
  readonly #open = new Map<number, Batch>();
  /** Confirmed; they wait for the log's time. */
  readonly #overdue: Batch[] = [];
  #count = 0;

  constructor(replicated: Replicated) {
    this.#replicated = replicated;
  }

  get size(): number {
    return this.#open.size + this.#overdue.length;
  }

  get areOverdue(): boolean {
    return this.#overdue.length > 0;
  }

  /** The queries are kept as they are. */
  add(caller: Caller, queries: readonly Uint8Array[]): ReadWaiter {
    const read = ++this.#count;
    this.#open.set(read, { caller, queries });
    return { client: caller.client, correlation: caller.correlation, read };
  }

  /** They are not answered. Returns those of them that still waited. */
  drop(waiters: readonly ReadWaiter[]): readonly ReadWaiter[] {
    return waiters.filter(({ read }) => this.#open.delete(read));
  }

  /** They may be answered now; those that cannot become overdue. */
  confirm(waiters: readonly ReadWaiter[], nowMicros: number, reply: Reply): void {
    for (const { read } of waiters) {
      const batch = this.#open.get(read);
      this.#open.delete(read);
      if (batch !== undefined) this.#answer(batch, nowMicros, reply);
    }
  }

  /** Entries have been applied: the log's time has gone on, perhaps. */
  retry(nowMicros: number, reply: Reply): void {
    for (const batch of this.#overdue.splice(0)) this.#answer(batch, nowMicros, reply);
  }

  takeOverdue(): readonly Caller[] {
    return this.#overdue.splice(0).map(({ caller }) => caller);
  }

  /** Everybody who still waits; nobody does afterwards. */
  takeAll(): readonly Caller[] {
    const all = [...this.#open.values()].map(({ caller }) => caller);
    this.#open.clear();
    return [...all, ...this.takeOverdue()];
  }

  #answer(batch: Batch, nowMicros: number, reply: Reply): void {
    const { machine, timeMicros, offsetMicros, lastApplied: index } = this.#replicated;
    const context = { index, timeMicros, nowMicros, offsetMicros };
    const results: Uint8Array[] = [];
    for (const query of batch.queries) {
      const result = machine.read(query, context);
      if (result === undefined) {
        this.#overdue.push(batch);
        return;
      }
      results.push(result);
    }
    reply(batch.caller, payloadOfResults(results));
  }
}
