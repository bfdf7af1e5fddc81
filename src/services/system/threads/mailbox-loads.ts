/**
 * The load of each mailbox of a system, in shared memory. The pacer (`pacing.ts`) reads the loads.
 *
 * An actor sets its load to the length of its mailbox. During a slow step or a slow sync, its
 * thread receives nothing, and that length does not grow. A partition therefore adds the messages
 * of each batch to the loads of their receivers, until the receivers set their loads again.
 */
import type { Address } from '../../../../actors/ports.js';
import { setInterval } from '../../../runtime/support/timers.js';
import { CONGESTED_LOAD } from '../families/pacing.js';
import { partitionsOf, type SystemNames } from '../messaging/addresses.js';

/** The load of an actor that has exited. Its messages are dropped, so they must not congest it. */
export const EXITED_LOAD = -(2 ** 31);
/** An idle actor sets its load this often, because the network may have lost counted messages. */
const REFRESH_MS = 1_000;

/** One thread's view of the loads. */
export class MailboxLoads {
  readonly #loads: Int32Array;
  /** The position of each actor and partition, in the order of `place`. */
  readonly #indexes = new Map<Address, number>();
  /** The last known length of each mailbox on this thread, by its position. */
  readonly #lengths = new Map<number, number>();

  constructor(loads: Int32Array, { actors, families, server }: SystemNames) {
    this.#loads = loads;
    for (const [index, name] of [...actors, ...[...families].flatMap(partitionsOf)].entries()) {
      this.#indexes.set(name, index).set(name + server, index);
    }
    setInterval(() => {
      for (const [index, length] of this.#lengths) this.setLength(index, length);
    }, REFRESH_MS).unref();
  }

  get isCongested(): boolean {
    return this.#loads.some((it) => it >= CONGESTED_LOAD);
  }

  /** Called when an actor starts on this thread. */
  open(index: number): void {
    this.#lengths.set(index, 0);
    this.setLength(index, 0);
  }

  setLength(index: number, length: number): void {
    // A mailbox still receives messages while its actor stops.
    if (!this.#lengths.has(index)) return;
    this.#lengths.set(index, length);
    // A needless write would take the cache line away from the other threads.
    if (this.#loads[index] !== length) this.#loads[index] = length;
  }

  /** Called when an actor of this thread ends. */
  close(index: number): void {
    this.#lengths.delete(index);
  }

  /** Counts one message for each entry. The application and other servers have no load. */
  add(receivers: readonly Address[]): void {
    for (const name of receivers) {
      const index = this.#indexes.get(name);
      // A restart may have loaded an edited module, which has more actors.
      if (index !== undefined && index < this.#loads.length) Atomics.add(this.#loads, index, 1);
    }
  }
}
