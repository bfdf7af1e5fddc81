/** Injected bugs for the `mapreduce` scenario. */
import { coordinatorActor } from '../../../../actors/mapreduce/coordinator-actor.js';
import { mrWorkerActor } from '../../../../actors/mapreduce/mr-worker-actor.js';
import type { JobEffect } from '../../../../machines/mapreduce/effects.js';
import { jobMachine } from '../../../../machines/mapreduce/job.js';
import type { JobContext, JobEvent } from '../../../../machines/mapreduce/job-state.js';
import { mrWorkerMachine } from '../../../../machines/mapreduce/mr-worker.js';
import { answerProgress, loseWorker } from '../../../../machines/mapreduce/workers.js';
import { reducerFor } from '../../../../machines/reducer.js';
import type { World } from '../scenario.js';

export const MAPREDUCE_BUGS = {
  'reads-unchecked': {
    what: 'a reduce treats missing or corrupt map output as empty',
    caughtBy: ['S24'],
  },
  'reports-before-rename': {
    what: 'a worker reports a reduce as done before its output is complete',
    caughtBy: ['S25'],
  },
  'commits-early': {
    what: 'the client commits partial output as soon as the reduce phase starts',
    caughtBy: ['S24'],
  },
  'buries-the-next-life': {
    what: "a late report of a worker's crash is applied to the restarted worker",
    caughtBy: ['S47'],
  },
  'progress-unnoted': {
    what: 'a progress report does not reset the timeout of its attempt',
    caughtBy: ['S48'],
  },
  'any-attempt-is-mine': {
    what: 'a worker treats the late result of an abandoned attempt as the current one',
    caughtBy: ['S49'],
  },
};

const on = reducerFor<JobContext, JobEvent, JobEffect>();

const loseAnyIncarnation = on('workerLost', (context, event) => {
  const { worker } = event.worker;
  const { incarnation } = context.workers[worker] ?? event.worker;
  return loseWorker(context, { ...event, worker: { worker, incarnation } });
});

const noteNoProgress = on('progressReported', (context, event) => {
  const [next, effects] = answerProgress(context, event);
  return [next.tally === context.tally ? context : next, effects];
});

export function coordinatorIn(world: World): typeof coordinatorActor {
  const actions = {
    ...(world.hasBug('buries-the-next-life') && { loseWorker: loseAnyIncarnation }),
    ...(world.hasBug('progress-unnoted') && { answerProgress: noteNoProgress }),
  };
  if (Object.keys(actions).length === 0) return coordinatorActor;
  return { ...coordinatorActor, machine: jobMachine.provide({ actions }) };
}

export function workerIn(world: World): typeof mrWorkerActor {
  if (!world.hasBug('any-attempt-is-mine')) return mrWorkerActor;
  const guards = { isCurrentAttempt: () => true };
  return { ...mrWorkerActor, machine: mrWorkerMachine.provide({ guards }) };
}
