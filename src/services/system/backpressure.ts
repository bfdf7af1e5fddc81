/**
 * The work that a driver holds back while the system's backlog is full (`links/links.ts`): timers,
 * the starts of promises, and the events of callbacks. Each of them can cause new messages without
 * having received one. Messages and results never wait here, so the backlog can always shrink.
 */
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Micros } from '../../../actors/ports.js';
import { encodeStructured } from '../../runtime/structured/structured.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { BACKLOG_REMEDY } from './links/links.js';
import { ROW_OVERHEAD_BYTES } from './storage/link-rows.js';
import type { Invoke } from './storage/records.js';

/** Other threads do not announce that the backlog has shrunk, so this timer polls its size. */
export const BACKLOG_TIMER = 'backlog';
const POLL_MICROS = 100_000;
/** A callback fails if its waiting events exceed the first size, or its driver's the second. */
const CALLBACK_BYTES_MAX = 16 * 1024 * 1024;
const DRIVER_BYTES_MAX = 256 * 1024 * 1024;

export interface BackpressureDriver {
  isFull(): boolean;
  now(): Micros;
  setTimer(name: string, micros: Micros): void;
  fireTimer(name: string): void;
  /** Call this after each step. */
  isTurnOver(): boolean;
}

/** The start of a promise, or an event or the end of a callback. */
interface HeldWork {
  readonly invoke: Invoke;
  /** The size of the event, or 0. */
  readonly bytes: number;
  readonly heldAt: Micros;
  readonly run: () => void;
}

export class Backpressure {
  readonly #driver: BackpressureDriver;
  /** The names of the timers that are due. */
  readonly #timers = new Set<string>();
  /** The work of all invokes, oldest first, and the sum of its sizes. */
  readonly #queue = new Set<HeldWork>();
  #bytes = 0;
  /** It stands at `#head`. A new iterator would first skip all entries that were deleted. */
  readonly #cursor = this.#queue.values();
  #head: HeldWork | undefined;
  /** The same work, by its invoke. */
  readonly #byInvoke = new Map<Invoke, { readonly queue: Set<HeldWork>; bytes: number }>();
  #isPolling = false;

  constructor(driver: BackpressureDriver) {
    this.#driver = driver;
  }

  /** Whether new work of invokes must wait. It never overtakes work that is waiting already. */
  get holdsInvokes(): boolean {
    return this.#queue.size > 0 || this.#driver.isFull();
  }

  hasWorkOf(invoke: Invoke): boolean {
    return this.#byInvoke.has(invoke);
  }

  /** A timer that is due later waits, or a timeout would overtake the event that prevents it. */
  get timersUpTo(): Micros {
    return this.#oldest()?.heldAt ?? Infinity;
  }

  /** Returns true if the timer must wait. `fireTimer` then gets it again at each poll. */
  holdsTimer(name: string, dueAt: Micros): boolean {
    const isFull = this.#driver.isFull();
    if (this.#timers.size === 0 && !isFull && dueAt <= this.timersUpTo) return false;
    this.#timers.add(name);
    this.#poll(isFull ? POLL_MICROS : 0);
    return true;
  }

  hold(invoke: Invoke, run: () => void, bytes = 0): void {
    const work = { invoke, bytes, heldAt: this.#driver.now(), run };
    const own = getOrAdd(this.#byInvoke, invoke, () => ({ queue: new Set<HeldWork>(), bytes: 0 }));
    own.queue.add(work);
    own.bytes += bytes;
    this.#queue.add(work);
    this.#bytes += bytes;
    this.#poll(POLL_MICROS);
  }

  /** Above the limit, it drops the callback's waiting events, and returns the callback's error. */
  holdEvent(invoke: Invoke, event: unknown, run: () => void): Error | undefined {
    this.hold(invoke, run, ROW_OVERHEAD_BYTES + sizeOf(event));
    const ownBytes = this.#byInvoke.get(invoke)?.bytes ?? 0;
    if (ownBytes <= CALLBACK_BYTES_MAX && this.#bytes <= DRIVER_BYTES_MAX) return undefined;
    const excess =
      ownBytes > CALLBACK_BYTES_MAX
        ? `its waiting events exceed ${CALLBACK_BYTES_MAX / 2 ** 20} MiB`
        : `the waiting events of all callbacks exceed ${DRIVER_BYTES_MAX / 2 ** 20} MiB`;
    this.take(invoke);
    const problem = `the callback '${invoke.id}' was stopped, and has lost events`;
    const message = `${problem}, because the backlog is full and ${excess}; ${BACKLOG_REMEDY}`;
    return new ConclaveError('LIMIT', message);
  }

  /** Removes and returns the work of one invoke, or of all. */
  take(invoke?: Invoke): HeldWork[] {
    const taken = [...(invoke ? (this.#byInvoke.get(invoke)?.queue ?? []) : this.#queue)];
    for (const work of taken) this.#remove(work);
    return taken;
  }

  /** Call this for `BACKLOG_TIMER`. */
  release(): void {
    const driver = this.#driver;
    const timers = [...this.#timers];
    this.#isPolling = false;
    this.#timers.clear();
    for (const timer of timers) driver.fireTimer(timer);
    while (this.runOldest()) if (driver.isTurnOver()) break;
    if (this.#queue.size > 0) this.#poll(driver.isFull() ? POLL_MICROS : 0);
  }

  /** Returns false if no work waits, or the backlog is full. */
  runOldest(): boolean {
    const work = this.#oldest();
    if (work === undefined || this.#driver.isFull()) return false;
    this.#remove(work);
    work.run();
    return true;
  }

  #oldest(): HeldWork | undefined {
    if (this.#queue.size === 0) return undefined;
    if (!this.#head || !this.#queue.has(this.#head)) this.#head = this.#cursor.next().value;
    return this.#head;
  }

  #remove(work: HeldWork): void {
    const own = this.#byInvoke.get(work.invoke);
    this.#queue.delete(work);
    this.#bytes -= work.bytes;
    if (own?.queue.delete(work)) own.bytes -= work.bytes;
    if (own?.queue.size === 0) this.#byInvoke.delete(work.invoke);
  }

  #poll(micros: Micros): void {
    if (!this.#isPolling) this.#driver.setTimer(BACKLOG_TIMER, micros);
    this.#isPolling = true;
  }
}

/** A callback's event need not be plain data. One that cannot be encoded has no known size. */
function sizeOf(event: unknown): number {
  try {
    return encodeStructured(event, { isStrict: false }).length;
  } catch {
    return 0;
  }
}
