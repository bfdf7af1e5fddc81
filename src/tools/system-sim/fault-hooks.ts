/** The events of a run at which faults can be injected. */
import type { Observation } from '../../../actors/actor.js';
import type { Address } from '../../../actors/ports.js';
import type { ActorBinding } from '../../runtime/host/binding.js';

/** The run of a promise's stub, or the arrival of its result. */
export interface StubStage {
  /** Names the stage in a story. */
  readonly what: string;
  /** Whether the machine has left the invoke's state, or has crashed. */
  isAbandoned(): boolean;
  proceed(): void;
}

/** `actor` is the name of an actor or a family. */
export interface FaultHooks {
  /** Called after each step, before its effects. */
  onStep(actor: Address, step: Observation): void;
  /** Called before a stub runs, and before its result arrives. It may postpone `proceed`. */
  onInvoke(actor: Address, what: string, proceed: () => void): void;
  /** Takes over a stage, which then has no latency of its own. Returns false to leave it. */
  holds?(actor: Address, stage: StubStage): boolean;
  /** Returns the position of the option that a stub's `choose` takes. Default: a random one. */
  pick?(actor: Address, count: number): number | undefined;
  /** Replaces an actor's binding before its first start. */
  wrap?(actor: Address, binding: ActorBinding): ActorBinding;
}
