/** A replica of the shard controller. */

import { controllerWork, type LoadOptions } from '../../../../actors/mover/balancer.js';
import type { RsmSpawnInput } from '../../../../actors/rsm/rsm-actor.js';
import { ControllerMachine } from '../../../../actors/shards/controller-machine.js';
import type { ActorBinding } from '../../../runtime/host/binding.js';
import { CONTROLLER_DELAY_MS } from './failure-hints.js';
import { workingReplicaBinding } from './replica-node.js';

export interface ControllerReplicaInput extends RsmSpawnInput {
  readonly shards: number;
  readonly mover: LoadOptions;
}

/**
 * Syncs the log after every command, even if `fsync` is off. Groups act on the controller's
 * decisions, so a decision must be durable before any group can see it.
 */
class SecureController extends ControllerMachine {
  readonly #secure: () => void;

  constructor(shards: number, secure: () => void) {
    super({ shards });
    this.#secure = secure;
  }

  override apply(command: Uint8Array): Uint8Array {
    const result = super.apply(command);
    this.#secure();
    return result;
  }
}

/** The `BindingFactory` of a controller replica. */
export function actor(input: unknown): ActorBinding {
  const { shards, mover } = input as ControllerReplicaInput;
  const binding = workingReplicaBinding(input, ({ thread }) => {
    const machine = new SecureController(shards, () => thread?.secureLog());
    return { machine, work: controllerWork(machine, mover), hintDelayMs: CONTROLLER_DELAY_MS };
  });
  return { ...binding, isMostlyIdle: true };
}
