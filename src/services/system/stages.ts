/**
 * The lifecycle of a member. A named actor has only the stages `stopped`, `recovering` and
 * `running`, because its crash ends the router's actor.
 *
 *     stored ───start──▶ recovering ──recover──▶ running
 *     stopped ──start, or resume──▶ running ──evict──▶ evicted
 *     recovering, running ──crash──▶ backoff ──start──▶ recovering
 *                         └─crash too often, or on an outcome──▶ failed ──retry──▶ recovering
 *
 * A start skips `recovering` if no stored outcome, restart event or overdue timer is waiting. A
 * removal leads from any stage to `stopped`. A machine in a final state stays in `running`. Only a
 * removal ends the stage `incompatible`. An idle member has no instance, and gets a new one when it
 * resumes.
 */
import type { AnyMachineSnapshot } from 'xstate';
import type { Misfit } from './deploys/migration.js';
import type { Effect, MachineStepper } from './stepping/stepper.js';
import type { ActorState } from './storage/records.js';

/** Finds the member of an evicted instance. Both return undefined once that member is removed. */
interface Successor {
  /** Loads the member if it is idle. Call this only in a turn. */
  load(): object | undefined;
  snapshot(): AnyMachineSnapshot | undefined;
}

/** The stages in which the machine takes no steps. */
export type IdleStage =
  /** Before the first step, and after a removal. */
  | { readonly name: 'stopped' }
  /** It was due at the partition's start. A message or a read starts it ahead of the others. */
  | { readonly name: 'stored'; readonly state: ActorState }
  /** Its member continues without it. Only closures that have kept its `self` still reach it. */
  | ({ readonly name: 'evicted'; readonly last: MachineStepper } & Successor)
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
