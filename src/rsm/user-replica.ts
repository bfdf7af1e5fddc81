/** A replica of a user's state machine, which is imported in the replica's thread. */
import type { RsmSpawnInput } from '../../actors/rsm/rsm-actor.js';
import type { ActorBinding } from '../host/binding.js';
import { loadStateMachine } from './plain-machine.js';
import { replicaBinding } from './replica-node.js';
import { SnapshotCheckedMachine } from './snapshot-check.js';

export interface UserReplicaInput extends RsmSpawnInput {
  readonly stateMachine: string;
}

/** The `BindingFactory` of such a replica. */
export async function actor(input: unknown): Promise<ActorBinding> {
  const create = await loadStateMachine((input as UserReplicaInput).stateMachine);
  return replicaBinding(input, () => new SnapshotCheckedMachine(create));
}
