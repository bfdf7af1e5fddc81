/**
 * The loop of one thread. Messages are delivered to mailboxes, and then every actor with pending
 * input takes a turn. The thread has one timer, set for the earliest deadline of its actors and
 * delayed messages.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import type { Address, Micros } from '../../../actors/ports.js';
import type { ThreadRouter } from '../router/thread-router.js';
import { longTask } from '../support/long-task.js';
import { clearTimeout, setImmediate, setTimeout } from '../support/timers.js';
import { RESUME_CHECK_MS } from './clock.js';
import { PAUSE_FLAG } from './control-protocol.js';

/** An actor or an endpoint that takes turns in a thread. */
export interface Resident {
  readonly name: Address;
  /** Its turns should not wait for another resident's disk. */
  readonly isUrgent?: boolean;
  /** When it needs its next turn if no message arrives. */
  nextDeadline(): Micros | undefined;
  /** Handles queued inputs. Returns true if more are queued. An exception is a crash. */
  turn(now: Micros): boolean;
  /** Tells its peers that it is alive, although a long task keeps it from taking turns. */
  keepAlive?(): void;
}

export interface ThreadHostOptions {
  readonly now: () => Micros;
  /** The loop pauses before its next turn while the word `PAUSE_FLAG` is 1. */
  readonly flags: Int32Array;
  /** The residents are tenants, which fail one by one and must not hold each other up. */
  readonly isShared?: boolean;
  /** Called when a resident throws. On a dedicated thread, no further turns run. */
  readonly onFailure: (resident: Resident, error: unknown) => void;
}

/**
 * If a shared thread was busy for longer than this, it reads its sockets and ports before the next
 * turn. A heartbeat that arrived meanwhile then resets an election timer before that timer fires.
 */
const STALL_MICROS = 20_000;

export class ThreadHost {
  readonly #options: ThreadHostOptions;
  readonly #residents = new Set<Resident>();
  #router!: ThreadRouter;
  #ready = new Set<Resident>();
  #isScheduled = false;
  #isDead = false;
  #pausedMicros: Micros = 0;
  #timer: NodeJS.Timeout | undefined;
  /** No resident and no delayed message is due before this time. */
  #deadline = Number.POSITIVE_INFINITY;
  /** The deadline for which the timer is set. */
  #timerDeadline = Number.POSITIVE_INFINITY;
  #urgentCount = 0;
  #isRunning = false;
  #guardDepth = 0;
  /** When the loop last ran or sent keepalives. */
  #activeAt: Micros = 0;
  /** See `STALL_MICROS`. */
  #stall: 'none' | 'polling' | 'polled' = 'none';

  constructor(options: ThreadHostOptions) {
    this.#options = options;
    if (options.isShared) longTask.progress = this.#keepAlive;
  }

  /** The total time for which this thread has been paused. */
  get pausedMicros(): Micros {
    return this.#pausedMicros;
  }

  get isShared(): boolean {
    return this.#options.isShared === true;
  }

  /** Whether the current code runs under `guard`. */
  get isGuarding(): boolean {
    return this.#guardDepth > 0;
  }

  /** Sets the router after construction, because the router and the host refer to each other. */
  use(router: ThreadRouter): void {
    this.#router = router;
  }

  /** Adds a resident, and runs `start` as its first turn. */
  add(resident: Resident, start: () => void): void {
    this.#residents.add(resident);
    if (resident.isUrgent) this.#urgentCount++;
    if (this.#options.isShared) this.#activeAt = this.#options.now();
    this.guard(resident, start);
  }

  has(resident: Resident): boolean {
    return this.#residents.has(resident);
  }

  remove(resident: Resident): void {
    if (this.#residents.delete(resident) && resident.isUrgent) this.#urgentCount--;
    this.#ready.delete(resident);
  }

  /** Whether a resident may block the thread while it waits for its disk. */
  mayBlock({ isUrgent }: Resident): boolean {
    return !this.#options.isShared || this.#urgentCount === (isUrgent ? 1 : 0);
  }

  /** Marks a resident as having input. Its turn runs in `arrived` or in the next loop iteration. */
  ready(resident: Resident): void {
    this.#ready.add(resident);
  }

  /** Schedules a turn for a resident, after pending I/O has been handled. */
  soon(resident: Resident): void {
    this.#ready.add(resident);
    this.wake();
  }

  /** Called when all received messages are in mailboxes. Runs the turns without another poll. */
  arrived(): void {
    if (this.#ready.size > 0) this.#run();
  }

  /** Schedules a loop iteration. */
  wake(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    if (!this.#isRunning) setImmediate(this.#onImmediate);
  }

  /** Ensures that the loop runs no later than `deadline`. */
  alarm(deadline: Micros | undefined): void {
    if (deadline === undefined || deadline >= this.#deadline) return;
    this.#deadline = deadline;
    if (!this.#isRunning) this.#arm();
  }

  /** Stops the loop permanently. */
  halt(): void {
    this.#isDead = true;
    clearTimeout(this.#timer);
  }

  /** A turn must not inherit the asynchronous context of the code that has woken the loop. */
  readonly #onImmediate = AsyncLocalStorage.bind((): void => {
    if (this.#isScheduled) this.#run();
  });

  #run(): void {
    if (this.#isDead || this.#stall === 'polling') return;
    this.#pausePoint();
    const now = this.#options.now();
    const isLate = this.#stall === 'none' && now > this.#deadline + STALL_MICROS;
    this.#stall = 'none';
    if (isLate && this.#options.isShared) {
      this.#pollFirst();
      return;
    }
    this.#isRunning = true;
    this.#activeAt = now;
    try {
      if (now >= this.#deadline) this.#findDue(now);
      this.#router.deliverDue(now);
      this.#takeTurns(now);
      // An endpoint on this thread gets its replies without another iteration of the event loop.
      if (!this.#isDead) this.#router.deliverDue(now);
    } finally {
      // An endpoint's handler on the main thread may throw, and the loop must survive that.
      this.#isRunning = false;
      this.#isScheduled = false;
      if (this.#ready.size > 0 || this.#router.hasLocal) this.wake();
      this.#deadline = Math.min(this.#deadline, this.#router.nextDeadline() ?? this.#deadline);
      this.#arm();
    }
  }

  #findDue(now: Micros): void {
    this.#deadline = Number.POSITIVE_INFINITY;
    for (const resident of this.#residents) {
      const deadline = resident.nextDeadline();
      if (deadline !== undefined && deadline <= now) this.#ready.add(resident);
      else this.alarm(deadline);
    }
  }

  /** Each resident that is ready now takes one turn. One that is ready again goes to the back. */
  #takeTurns(now: Micros): void {
    let left = this.#ready.size;
    for (const resident of this.#ready) {
      if (left-- === 0) return;
      this.#ready.delete(resident);
      this.guard(resident, () => {
        if (resident.turn(now)) this.#ready.add(resident);
      });
      if (this.#options.isShared && this.#options.now() > now + STALL_MICROS) {
        this.#pollFirst();
        return;
      }
    }
  }

  readonly #keepAlive = (): void => {
    const now = this.#options.now();
    if (now < this.#activeAt + STALL_MICROS) return;
    this.#activeAt = now;
    for (const resident of this.#residents) resident.keepAlive?.();
    this.#router.gateway?.keepAlive();
    this.#router.flush();
  };

  /** Two immediates have a whole poll of the event loop between them. */
  #pollFirst(): void {
    this.#stall = 'polling';
    setImmediate(() => {
      setImmediate(() => {
        this.#stall = 'polled';
        this.#run();
      });
    });
  }

  /** Runs work on behalf of a resident. An exception counts as that resident's failure. */
  guard(resident: Resident, work: () => void): void {
    if (this.#isDead || !this.#residents.has(resident)) return;
    this.#guardDepth++;
    try {
      work();
      this.alarm(resident.nextDeadline());
      if (!this.#isRunning) this.#router.flush();
    } catch (error) {
      if (!this.#options.isShared) this.halt();
      this.#options.onFailure(resident, error);
    } finally {
      this.#guardDepth--;
    }
  }

  /** Blocks the whole thread, including its timers, while the pause flag is set. */
  #pausePoint(): void {
    const { flags } = this.#options;
    while (Atomics.load(flags, PAUSE_FLAG) === 1) {
      const before = this.#options.now();
      Atomics.wait(flags, PAUSE_FLAG, 1);
      this.#pausedMicros += this.#options.now() - before;
    }
  }

  /** Resets the timer only for an earlier deadline. If it fires too early, it is set again. */
  #arm(): void {
    if (this.#isDead || this.#timerDeadline <= this.#deadline) return;
    clearTimeout(this.#timer);
    this.#timerDeadline = this.#deadline;
    const delayMs = Math.ceil((this.#deadline - this.#options.now()) / 1000);
    // A suspension brings the deadline closer, but not the timer.
    this.#timer = setTimeout(this.#onTimer, Math.max(1, Math.min(delayMs, RESUME_CHECK_MS)));
  }

  readonly #onTimer = (): void => {
    this.#timerDeadline = Number.POSITIVE_INFINITY;
    // The deadline may be that of a request that has been answered, so look for the real one.
    this.#deadline = Math.min(this.#deadline, this.#options.now());
    this.#run();
  };
}
