/** The replica of `bench pipeline` on worker threads, with a map as its state machine. */
import { LogCache } from '../../actors/log-cache.js';
import { replicaActor } from '../../actors/pipeline/replica-actor.js';
import type { ActorBinding } from '../../src/runtime/host/binding.js';
import { PipelineMap } from './pipeline-map.js';

export const replica: ActorBinding = {
  definition: replicaActor,
  ports: () => ({ log: new LogCache(), waiters: new Map(), stateMachine: new PipelineMap() }),
};
