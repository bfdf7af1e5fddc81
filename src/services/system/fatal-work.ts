/**
 * Finds work that ends its thread, and that each restart would repeat: a call, a stored message,
 * the step of a timer or an outcome, or an invoke. The driver marks the running work in shared
 * memory, which outlasts the thread. An incarnation that finds a mark counts a death for that work.
 *
 * The end of a process erases this memory. `links/poison-guard.ts` counts those deaths on a single
 * server, and `cluster/probation.ts` in a cluster.
 */
import type { Address } from '../../../actors/ports.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { hashOf } from './messaging/addresses.js';

/** A `kill` or another actor's crash can hit any work, so one death proves nothing. */
export const FATAL_DEATHS = 2;
/** A driver remembers this many deaths. A later one replaces the oldest. */
const DEATHS_MAX = 128;

/** The positions in the shared memory. The running work and each death take two cells. */
const CELLS = { source: 0, number: 1, deathCount: 2, deaths: 3 } as const;
export const FATAL_WORK_CELLS = CELLS.deaths + 2 * DEATHS_MAX;

/** Identifies work across restarts. For a message or a call, `source` is the sender's hash. */
export type Work = readonly [source: number, number: number];

/** Work that an actor or member starts by itself. `label` is an event type or an invoke's key. */
export function ownWork(name: Address, label: string): Work {
  return [-hashOf(name), hashOf(label)];
}

/** An error with this property says that its step must not run again by itself. */
export const FATAL_STEP = Symbol('fatal step');

/** The error that fatal work gets instead of another run. */
export function fatalError(work: string, ended: 'thread' | 'process'): ConclaveError {
  const problem = `${work} has ended the ${ended} repeatedly, so it was not run again`;
  const message = `${problem}; look for an exit, a hang or a memory leak`;
  return Object.defineProperty(new ConclaveError('STEP_FAILED', message), FATAL_STEP, {});
}

/**
 * Whether the driver's last incarnation has died in marked work. The supervisor need not count such
 * a crash, because that work will soon be fatal. That is uncertain once deaths are forgotten.
 */
export function hasDiedInWork(cells: Float64Array): boolean {
  return cells[CELLS.number] !== 0 && (cells[CELLS.deathCount] as number) < DEATHS_MAX;
}

export class FatalWork {
  readonly #cells: Float64Array;
  /** The position after the last remembered death. */
  readonly #end: number;

  constructor(cells: Float64Array) {
    let count = cells[CELLS.deathCount] as number;
    if (cells[CELLS.number] !== 0) {
      cells.copyWithin(CELLS.deaths + 2 * (count % DEATHS_MAX), CELLS.source, CELLS.number + 1);
      cells[CELLS.number] = 0;
      cells[CELLS.deathCount] = ++count;
    }
    this.#cells = cells;
    this.#end = CELLS.deaths + 2 * Math.min(count, DEATHS_MAX);
  }

  isFatal(work: Work): boolean {
    return this.deathsOf(work) >= FATAL_DEATHS;
  }

  deathsOf(work: Work): number {
    let deaths = 0;
    for (let at = CELLS.deaths; at < this.#end; at += 2) {
      if (this.#cells[at] === work[0] && this.#cells[at + 1] === work[1]) deaths++;
    }
    return deaths;
  }

  /**
   * Marks the work while `task` runs. Work can contain other work, and the innermost gets the
   * death. An exception ends the driver, so it leaves the mark.
   */
  run<T>(work: Work, task: () => T): T {
    const cells = this.#cells;
    const outerSource = cells[CELLS.source] as number;
    const outerNumber = cells[CELLS.number] as number;
    this.mark(work);
    const result = task();
    cells[CELLS.source] = outerSource;
    cells[CELLS.number] = outerNumber;
    return result;
  }

  mark(work: Work): void {
    this.#cells[CELLS.source] = work[0];
    this.#cells[CELLS.number] = work[1];
  }

  forget(work: Work): void {
    this.#forget(work[0], work[1]);
  }

  /** Lets all of the `ownWork` of this actor or member run again. */
  forgetAllOf(name: Address): void {
    this.#forget(-hashOf(name));
  }

  #forget(source: number, number?: number): void {
    const cells = this.#cells;
    for (let at = CELLS.deaths; at < this.#end; at += 2) {
      const isMatch = cells[at] === source && (number === undefined || cells[at + 1] === number);
      if (isMatch) cells[at + 1] = 0;
    }
  }
}
