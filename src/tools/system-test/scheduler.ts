/**
 * The event loop of a test system. It takes the first kind of work that is available:
 *
 * 1. the actors' messages and turns
 * 2. the next timer that is due now
 * 3. the next call of the test, or the next result for the test
 * 4. the next timer that `advance` has made due
 *
 * All promise callbacks run between two pieces of work, so a stub's promise takes no virtual time.
 */
import { Fifo } from '../../../actors/fifo.js';
import type { Micros } from '../../../actors/ports.js';
import { Simulation } from '../sim/simulation.js';
import { EPOCH_MS } from '../system-sim/clock.js';
import { afterMicrotasks } from './real-loop.js';

/** A chain of messages that is this long, or has this many in flight, is taken to be endless. */
const CHAIN_MAX = 100_000;
const TASKS_MAX = 1_000_000;
/**
 * The actor loop gives a timer without a delay 1 µs. Time therefore has a resolution of 1 ms, as in
 * Node.js: a timer is due once the clock is in its millisecond.
 */
const RESOLUTION_MICROS = 1000;
const UNLIMITED = { events: Infinity, simMicros: Infinity, eventsAtOnce: Infinity };

type Task = () => void;

export class Scheduler {
  /** Provides the clock and the timers. It has no actors. */
  readonly sim = new Simulation({ seed: 1, order: 'fifo', watchdogs: UNLIMITED });
  readonly #onEndless: () => void;
  readonly #tasks: Task[] = [];
  /** A set, because `shift` is slow for a long array. */
  readonly #testTasks = new Fifo<Task>();
  /** The sum of all calls of `advance`. */
  #target: Micros = 0;
  #chain = 0;
  #running: Promise<void> | undefined;

  constructor(onEndless: () => void) {
    this.#onEndless = onEndless;
  }

  get isIdle(): boolean {
    return this.#running === undefined;
  }

  readonly now = (): Micros => this.sim.now;

  readonly unixMs = (): number => EPOCH_MS + Math.floor(this.now() / 1000);

  /** Schedules work of the actors. */
  soon(task: Task): void {
    this.#tasks.push(task);
    void this.run();
  }

  /** Schedules work of the test, which runs when the actors have nothing left to do now. */
  whenSettled(task: Task): void {
    this.#testTasks.push(task);
    void this.run();
  }

  /** Returns a function that cancels the timer. */
  readonly after = (micros: Micros, task: Task): Task => {
    const at = this.now() + Math.max(1, Math.round(micros));
    if (!Number.isSafeInteger(at)) return () => {};
    const event = this.sim.kernel.at(at, task);
    return () => {
      event.run = undefined;
    };
  };

  advance(micros: Micros): Promise<void> {
    this.#target += micros;
    return this.run();
  }

  /** Resolves when no work is left. */
  run(): Promise<void> {
    this.#running ??= this.#loop();
    return this.#running;
  }

  async #loop(): Promise<void> {
    do await afterMicrotasks();
    while (this.#runTasks() || this.#runNext());
    this.#running = undefined;
  }

  #runTasks(): boolean {
    if (this.#tasks.length === 0) return false;
    while (this.#tasks.length > 0) {
      const isEndless = ++this.#chain > CHAIN_MAX || this.#tasks.length > TASKS_MAX;
      const tasks = this.#tasks.splice(0);
      if (isEndless) this.#onEndless();
      else for (const task of tasks) task();
    }
    return true;
  }

  /** Starts a new chain of messages. Returns false if no work is left. */
  #runNext(): boolean {
    const { kernel } = this.sim;
    const limit = this.#testTasks.length === 0 ? this.#target : this.now();
    const start = limit - (limit % RESOLUTION_MICROS);
    this.#chain = 0;
    if ((kernel.nextAt() ?? Infinity) < start + RESOLUTION_MICROS) return kernel.step();
    kernel.passTo(start);
    const task = this.#testTasks.shift();
    task?.();
    return task !== undefined;
  }
}
