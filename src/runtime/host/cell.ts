/**
 * A cell is a set of actors that start and end together, across all their restarts. It is one
 * failure domain. The cell serializes restarts by the operator and by the supervisor, so that an
 * incarnation never starts while the previous one is running. The operator's latest command wins.
 *
 * Storage is reopened only after the old thread's control port has closed: when Piscina rejects the
 * task, the thread may still be running.
 */

import { isRepaired } from '../storage/corruption.js';
import { ConclaveError } from '../support/errors.js';
import { clearTimeout, setTimeout } from '../support/timers.js';
import { moduleUrl } from '../support/user-module.js';
import type { Incarnation, ThreadDeath } from './actor-thread.js';
import { processClock } from './clock.js';
import { Supervisor } from './supervision.js';
import type { ActorSpec, ThreadOptions } from './system-options.js';

/** The operations that a cell needs from its system. */
export interface CellOwner {
  /** Starts the cell's next incarnation. Throws on failure. */
  start(cell: Cell): Incarnation;
  /** Stops routing messages to the cell's actors. */
  leave(cell: Cell): void;
  /** Reports that an incarnation has ended, with the delay before the restart, if there is one. */
  ended(cell: Cell, death: ThreadDeath, restartInMs: number | undefined): void;
  /** Frees the actors' names, because the cell will not restart. */
  forget(cell: Cell): void;
}

export class Cell {
  readonly specs: readonly ActorSpec[];
  readonly options: ThreadOptions;
  /** The number of the current or last incarnation, from 1. */
  incarnation = 0;
  readonly #owner: CellOwner;
  readonly #supervisor: Supervisor;
  #thread!: Incarnation;
  /** The backoff timer of the supervisor's restart. */
  #restartTimer: NodeJS.Timeout | undefined;
  /**
   * Counts operator commands. The supervisor does not restart a thread if an operator command has
   * arrived since that thread started.
   */
  #commandCount = 0;
  #hasBooted = false;

  constructor(owner: CellOwner, specs: readonly ActorSpec[], options: ThreadOptions) {
    this.#owner = owner;
    // Resolve the module paths now, because the working directory may change before a restart.
    this.specs = specs.map((spec) => ({ ...spec, module: moduleUrl(spec.module) }));
    this.options = options;
    this.#supervisor = new Supervisor(options.supervision, options.crashLog);
  }

  get thread(): Incarnation {
    return this.#thread;
  }

  /** Starts an incarnation. If the first fails to boot, the names are freed without a retry. */
  async spawn(): Promise<void> {
    const thread = this.#startIncarnation();
    try {
      await thread.ready;
    } catch (error) {
      await thread.dead;
      throw error;
    }
  }

  /** Terminates the thread at once, without flushing. Resolves when it has exited. */
  async kill(): Promise<void> {
    this.hold();
    this.#owner.leave(this);
    await this.#thread.kill();
  }

  /** Stops the thread after its current turn, and frees the names. */
  async stop(): Promise<void> {
    const command = this.hold();
    await this.#thread.stop(this.options.stopTimeoutMs);
    if (command === this.#commandCount) this.#owner.forget(this);
  }

  /** Kills the thread and starts a new incarnation with the same storage. */
  async restart(): Promise<void> {
    const killed = this.kill();
    const command = this.#commandCount;
    await killed;
    if (command !== this.#commandCount) {
      const names = this.specs.map(({ name }) => `'${name}'`).join(', ');
      throw new ConclaveError(
        'ACTOR_FAILED',
        `actor ${names}: a later command cancelled its restart`,
      );
    }
    this.#supervisor.reset();
    await this.spawn();
  }

  /** Cancels any restart by the supervisor. Returns the number of this operator command. */
  hold(): number {
    clearTimeout(this.#restartTimer);
    return ++this.#commandCount;
  }

  #startIncarnation(): Incarnation {
    const thread = this.#owner.start(this);
    this.#thread = thread;
    thread.ready.then(
      () => {
        this.#hasBooted = true;
      },
      () => {},
    );
    void this.#watch(thread, this.#commandCount);
    return thread;
  }

  /** Waits for an incarnation to end, and decides whether to restart. */
  async #watch(thread: Incarnation, command: number): Promise<void> {
    const reported = await thread.dead;
    this.#owner.leave(this);
    const isOurs = command === this.#commandCount;
    // A replica that repairs its files while it is being stopped has stopped cleanly.
    const isClean = !isOurs && isRepaired(reported.error);
    const death: ThreadDeath = isClean ? { cause: 'stopped' } : reported;
    const mayRestart = isOurs && death.cause === 'failed' && this.#hasBooted;
    const { error } = death;
    const nowMs = processClock.now() / 1000;
    const restartInMs = mayRestart ? this.#supervisor.onDeath(nowMs, error) : undefined;
    const isOver = death.cause === 'finished' || (isOurs && !this.#hasBooted);
    if (isOver) this.#owner.forget(this);
    if (restartInMs !== undefined) {
      this.#restartTimer = setTimeout(() => this.#restartAfterCrash(), restartInMs);
    }
    this.#owner.ended(this, death, restartInMs);
  }

  #restartAfterCrash(): void {
    try {
      this.#startIncarnation();
    } catch (error) {
      this.#owner.ended(this, { cause: 'failed', error: error as Error }, undefined);
    }
  }
}
