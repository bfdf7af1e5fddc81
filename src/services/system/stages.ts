/**
 * The lifecycle of a member. A named actor has only the stages `stopped`, `recovering` and
 * `running`, because its crash ends the router's actor.
 *
 *     stored ───start──▶ recovering ──recover──▶ running
 *     stopped ──start──▶ running
 *     recovering, running ──crash──▶ backoff ──start──▶ recovering
 *                         └─crash too often, or on an outcome──▶ failed ──retry──▶ recovering
 *
 * A start skips `recovering` if no stored outcome, restart event or overdue timer is waiting. A
 * removal leads from any stage to `stopped`. A machine in a final state stays in `running`. Only a
 * removal ends the stage `incompatible`.
 */
import type { Misfit } from './deploys/migration.js';
import type { Effect, MachineStepper } from './stepping/stepper.js';
import type { ActorState } from './storage/records.js';

/** The stages in which the machine takes no steps. */
export type IdleStage =
  /** Before the first step, and after a removal. */
  | { readonly name: 'stopped' }
  /**
   * Its record has been read from the log. A message or a read starts it ahead of the others. After
   * a failover, the record is decoded only then.
   */
  | { readonly name: 'stored'; readonly state: ActorState | undefined }
  /** It has crashed, and waits for its restart timer or for a message. */
  | { readonly name: 'backoff'; readonly error: Error }
  /** Its supervisor has given up. Calls reject with the error. */
  | { readonly name: 'failed'; readonly error: Error }
  /** Its record does not fit the code, and stays as it is. See `skipIncompatible`. */
  | { readonly name: 'incompatible'; readonly misfit: Misfit };

/** Each start has its own stepper, so late events of an earlier start are recognized. */
export type Stage =
  | (IdleStage & { readonly stepper?: undefined })
  /** It handles its stored outcomes, the restart event and overdue timers. Its invokes wait. */
  | { readonly name: 'recovering'; readonly stepper: MachineStepper; readonly postponed: Effect[] }
  | { readonly name: 'running'; readonly stepper: MachineStepper };

export const STOPPED: IdleStage = { name: 'stopped' };
