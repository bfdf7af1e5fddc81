/** Finds the actions that undo all faults of a run. */
import type { SimAction } from '../../sim/index.js';
import { hasCrashed } from './actor-state.js';
import { coordinatorAt, type Moment } from './reach.js';
import { isCoordinator, isWorker, outcomeOf } from './tasks.js';

/** Restores all links, resumes the paused actors, and restarts the crashed ones. */
export function healingActions({ recording, position }: Moment): SimAction[] {
  const job = coordinatorAt({ recording, position });
  const hasEnded = outcomeOf(job) !== undefined;
  const needsWorkers = recording.isSimulated && !hasEnded;
  const workers = recording.builtInActors.filter(isWorker);
  const actions = recording.actors.flatMap((actor): SimAction[] => {
    const state = recording.stateOf(actor, position);
    // A restart would begin the finished job again.
    if (hasEnded && isCoordinator(actor) && hasCrashed(state)) return [];
    // A worker exits if its coordinator is gone for too long, or has finished an earlier job.
    const hasExited =
      workers.includes(actor) && (state.value === 'orphaned' || state.value === 'dismissed');
    if (hasCrashed(state) || (hasExited && needsWorkers)) return [{ type: 'restart', actor }];
    return state.status === 'paused' ? [{ type: 'resume', actor }] : [];
  });
  return [{ type: 'heal' }, ...actions];
}
