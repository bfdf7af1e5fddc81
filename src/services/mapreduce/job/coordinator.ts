/** The module that a thread loads to run a job's coordinator. */
import { AttemptLog } from '../../../../actors/mapreduce/attempt-log.js';
import { coordinatorActor } from '../../../../actors/mapreduce/coordinator-actor.js';
import type { JobContext } from '../../../../machines/mapreduce/job-state.js';
import type { ActorBinding } from '../../../runtime/host/binding.js';

export const actor: ActorBinding = {
  definition: coordinatorActor,
  ports: ({ thread }) => {
    const attempts = new AttemptLog();
    thread?.onTurn((state, now) => attempts.step((state as { context: JobContext }).context, now));
    thread?.onShow(() => attempts.show());
    return {};
  },
};
