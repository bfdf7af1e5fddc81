/**
 * Tracks pending reads. The Raft node first confirms its leadership (ReadIndex), and then the state
 * machine answers. A query that depends on a pending expiry also waits for log time to advance.
 */
import type { Outgoing } from '../ports.js';
import type { Caller } from '../raft/clients.js';
import type { Replicated } from './replicated.js';
import type { ReadContext, StateMachine } from './state-machine.js';
import { payloadOfResults, REPLY_BYTES_FULL } from './wire.js';

/** The handle by which the Raft node refers to a batch of queries. */
export interface ReadWaiter extends Caller {
  readonly read: number;
}

interface Batch {
  readonly caller: Caller;
  readonly queries: readonly Uint8Array[];
  /** The time of the first attempt. Waiting for later expiries too could starve the batch. */
  confirmedMicros?: number;
}

type Reply = (caller: Caller, answer: Outgoing['payload']) => void;

type QueryReader = Pick<StateMachine, 'read'>;

export class Reads {
  readonly #replicated: Replicated;
  readonly #reader: QueryReader;
  readonly #open = new Map<number, Batch>();
  /** Confirmed batches that wait for log time to advance. */
  readonly #overdue: Batch[] = [];
  #count = 0;

  /** `reader` answers the queries; default: the replicated state machine. */
  constructor(replicated: Replicated, reader: QueryReader = replicated.machine) {
    this.#replicated = replicated;
    this.#reader = reader;
  }

  get size(): number {
    return this.#open.size + this.#overdue.length;
  }

  get areOverdue(): boolean {
    return this.#overdue.length > 0;
  }

  /** Registers a batch. The queries are retained without being copied. */
  add(caller: Caller, queries: readonly Uint8Array[]): ReadWaiter {
    const read = ++this.#count;
    this.#open.set(read, { caller, queries });
    return { client: caller.client, correlation: caller.correlation, read };
  }

  /** Removes batches without answering them. Returns those that were still pending. */
  drop(waiters: readonly ReadWaiter[]): readonly ReadWaiter[] {
    return waiters.filter(({ read }) => this.#open.delete(read));
  }

  /** Answers confirmed batches. A batch that must wait for log time becomes overdue. */
  confirm(waiters: readonly ReadWaiter[], nowMicros: number, reply: Reply): void {
    for (const { read } of waiters) {
      const batch = this.#open.get(read);
      this.#open.delete(read);
      if (batch !== undefined) this.#answer(batch, nowMicros, reply);
    }
  }

  /** Retries the overdue batches after entries have been applied. */
  retry(nowMicros: number, reply: Reply): void {
    for (const batch of this.#overdue.splice(0)) this.#answer(batch, nowMicros, reply);
  }

  takeOverdue(): readonly Caller[] {
    return this.#overdue.splice(0).map(({ caller }) => caller);
  }

  /** Removes all pending batches and returns their callers. */
  takeAll(): readonly Caller[] {
    const all = [...this.#open.values()].map(({ caller }) => caller);
    this.#open.clear();
    return [...all, ...this.takeOverdue()];
  }

  #answer(batch: Batch, nowMicros: number, reply: Reply): void {
    const { timeMicros, offsetMicros, lastApplied: index } = this.#replicated;
    batch.confirmedMicros ??= nowMicros;
    const readMicros = Math.min(nowMicros, Math.max(batch.confirmedMicros, timeMicros));
    const context = { index, timeMicros, nowMicros: readMicros, offsetMicros };
    const results = runQueries(this.#reader, batch.queries, context);
    if (results === undefined) this.#overdue.push(batch);
    else reply(batch.caller, payloadOfResults(results));
  }
}

/** Runs queries until the reply is full. Returns undefined if one must wait for log time. */
export function runQueries(
  machine: QueryReader,
  queries: readonly Uint8Array[],
  context: ReadContext,
): Uint8Array[] | undefined {
  const results: Uint8Array[] = [];
  let sizeBytes = 0;
  for (const query of queries) {
    const result = machine.read(query, context);
    if (result === undefined) return undefined;
    results.push(result);
    sizeBytes += result.length;
    if (sizeBytes >= REPLY_BYTES_FULL()) break;
  }
  return results;
}
