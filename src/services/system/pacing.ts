/**
 * Backpressure for the work that a partition begins by itself: firing timers, and starting stored
 * members. After a downtime, all of that is due at once, and a mailbox would drop its messages.
 */
import type { Micros } from '../../../actors/ports.js';
import type { PartitionHost } from './host.js';
import type { Outbox } from './outbox.js';

/** A batch has this many members. The partition's messages then get a turn. */
const BATCH_MEMBERS_MAX = 1024;
/** No batch continues while this many messages of batches wait for the disk. */
const UNSTORED_MESSAGES_MAX = 2048;
/** While a mailbox of the system is congested, one batch of this size runs in each interval. */
const CONGESTED = { members: 32, intervalMicros: 1_000_000 };
/** The pause before the partition looks at the mailboxes again. */
export const CONGESTION_POLL_MICROS = 20_000;

/** The parts of a driver that the pacer uses. */
interface PacedDriver {
  readonly host: PartitionHost;
  readonly outbox: Outbox;
  readonly sentCount: number;
  turnLimit(): () => boolean;
}

export class Pacer {
  readonly #driver: PacedDriver;
  #unstoredMessages = 0;
  /** The earliest time of the next small batch. */
  #smallBatchAt: Micros = 0;
  /** The time of the next look at the mailboxes. 0 if the last look found no congestion. */
  #pollAt: Micros = 0;

  constructor(driver: PacedDriver) {
    this.#driver = driver;
  }

  get isCongested(): boolean {
    return this.#pollAt > 0;
  }

  /** When work that is due at `deadline` may run. Undefined if it must wait for the disk. */
  timeOf(deadline: Micros | undefined): Micros | undefined {
    if (deadline === undefined || this.#unstoredMessages >= UNSTORED_MESSAGES_MAX) return undefined;
    return Math.max(deadline, this.#pollAt);
  }

  /** Runs one batch, which may be empty. `next` handles one member, or returns false at the end. */
  run(now: Micros, next: () => boolean): void {
    const driver = this.#driver;
    const isTurnOver = driver.turnLimit();
    const sentBefore = driver.sentCount;
    const sentMax = sentBefore + UNSTORED_MESSAGES_MAX - this.#unstoredMessages;
    for (let left = this.#batchSize(now); left > 0 && driver.sentCount < sentMax; left--) {
      if (!next() || isTurnOver()) break;
    }
    const sent = driver.sentCount - sentBefore;
    this.#unstoredMessages += sent;
    driver.outbox.whenStored(() => {
      this.#unstoredMessages -= sent;
    });
  }

  #batchSize(now: Micros): number {
    this.#pollAt = this.#driver.host.isCongested?.() ? now + CONGESTION_POLL_MICROS : 0;
    if (!this.isCongested) return BATCH_MEMBERS_MAX;
    if (now < this.#smallBatchAt) return 0;
    this.#smallBatchAt = now + CONGESTED.intervalMicros;
    return CONGESTED.members;
  }
}
