/**
 * Takes the steps of stored messages, and finds a message whose step ends the thread or the process
 * again and again. That message would otherwise return after each restart.
 *
 * - A thread's death leaves the shared memory intact, so a mark there names the running step.
 * - A process leaves only its log. Before the guard handles messages that may have been tried
 *   before, it stores an _attempt_, which the write of their steps removes. A start that finds an
 *   attempt makes those messages suspects. Each suspect gets an attempt and a write of its own.
 *
 * Only one suspect of the system runs at a time. Otherwise the message that ends the process could
 * take an innocent one with it at each start.
 */
import { limit } from '../../../../machines/limits.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { hashOf } from '../messaging/addresses.js';
import { encodeNumbers, numberAt, ROW, rowKey, rowsOf } from '../storage/link-rows.js';
import type { Row } from '../storage/rows.js';
import { type LinkDriver, OWN_CELLS, SYSTEM_CELLS } from './link-host.js';

/**
 * A message becomes a dead letter after this many deaths in a row. An attempt lasts much longer
 * than its step, so an unrelated death is more likely to fall into it.
 */
const FATAL_DEATHS = { inStep: 2, inAttempt: 3 };
/** An attempt covers at most this many messages. */
const ATTEMPT_MESSAGES_MAX = limit('links.attemptMessages', 256, [1, 4]);
/** The holder of the lease may die, so the lease ends by itself. */
const LEASE_MS = 1_000;
export const LEASE_TIMER = 'lease';
const LEASE_POLL_MICROS = 10_000;

/** The messages of one link, or those that are held for one member. */
export interface MessageQueue {
  readonly source: string;
  /** Describes the next message. The numbers grow. */
  peek(): { readonly number: number; readonly isRepeated: boolean } | undefined;
  /**
   * Handles that message, or with `poison`, makes it a dead letter. Returns false if it stays in
   * the queue.
   */
  take(number: number, poison: Error | undefined): boolean;
  /** Called when the guard has stopped, and will not continue by itself. */
  onIdle?(): void;
}

interface Attempt {
  /** The number of the last message that it covers. */
  readonly last: number;
  isStored: boolean;
}

interface Suspects {
  /** The number of the last suspect. */
  readonly last: number;
  /** The suspect that has last run alone, and how often it has done so. */
  readonly number: number;
  readonly steps: number;
}

export class PoisonGuard {
  readonly #driver: LinkDriver;
  /** By their sources. */
  readonly #attempts = new Map<string, Attempt>();
  readonly #suspects = new Map<string, Suspects>();
  /** The queues that continue in a later turn, and those among them that wait for the lease. */
  readonly #paused = new Set<MessageQueue>();
  readonly #leaseWaiters: MessageQueue[] = [];
  #lease: { readonly source: string; readonly stamp: number } | undefined;

  constructor(driver: LinkDriver, rows: readonly Row[]) {
    this.#driver = driver;
    for (const { name, value } of rowsOf(ROW.attempt, rows)) {
      const at = (index: number): number => numberAt(value, index);
      this.#suspects.set(name, { last: at(0), number: at(1), steps: at(2) });
      this.#attempts.set(name, { last: 0, isStored: true });
    }
    const { own } = driver.host.memory;
    const { stepSource, stepNumber, fatalSource, fatalCount } = OWN_CELLS;
    if (own[stepNumber] === 0) return;
    own[fatalCount] =
      1 + this.#threadDeathsOf(own[stepSource] as number, own[stepNumber] as number);
    own.copyWithin(fatalSource, stepSource, stepNumber + 1);
    own[stepNumber] = 0;
  }

  /** Whether a queue waits for the lease, and so has no input in the mailbox. */
  get isWaiting(): boolean {
    return this.#leaseWaiters.length > 0;
  }

  /** Handles the messages of a queue, in this turn and in later ones. */
  run(queue: MessageQueue): void {
    if (this.#paused.has(queue)) return;
    const driver = this.#driver;
    const { own } = driver.host.memory;
    const hash = hashOf(queue.source);
    for (let next = queue.peek(); next !== undefined; next = queue.peek()) {
      if (driver.hasCrashed()) break;
      const { number, isRepeated } = next;
      const poison = this.#poisonOf(queue.source, hash, number);
      if (isRepeated && poison === undefined && !this.#isCovered(queue, number)) return;
      own[OWN_CELLS.stepSource] = hash;
      own[OWN_CELLS.stepNumber] = number;
      const isTaken = queue.take(number, poison);
      own[OWN_CELLS.stepNumber] = 0;
      if (!isTaken) break;
      if (driver.isTurnOver() && queue.peek() !== undefined) {
        driver.post(this.#pause(queue));
        return;
      }
    }
    this.forget(queue.source);
    queue.onIdle?.();
  }

  /** Removes the attempt of a queue that has nothing to handle now. */
  forget(source: string): void {
    if (this.#attempts.size === 0 || !this.#attempts.delete(source)) return;
    this.#driver.setRow(rowKey(ROW.attempt, source), undefined);
    this.#releaseLease(source);
  }

  onTimer(): void {
    for (const queue of this.#leaseWaiters.splice(0)) {
      this.#paused.delete(queue);
      this.run(queue);
    }
  }

  #threadDeathsOf(hash: number, number: number): number {
    const { own } = this.#driver.host.memory;
    const isSame = own[OWN_CELLS.fatalNumber] === number && own[OWN_CELLS.fatalSource] === hash;
    return isSame ? (own[OWN_CELLS.fatalCount] as number) : 0;
  }

  #poisonOf(source: string, hash: number, number: number): Error | undefined {
    const suspects = this.#suspects.get(source);
    const steps = suspects?.number === number ? suspects.steps : 0;
    const endsThread = this.#threadDeathsOf(hash, number) >= FATAL_DEATHS.inStep;
    if (!endsThread && steps < FATAL_DEATHS.inAttempt) return undefined;
    const problem = `its step has ended the ${endsThread ? 'thread' : 'process'} again and again`;
    return new ConclaveError(
      'STEP_FAILED',
      `${problem}; look for an exit, a hang or a memory leak`,
    );
  }

  /** Returns true if a stored attempt covers the message. Otherwise the queue continues later. */
  #isCovered(queue: MessageQueue, number: number): boolean {
    const driver = this.#driver;
    const { source } = queue;
    const current = this.#attempts.get(source);
    if (current?.isStored && number <= current.last) return true;
    const resume = this.#pause(queue);
    const suspects = this.#suspects.get(source);
    let row: Suspects = { last: number + ATTEMPT_MESSAGES_MAX() - 1, number: 0, steps: 0 };
    if (suspects === undefined || number > suspects.last) {
      this.#suspects.delete(source);
      this.#releaseLease(source);
    } else if (this.#takeLease(source)) {
      const steps = suspects.number === number ? suspects.steps + 1 : 1;
      row = { last: suspects.last, number, steps };
    } else {
      if (this.#leaseWaiters.push(queue) === 1) driver.setTimer(LEASE_TIMER, LEASE_POLL_MICROS);
      return false;
    }
    const attempt = { last: row.number || row.last, isStored: false };
    this.#attempts.set(source, attempt);
    driver.setRow(rowKey(ROW.attempt, source), encodeNumbers(row.last, row.number, row.steps));
    driver.outbox.whenStored(() => {
      attempt.isStored = true;
      driver.post(resume);
    });
    return false;
  }

  /** Returns the function that continues the queue. */
  #pause(queue: MessageQueue): () => void {
    this.#paused.add(queue);
    return () => {
      this.#paused.delete(queue);
      this.run(queue);
    };
  }

  #takeLease(source: string): boolean {
    const { system } = this.#driver.host.memory;
    const stamp = this.#driver.monotonicMs() | 1;
    const held = Atomics.load(system, SYSTEM_CELLS.lease);
    const isOwn = this.#lease?.source === source && this.#lease.stamp === held;
    if (held !== 0 && !isOwn && ((stamp - held) | 0) < LEASE_MS) return false;
    if (Atomics.compareExchange(system, SYSTEM_CELLS.lease, held, stamp) !== held) return false;
    this.#lease = { source, stamp };
    return true;
  }

  /** The step of the last suspect must be on disk before another one runs. */
  #releaseLease(source: string): void {
    const lease = this.#lease;
    if (lease?.source !== source) return;
    this.#lease = undefined;
    const { outbox, host } = this.#driver;
    outbox.whenStored(() => {
      Atomics.compareExchange(host.memory.system, SYSTEM_CELLS.lease, lease.stamp, 0);
    });
  }
}
