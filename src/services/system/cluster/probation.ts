/**
 * Finds a step that ends the whole process, which would otherwise end each server that repeats it.
 *
 * An epoch is _stable_ once the steps that it found waiting have returned. If a server vanishes
 * before that, its successor is on _probation_: it runs one step at a time, and commits the name of
 * each step before it runs, together with the writes of the earlier steps. If that server vanishes
 * too, the table keeps its last step as _unfinished_. A kill can hit any step, so that step gets
 * one more try. If the step ends that server too, it is _fatal_, and the next server makes it throw
 * instead of running it.
 *
 * Several steps may end the process in any order, even before the failure of a fatal step is
 * committed. The table therefore keeps each unfinished step until it returns or an epoch is stable.
 *
 * Only a death counts. The table cannot tell a dead server from one that was frozen or isolated, so
 * each server reports the last epoch that its process has survived. A step is not fatal if one of
 * its last two servers has survived.
 *
 * A probation has a budget, because a start may find a million steps waiting. The earlier epochs
 * have committed most steps before the fatal one, so it usually comes early. If a server uses up
 * the budget and then vanishes before it is stable, the next probation has no budget.
 */
import { Fifo } from '../../../../actors/fifo.js';
import type { EventLoop } from '../../../runtime/support/event-loop.js';
import { FATAL_DEATHS } from '../fatal-work.js';
import type { Note, UnfinishedStep } from './table/protocol.js';
import { TENURE_CELLS, type Tenure } from './tenure.js';

/** Repeated calls and messages get this long to arrive. */
const ARRIVAL_MS = 500;
/** Once all members have started, new steps extend a probation by up to this time. */
const EXTENSION_MS_MAX = 3_000;
/** The total time of the steps that a probation runs one by one, including their commits. */
const BUDGET_MS = 1_500;
/** A step that takes this long may hang, so the others no longer wait for it. */
const STEP_MS_MAX = 1_000;
/** The table keeps this many unfinished steps. A later one replaces the oldest. */
const UNFINISHED_STEPS_MAX = 128;

/** A step that waits for its turn. */
export interface WaitingStep {
  readonly name: string;
  hasLeft?: true;
  /** Wakes the step's thread. A second call has no effect. */
  decide(verdict: 'run' | 'fatal'): void;
}

/** Calls `done` once each driver has handled the inputs that are in its mailbox now. */
export type MailboxBarrier = (done: () => void) => void;

export class Probation {
  readonly #tenure: Tenure;
  readonly #loop: EventLoop;
  readonly #survivedEpoch: () => number;
  readonly #waiting = new Fifo<WaitingStep>();
  #running: WaitingStep | undefined;
  /** The unfinished steps of earlier epochs. */
  #unfinished: readonly UnfinishedStep[];
  /** A fatal step throws once in an epoch. A later step with its name is a retry, and runs. */
  readonly #failedSteps = new Set<string>();
  #hasStepped = false;
  #budgetMs: number;
  /** When the running step got its turn. */
  #runningSinceMs = 0;

  constructor(tenure: Tenure, loop: EventLoop, survivedEpoch: () => number) {
    this.#tenure = tenure;
    this.#loop = loop;
    this.#survivedEpoch = survivedEpoch;
    const { isOnProbation, unfinishedSteps = [] } = tenure.claimed;
    this.#unfinished = isOnProbation ? unfinishedSteps : [];
    if (unfinishedSteps.length > 0) tenure.note(this.#noteOf(null));
    this.#budgetMs = tenure.claimed.isOverBudget ? Infinity : BUDGET_MS;
    tenure.cells[TENURE_CELLS.isOnProbation] = Number(isOnProbation);
  }

  /** Call this once all stored members have started. */
  onStarted(barrier: MailboxBarrier): void {
    barrier(() => this.#waitForStability(barrier, this.#loop.elapsedMs()));
  }

  enter(step: WaitingStep): void {
    this.#hasStepped = true;
    const deaths = this.#deaths().filter(({ name }) => name === step.name);
    if (deaths.length >= FATAL_DEATHS && !this.#failedSteps.has(step.name)) {
      this.#failedSteps.add(step.name);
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
    this.#unfinished = this.#unfinished.filter(({ name }) => name !== step.name);
    this.#budgetMs -= this.#loop.elapsedMs() - this.#runningSinceMs;
    if (this.#budgetMs > 0) this.#next();
    else this.#tenure.note({ ...this.#noteOf(null), isOverBudget: true }, () => this.end());
  }

  /** Lets all steps run freely. */
  end(): void {
    if (this.#tenure.cells[TENURE_CELLS.isOnProbation] === 0) return;
    this.#running?.decide('run');
    this.#running = undefined;
    this.#freeOthers();
    this.#tenure.note(this.#noteOf(null));
  }

  /** The unfinished steps whose servers are not known to have survived. */
  #deaths(): UnfinishedStep[] {
    if (this.#unfinished.length === 0) return [];
    const survivedEpoch = this.#survivedEpoch();
    return this.#unfinished.filter(({ epoch }) => epoch > survivedEpoch);
  }

  /** The note that names the running step, in case that step ends the process. */
  #noteOf(step: string | null): Note {
    const steps = this.#deaths();
    if (step !== null) steps.push({ name: step, epoch: this.#tenure.claimed.epoch });
    return { step, unfinishedSteps: steps.slice(-UNFINISHED_STEPS_MAX) };
  }

  /** The epoch is stable after an interval in which no step has entered the probation. */
  #waitForStability(barrier: MailboxBarrier, sinceMs: number): void {
    const decide = (): void => {
      if (this.#hasStepped) {
        if (this.#loop.elapsedMs() - sinceMs >= EXTENSION_MS_MAX) this.#freeOthers();
        this.#waitForStability(barrier, sinceMs);
      } else {
        this.#unfinished = [];
        const note = { ...this.#noteOf(null), isStable: true, isOverBudget: false };
        this.#tenure.note(note, () => this.end());
      }
    };
    this.#hasStepped = false;
    this.#tenure.after(ARRIVAL_MS, () => barrier(decide));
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
    this.#runningSinceMs = this.#loop.elapsedMs();
    this.#tenure.note(this.#noteOf(step?.name ?? null), () => {
      if (step === undefined) return;
      step.decide('run');
      this.#tenure.after(STEP_MS_MAX, () => this.#running === step && this.#freeOthers());
    });
  }
}
