/**
 * Finds a step that ends the whole process, which would otherwise end each server that repeats it.
 *
 * An epoch is _stable_ once its drivers have had time to repeat the unfinished work. If a server
 * vanishes before that, its successor is on _probation_: it runs one step at a time, and commits
 * the name of each step before it runs, together with the writes of the earlier steps. If that
 * server vanishes too, its last step is the _suspect_. A kill can hit any step, so the suspect gets
 * one more try. If it ends that server too, it is the _fatal step_, and the next server makes it
 * throw instead of running it.
 */
import { Fifo } from '../../../../actors/fifo.js';
import type { EventLoop } from '../../../runtime/support/event-loop.js';
import { TENURE_CELLS, type Tenure } from './tenure.js';

/** An epoch is stable this long after its members have started. */
const STABLE_MS = 500;
/** Steps are slow on probation, so it lasts longer while they keep coming, up to this time. */
const PROBATION_MS_MAX = 3_000;
/** A step that takes this long may hang, so the others no longer wait for it. */
const STEP_MS_MAX = 1_000;

/** A step that waits for its turn. */
export interface WaitingStep {
  readonly name: string;
  hasLeft?: true;
  /** Wakes the step's thread. A second call has no effect. */
  decide(verdict: 'run' | 'fatal'): void;
}

export class Probation {
  readonly #tenure: Tenure;
  readonly #loop: EventLoop;
  readonly #waiting = new Fifo<WaitingStep>();
  #running: WaitingStep | undefined;
  #fatalStep: string | null;
  #hasStepped = false;

  constructor(tenure: Tenure, loop: EventLoop) {
    this.#tenure = tenure;
    this.#loop = loop;
    this.#fatalStep = tenure.claimed.fatalStep;
    tenure.cells[TENURE_CELLS.isOnProbation] = Number(tenure.claimed.isOnProbation);
  }

  /** Call this once all stored members have started. */
  onStarted(sinceMs = this.#loop.elapsedMs()): void {
    this.#hasStepped = false;
    this.#tenure.after(STABLE_MS, () => {
      const isBusy = this.#hasStepped && this.#loop.elapsedMs() - sinceMs < PROBATION_MS_MAX;
      if (isBusy) this.onStarted(sinceMs);
      else this.#tenure.note({ isStable: true, step: null }, () => this.end());
    });
  }

  enter(step: WaitingStep): void {
    this.#hasStepped = true;
    if (step.name === this.#fatalStep) {
      this.#fatalStep = null;
      this.#tenure.note({ suspectStep: null });
      step.decide('fatal');
    } else if (this.#tenure.cells[TENURE_CELLS.isOnProbation] === 0) step.decide('run');
    else {
      this.#waiting.push(step);
      if (this.#running === undefined) this.#next();
    }
  }

  /** Called when the step has returned, or its thread has ended. */
  leave(step: WaitingStep): void {
    step.hasLeft = true;
    if (this.#running !== step) return;
    if (step.name === this.#tenure.claimed.suspectStep) this.#tenure.note({ suspectStep: null });
    this.#next();
  }

  /** Lets all steps run freely. */
  end(): void {
    if (this.#tenure.cells[TENURE_CELLS.isOnProbation] === 0) return;
    this.#running?.decide('run');
    this.#running = undefined;
    this.#freeOthers();
    this.#tenure.note({ step: null });
  }

  /** The running step stays in the table until it returns, as it may still end the process. */
  #freeOthers(): void {
    this.#tenure.cells[TENURE_CELLS.isOnProbation] = 0;
    for (const step of this.#waiting.take(Infinity)) step.decide('run');
  }

  #next(): void {
    let step = this.#waiting.shift();
    while (step?.hasLeft) step = this.#waiting.shift();
    this.#running = step;
    this.#tenure.note({ step: step?.name ?? null }, () => {
      if (step === undefined) return;
      step.decide('run');
      this.#tenure.after(STEP_MS_MAX, () => this.#running === step && this.#freeOthers());
    });
  }
}
