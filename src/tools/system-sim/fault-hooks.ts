/** The events of a run at which faults can be injected. */
import type { Observation } from '../../../actors/actor.js';
import type { Address } from '../../../actors/ports.js';
import type { ActorBinding } from '../../runtime/host/binding.js';
import type { SystemActor } from '../../services/system/define.js';
import { policyOf } from '../../services/system/promise-options.js';
import type { InvokeSlots } from '../../services/system/stepping/stepper.js';
import { invokeText } from './words.js';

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
  /** Called before an attempt with a timeout starts. It may postpone `proceed`. */
  onAttempt?(actor: Address, invoke: string, proceed: () => void): void;
  /** Takes over a stage, which then has no latency of its own. Returns false to leave it. */
  holds?(actor: Address, stage: StubStage): boolean;
  /** Returns the position of the option that a stub's `choose` takes. Default: a random one. */
  pick?(actor: Address, count: number): number | undefined;
  /** Replaces an actor's binding before its first start. */
  wrap?(actor: Address, binding: ActorBinding): ActorBinding;
}

/** Returns slots without a limit, which pass each attempt with a timeout to `onAttempt`. */
export function lateAttempts(faults: FaultHooks, actor: Address, spec: SystemActor): InvokeSlots {
  return {
    limitOf: (invoke) => (policyOf(spec, invoke)?.timeoutMs ? invokeText(invoke) : undefined),
    acquire: (invoke, _, onGrant) => {
      faults.onAttempt?.(actor, invoke, onGrant);
      // The driver ignores the grant for an invoke that has stopped.
      return () => {};
    },
  };
}
