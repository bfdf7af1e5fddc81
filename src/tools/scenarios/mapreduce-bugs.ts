/** Injected bugs for the `mapreduce` scenario. */
import { coordinatorActor } from '../../../actors/mapreduce/coordinator-actor.js';
import { mrWorkerActor } from '../../../actors/mapreduce/mr-worker-actor.js';
import type { TaskAttempt, TasksPort } from '../../../actors/mapreduce/tasks-port.js';
import type { JobEffect } from '../../../machines/mapreduce/effects.js';
import { jobMachine } from '../../../machines/mapreduce/job.js';
import type { JobContext, JobEvent } from '../../../machines/mapreduce/job-state.js';
import { mrWorkerMachine } from '../../../machines/mapreduce/mr-worker.js';
import { answerProgress, loseWorker } from '../../../machines/mapreduce/workers.js';
import { reducerFor } from '../../../machines/reducer.js';
import type { World } from '../sim/scenario.js';
import type { SimFiles } from './mapreduce-files.js';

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
  'reads-every-attempt': {
    what: 'a reduce reads the files of all attempts of a map, and not only those of the winner',
    caughtBy: ['S24'],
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

/** Returns a worker's port, with the run's bug if that is in the port. */
export function tasksIn(world: World, port: TasksPort, files: SimFiles): TasksPort {
  if (!world.hasBug('reads-every-attempt')) return port;
  const start = (attempt: TaskAttempt): void => {
    if (!('inputs' in attempt)) port.start(attempt);
    else port.start({ ...attempt, inputs: files.allFor(attempt.task) });
  };
  return { ...port, start };
}

export function workerIn(world: World): typeof mrWorkerActor {
  if (!world.hasBug('any-attempt-is-mine')) return mrWorkerActor;
  const guards = { isCurrentAttempt: () => true };
  return { ...mrWorkerActor, machine: mrWorkerMachine.provide({ guards }) };
}
