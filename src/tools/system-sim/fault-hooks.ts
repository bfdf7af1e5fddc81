/** The events of a run at which faults can be injected. */
import type { Observation } from '../../../actors/actor.js';
import type { Address } from '../../../actors/ports.js';

/** `actor` is the name of an actor or a family. */
export interface FaultHooks {
  /** Called after each step, before its effects. */
  onStep(actor: Address, step: Observation): void;
  /** Called before a stub runs, and before its result arrives. It may postpone `proceed`. */
  onInvoke(actor: Address, what: string, proceed: () => void): void;
}
