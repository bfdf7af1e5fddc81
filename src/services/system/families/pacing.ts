/**
 * Backpressure for the work that a partition begins by itself: firing timers, and starting stored
 * members. After a downtime, all of that is due at once, and its messages would overflow a mailbox.
 */
import type { Address, Micros } from '../../../../actors/ports.js';
import { limit } from '../../../../machines/limits.js';
import { MAILBOX_INPUTS_MAX } from '../../../runtime/router/overflow.js';
import type { PartitionHost } from '../host.js';
import { PARTITIONS } from '../messaging/addresses.js';
import type { Outbox } from '../outbox.js';

/** A mailbox with this load is congested; see `mailbox-loads.ts`. */
export const CONGESTED_LOAD = MAILBOX_INPUTS_MAX / 4;
/** A batch has this many members. The partition's messages then get a turn. */
const BATCH_MEMBERS_MAX = limit('families.batchMembers', 1024, [1, 2]);
/**
 * A batch ends when this many messages of the partition's batches wait for the disk. With many
 * families the limit is lower, so that the waiting messages of all partitions fit into one mailbox.
 */
const UNSTORED_MESSAGES_MAX = limit('families.unstoredMessages', 2048, [1, 4]);
/**
 * While a mailbox of the system is congested, one small batch of timers and one of starts run in
 * each interval. A small batch may send only this share of the usual number of messages.
 */
const SMALL_BATCH = { members: 32, share: 1 / 32, intervalMicros: 1_000_000 };
/** The pause before the partition looks at the mailboxes again. */
export const CONGESTION_POLL_MICROS = 20_000;

type Work = 'timers' | 'starts';

/** The parts of a driver that the pacer uses. */
interface PacedDriver {
  readonly host: PartitionHost;
  readonly outbox: Outbox;
  receivers: Address[] | undefined;
  turnLimit(): () => boolean;
}

export class Pacer {
  readonly #driver: PacedDriver;
  readonly #unstoredMax: number;
  #unstoredMessages = 0;
  /** The earliest time of the next small batch. */
  readonly #smallBatchAt: Record<Work, Micros> = { timers: 0, starts: 0 };
  /** The time of the next look at the mailboxes. 0 if the last look found no congestion. */
  #pollAt: Micros = 0;

  constructor(driver: PacedDriver) {
    this.#driver = driver;
    const partitions = PARTITIONS * driver.host.names.families.size;
    this.#unstoredMax = Math.min(UNSTORED_MESSAGES_MAX(), CONGESTED_LOAD / partitions);
  }

  get isCongested(): boolean {
    return this.#pollAt > 0;
  }

  /** When work that is due at `deadline` may run. Undefined if it must wait for the disk. */
  timeOf(deadline: Micros | undefined): Micros | undefined {
    if (deadline === undefined || this.#unstoredMessages >= this.#unstoredMax) return undefined;
    return Math.max(deadline, this.#pollAt);
  }

  /** Runs one batch, which may be empty. `next` handles one member, or returns false at the end. */
  run(work: Work, now: Micros, next: () => boolean): void {
    const driver = this.#driver;
    const isTurnOver = driver.turnLimit();
    const size = this.#batchSize(work, now);
    const messagesMax = Math.min(size.messages, this.#unstoredMax - this.#unstoredMessages);
    const receivers: Address[] = [];
    driver.receivers = receivers;
    for (let left = size.members; left > 0 && receivers.length < messagesMax; left--) {
      if (!next() || isTurnOver()) break;
    }
    driver.receivers = undefined;
    driver.host.loads?.add(receivers);
    this.#unstoredMessages += receivers.length;
    driver.outbox.whenStored(() => {
      this.#unstoredMessages -= receivers.length;
    });
  }

  #batchSize(work: Work, now: Micros): { members: number; messages: number } {
    this.#pollAt = this.#driver.host.loads?.isCongested ? now + CONGESTION_POLL_MICROS : 0;
    if (!this.isCongested) return { members: BATCH_MEMBERS_MAX(), messages: this.#unstoredMax };
    if (now < this.#smallBatchAt[work]) return { members: 0, messages: 0 };
    this.#smallBatchAt[work] = now + SMALL_BATCH.intervalMicros;
    return { members: SMALL_BATCH.members, messages: this.#unstoredMax * SMALL_BATCH.share };
  }
}
