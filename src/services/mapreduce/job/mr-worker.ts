/** The module that a thread loads to run a worker. Attempts run in a separate thread or process. */
import { mrWorkerActor } from '../../../../actors/mapreduce/mr-worker-actor.js';
import type { ActorBinding } from '../../../runtime/host/binding.js';
import { PiscinaTasks } from '../attempt/piscina-tasks.js';

export const actor: ActorBinding = {
  definition: mrWorkerActor,
  ports: (context) => ({ tasks: new PiscinaTasks(context) }),
};
