/** A replica of a job's coordinator. */
import {
  ReplicatedJob,
  type ReplicatedJobInput,
} from '../../../../actors/mapreduce/replicated-job.js';
import type { RsmSpawnInput } from '../../../../actors/rsm/rsm-actor.js';
import type { ActorBinding } from '../../../runtime/host/binding.js';
import { replicaBinding } from '../../../store/replicas/thread/replica-node.js';

export interface CoordinatorReplicaInput extends RsmSpawnInput {
  readonly job: ReplicatedJobInput;
}

/** The replica's `BindingFactory`. */
export function actor(input: unknown): ActorBinding {
  const { job } = input as CoordinatorReplicaInput;
  return replicaBinding(input, () => new ReplicatedJob(job));
}
