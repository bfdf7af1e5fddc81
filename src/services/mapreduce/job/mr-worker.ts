/** The module that a thread loads to run a worker. Attempts run in a separate thread or process. */
import { type MrWorkerSpawn, mrWorkerActor } from '../../../../actors/mapreduce/mr-worker-actor.js';
import type { ActorBinding } from '../../../runtime/host/binding.js';
import { PiscinaTasks } from '../attempt/piscina-tasks.js';
import type { JobEnvironment } from '../job-environment.js';

/** The environment may hold secrets, so it is not part of `JobSpec`, which is sent and stored. */
export interface WorkerInput extends MrWorkerSpawn {
  readonly environment: JobEnvironment;
}

export const actor: ActorBinding = {
  definition: mrWorkerActor,
  ports: (context) => {
    const { environment } = context.input as WorkerInput;
    return { tasks: new PiscinaTasks(context, { environment }) };
  },
};
