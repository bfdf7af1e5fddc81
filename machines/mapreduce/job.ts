/**
 * The coordinator's chart, which tracks the phase of the job: map, reduce, commit and ended. Each
 * task has its own chart (`task.ts`), and `workers.ts` handles the workers' requests.
 *
 * The phases are barriers over all the task charts, so their transitions are eventless. One request
 * can change several tasks, and a job without input passes the first barrier before any event.
 *
 * The coordinator keeps replying after the job has ended, so that every worker is told to exit and
 * a client can retry a lost request. In a successful job, workers exit only after the output is
 * committed.
 */
import { setup } from 'xstate';
import { BOUNDED, type Reduced, reducerFor } from '../reducer.js';
import type { JobEffect } from './effects.js';
import {
  initialJob,
  type JobContext,
  type JobEvent,
  type JobInput,
  phaseOf,
  sweepMicros,
} from './job-state.js';
import { answerStatus } from './job-status.js';
import { changeTask } from './job-tasks.js';
import {
  abortCaller,
  answerConfig,
  answerProgress,
  answerTask,
  loseWorker,
  serve,
  terminateCaller,
  terminateWaiting,
  unpark,
} from './workers.js';

type Result = Reduced<JobContext, JobEffect>;

interface JobTypes {
  context: JobContext;
  events: JobEvent;
  emitted: JobEffect;
  input: JobInput;
  tags: 'ended';
}

const on = reducerFor<JobContext, JobEvent, JobEffect>();

export const jobMachine = setup({
  types: {} as JobTypes,
  guards: {
    hasFailed: ({ context }) => context.failure !== null,
    isMapPhase: ({ context }) => phaseOf(context) === 'map',
    isReducePhase: ({ context }) => phaseOf(context) === 'reduce',
    isCommitPhase: ({ context }) => phaseOf(context) === 'commit',
  },
  actions: {
    armSweep: on('*', armSweep),
    beginPhase: on('*', beginPhase),
    clockMap: on('*', (context, event) => clock(context, event, 'map')),
    clockReduce: on('*', (context, event) => clock(context, event, 'reduce')),
    clockCommit: on('*', (context, event) => clock(context, event, 'commit')),
    answerConfig: on('configAsked', answerConfig),
    answerTask: on('taskAsked', answerTask),
    answerProgress: on('progressReported', answerProgress),
    answerStatus: on('statusAsked', answerStatus),
    loseWorker: on('workerLost', loseWorker),
    sweep: on('sweepDue', sweep),
    noteCommitFailure: on('commitFailed', (context, event) => [
      { ...context, failure: { message: event.message, cause: null } },
      [],
    ]),
    noteSuccess: on('*', (context) => [{ ...context, ended: 'succeeded' }, []]),
    noteFailure: on('*', (context) => [{ ...context, ended: 'failed' }, []]),
    noteCancellation: on('*', (context) => [{ ...context, ended: 'cancelled' }, []]),
    disarmSweep: on('*', (context) => [context, [{ type: 'cancelTimer', timer: 'sweep' }]]),
    terminateWaiting: on('*', terminateWaiting),
    terminateCaller: on('taskAsked', terminateCaller),
    abortCaller: on('progressReported', abortCaller),
  },
}).createMachine({
  id: 'job',
  meta: { labels: 'descriptions' },
  description: 'The coordinator of a MapReduce job: tracks its tasks, workers and outcome.',
  options: BOUNDED,
  initial: 'working',
  context: ({ input }) => initialJob(input),
  on: {
    configAsked: { actions: 'answerConfig' },
    statusAsked: { actions: 'answerStatus' },
  },
  states: {
    working: {
      description: 'Assigns tasks to workers and records their results.',
      meta: { source: 'MapReduce §3.1', timers: { sweep: 'T/20' } },
      initial: 'mapping',
      entry: 'armSweep',
      exit: 'disarmSweep',
      always: { description: 'task fails permanently', guard: 'hasFailed', target: 'ended.failed' },
      on: {
        taskAsked: { actions: 'answerTask' },
        progressReported: { actions: 'answerProgress' },
        workerLost: { actions: 'loseWorker' },
        sweepDue: { actions: 'sweep' },
        jobCancelled: { description: 'client cancels', target: 'ended.cancelled' },
      },
      states: {
        mapping: {
          description: 'At least one map task is unfinished, or its output was lost.',
          meta: { source: 'MapReduce §3.1 steps 2-4; §3.3' },
          entry: 'beginPhase',
          exit: 'clockMap',
          always: [
            { description: 'all maps done', guard: 'isReducePhase', target: 'reducing' },
            { description: 'all tasks done', guard: 'isCommitPhase', target: 'committing' },
          ],
        },
        reducing: {
          description: 'All maps have finished, and at least one reduce task is unfinished.',
          meta: { source: 'MapReduce §3.1 steps 5-6' },
          entry: 'beginPhase',
          exit: 'clockReduce',
          always: [
            { description: 'map output lost', guard: 'isMapPhase', target: 'mapping' },
            { description: 'all reduces done', guard: 'isCommitPhase', target: 'committing' },
          ],
        },
        committing: {
          description: 'All tasks have finished. The client renames the output to its final names.',
          meta: { source: 'docs/inside/mapreduce.md#data' },
          entry: 'beginPhase',
          exit: 'clockCommit',
          on: {
            outputCommitted: { description: 'output is committed', target: '#job.ended.succeeded' },
            commitFailed: {
              description: 'commit fails',
              target: '#job.ended.failed',
              actions: 'noteCommitFailure',
            },
          },
        },
      },
    },
    ended: {
      description: 'Tells each worker to exit, and reports the outcome to the client.',
      meta: { source: 'MapReduce §3.1 step 7' },
      tags: 'ended',
      initial: 'succeeded',
      entry: 'terminateWaiting',
      on: {
        taskAsked: { actions: 'terminateCaller' },
        progressReported: { actions: 'abortCaller' },
      },
      states: {
        succeeded: {
          description: 'The output is committed.',
          meta: { source: 'docs/inside/mapreduce.md#data' },
          entry: 'noteSuccess',
        },
        failed: {
          description: 'A task failed permanently, or the output could not be committed.',
          meta: { source: 'docs/inside/mapreduce.md#tasks-and-attempts' },
          entry: 'noteFailure',
        },
        cancelled: {
          description: 'The client cancelled the job.',
          meta: { source: 'docs/inside/mapreduce.md#tasks-and-attempts' },
          entry: 'noteCancellation',
        },
      },
    },
  },
});

/** Returns the event's time. The machine's initial event has none. */
function nowOf(context: JobContext, event: JobEvent): number {
  return 'now' in event ? event.now : context.phaseSince;
}

function armSweep(context: JobContext): Result {
  return [context, [{ type: 'setTimer', timer: 'sweep', delayMicros: sweepMicros(context.spec) }]];
}

/** Starts timing a phase, and assigns its tasks to the parked workers. */
function beginPhase(context: JobContext, event: JobEvent): Result {
  const now = nowOf(context, event);
  return serve({ ...context, phaseSince: now }, now);
}

function clock(
  context: JobContext,
  event: JobEvent,
  phase: keyof JobContext['wallMicros'],
): Result {
  const spent = nowOf(context, event) - context.phaseSince;
  const wallMicros = { ...context.wallMicros, [phase]: context.wallMicros[phase] + spent };
  return [{ ...context, wallMicros }, []];
}

/** Ends overdue attempts, assigns available tasks, and releases workers parked for too long. */
function sweep(context: JobContext, event: Extract<JobEvent, { type: 'sweepDue' }>): Result {
  const { now } = event;
  let next = context;
  for (const kind of ['map', 'reduce'] as const) {
    const tasks = kind === 'map' ? next.maps : next.reduces;
    for (const task of tasks) {
      if (task.value !== 'running') continue;
      next = changeTask(next, kind, task.context.index, { type: 'deadlinePassed', now });
    }
  }
  const [served, given] = serve(next, now);
  const [left, told] = unpark(served, now);
  const [armed, timers] = armSweep(left);
  return [armed, [...given, ...told, ...timers]];
}
