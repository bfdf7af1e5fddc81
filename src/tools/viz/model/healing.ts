/** Finds the actions that undo all faults of a run. */
import type { SimAction } from '../../sim/index.js';
import { hasCrashed } from './actor-state.js';
import type { Moment } from './reach.js';
import { isCoordinator, isWorker, outcomeOf } from './tasks.js';

/** Restores all links, resumes the paused actors, and restarts the crashed ones. */
export function healingActions({ recording, position }: Moment): SimAction[] {
  const job = recording.stateOf(recording.actors.find(isCoordinator) ?? '', position);
  const needsWorkers =
    recording.isSimulated && !recording.isUserSystem && outcomeOf(job.snapshot) === undefined;
  const actions = recording.actors.flatMap((actor): SimAction[] => {
    const state = recording.stateOf(actor, position);
    // A worker exits if its coordinator is gone for too long, or has finished an earlier job.
    const hasExited =
      isWorker(actor) && (state.value === 'orphaned' || state.value === 'dismissed');
    if (hasCrashed(state) || (hasExited && needsWorkers)) return [{ type: 'restart', actor }];
    return state.status === 'paused' ? [{ type: 'resume', actor }] : [];
  });
  return [{ type: 'heal' }, ...actions];
}
