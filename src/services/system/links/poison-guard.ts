/**
 * Takes the steps of stored messages, and finds a message whose step ends the thread or the process
 * again and again. That message would otherwise return after each restart.
 *
 * `fatal-work.ts` counts the deaths of a thread. A process leaves only its log. Before the guard
 * handles messages that may have been tried before, it therefore stores an _attempt_, which the
 * write of their steps removes. A start that finds an attempt makes those messages suspects. Each
 * suspect gets an attempt and a write of its own.
 *
 * Only one suspect of the system runs at a time. Otherwise the message that ends the process could
 * take an innocent one with it at each start.
 *
 * A cluster has no attempts, because a failover without any death would leave one behind too.
 * `cluster/probation.ts` counts the deaths of its processes.
 */
import { limit } from '../../../../machines/limits.js';
import { fatalError, type Work } from '../fatal-work.js';
import { hashOf } from '../messaging/addresses.js';
import { encodeNumbers, numberAt, ROW, rowKey, rowsOf } from '../storage/link-rows.js';
import type { Row } from '../storage/rows.js';
import { type LinkDriver, SYSTEM_CELLS } from './link-host.js';

/**
 * A message becomes a dead letter after this many deaths in attempts of its own. An attempt lasts
 * much longer than its step, so an unrelated death is more likely to fall into it.
 */
const FATAL_ATTEMPTS = 3;
/** An attempt covers at most this many messages. */
const ATTEMPT_MESSAGES_MAX = limit('links.attemptMessages', 256, [1, 4]);
/** The holder of the mutex may die, so the mutex expires after this time. */
const MUTEX_MS = 1_000;
export const MUTEX_TIMER = 'mutex';
const MUTEX_POLL_MICROS = 10_000;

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
  /** The queues that continue in a later turn, and those among them that wait for the mutex. */
  readonly #paused = new Set<MessageQueue>();
  readonly #mutexWaiters: MessageQueue[] = [];
  #mutex: { readonly source: string; readonly stamp: number } | undefined;

  constructor(driver: LinkDriver, rows: readonly Row[]) {
    this.#driver = driver;
    for (const { name, value } of rowsOf(ROW.attempt, rows)) {
      const at = (index: number): number => numberAt(value, index);
      const suspects = { last: at(0), number: at(1), steps: at(2) };
      if (!driver.isReplicated) this.#suspects.set(name, suspects);
      this.#attempts.set(name, { last: 0, isStored: true });
    }
  }

  /** Whether a queue waits for the mutex, and so has no input in the mailbox. */
  get isWaiting(): boolean {
    return this.#mutexWaiters.length > 0;
  }

  /** Handles the messages of a queue, in this turn and in later ones. */
  run(queue: MessageQueue): void {
    if (this.#paused.has(queue)) return;
    const driver = this.#driver;
    const hash = hashOf(queue.source);
    for (let next = queue.peek(); next !== undefined; next = queue.peek()) {
      if (driver.hasCrashed()) break;
      const { number, isRepeated } = next;
      const work: Work = [hash, number];
      const poison = this.#poisonOf(queue.source, work);
      const needsAttempt = isRepeated && poison === undefined && !driver.isReplicated;
      if (needsAttempt && !this.#isCovered(queue, number)) return;
      if (!driver.fatalWork.run(work, () => queue.take(number, poison))) break;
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
    this.#releaseMutex(source);
  }

  onTimer(): void {
    for (const queue of this.#mutexWaiters.splice(0)) {
      this.#paused.delete(queue);
      this.run(queue);
    }
  }

  #poisonOf(source: string, work: Work): Error | undefined {
    if (this.#driver.fatalWork.isFatal(work)) return fatalError('its step', 'thread');
    const suspects = this.#suspects.get(source);
    const isFatal = suspects?.number === work[1] && suspects.steps >= FATAL_ATTEMPTS;
    return isFatal ? fatalError('its step', 'process') : undefined;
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
      this.#releaseMutex(source);
    } else if (this.#takeMutex(source)) {
      const steps = suspects.number === number ? suspects.steps + 1 : 1;
      row = { last: suspects.last, number, steps };
    } else {
      if (this.#mutexWaiters.push(queue) === 1) driver.setTimer(MUTEX_TIMER, MUTEX_POLL_MICROS);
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

  #takeMutex(source: string): boolean {
    const { system } = this.#driver.host.memory;
    const stamp = this.#driver.monotonicMs() | 1;
    const held = Atomics.load(system, SYSTEM_CELLS.mutex);
    const isOwn = this.#mutex?.source === source && this.#mutex.stamp === held;
    if (held !== 0 && !isOwn && ((stamp - held) | 0) < MUTEX_MS) return false;
    if (Atomics.compareExchange(system, SYSTEM_CELLS.mutex, held, stamp) !== held) return false;
    this.#mutex = { source, stamp };
    return true;
  }

  /** The step of the last suspect must be on disk before another one runs. */
  #releaseMutex(source: string): void {
    const mutex = this.#mutex;
    if (mutex?.source !== source) return;
    this.#mutex = undefined;
    const { outbox, host } = this.#driver;
    outbox.whenStored(() => {
      Atomics.compareExchange(host.memory.system, SYSTEM_CELLS.mutex, mutex.stamp, 0);
    });
  }
}
