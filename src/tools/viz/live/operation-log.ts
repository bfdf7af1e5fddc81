/**
 * A bounded log of client operations and their results. When it is full, all operations on the
 * oldest key are dropped together, because a partial history of a key cannot be checked.
 */
import type { HistoryOperation } from '../../sim/history.js';

/** The checker handles this many operations within one or two animation frames. */
const OPERATIONS_MAX = 4_000;

export class OperationLog {
  readonly #all = new Map<string, HistoryOperation>();
  readonly #clients = new Set<string>();
  #list: readonly HistoryOperation[] | undefined;

  /** Adds an operation that has started, or updates it when its result arrives. */
  add(operation: HistoryOperation): void {
    this.#all.set(operationKey(operation), operation);
    if (this.#all.size > OPERATIONS_MAX) this.#forgetOldestKey();
    this.#clients.add(operation.client);
    this.#list = undefined;
  }

  /** Every client that has issued an operation. */
  get clients(): readonly string[] {
    return [...this.#clients];
  }

  /** The operations in start order. Returns the same array until the next `add`. */
  get all(): readonly HistoryOperation[] {
    this.#list ??= [...this.#all.values()];
    return this.#list;
  }

  #forgetOldestKey(): void {
    const [oldest] = this.#all.values();
    for (const [place, { key }] of this.#all) if (key === oldest?.key) this.#all.delete(place);
  }
}

/** Client and call time identify an operation, because a client runs one at a time. */
export function operationKey({ client, call }: Pick<HistoryOperation, 'client' | 'call'>): string {
  return `${client} ${call}`;
}
