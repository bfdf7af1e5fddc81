/**
 * Describes the steps of a MapReduce coordinator and its workers in terms of tasks and attempts.
 * Polls that change nothing have no description.
 */
import type { Observation } from '../../../../actors/actor.js';
import type { MrWorkerEffect } from '../../../../machines/mapreduce/effects.js';
import type { JobSnapshot } from '../../../../machines/mapreduce/invariants.js';
import {
  type JobContext,
  type JobEvent,
  phaseOf,
} from '../../../../machines/mapreduce/job-state.js';
import type { MrWorkerContext, MrWorkerEvent } from '../../../../machines/mapreduce/mr-worker.js';
import type { TaskContext } from '../../../../machines/mapreduce/task.js';
import { millis } from '../choices.js';
import { type Description, described, type Facts, WEIGHT } from './diagram.js';
import type { Focus } from './focus.js';

const { routine, minor, normal, major } = WEIGHT;

export const ATTEMPTS_LEGEND = 'm3.1: attempt 1 of map task 3. r0.2: attempt 2 of reduce task 0.';

type WorkerSnapshot = { readonly value: unknown; readonly context: MrWorkerContext };

export function jobText(job: JobContext): string {
  const { maps, reduces, mapsDone, reducesDone } = job;
  return `${mapsDone} of ${maps.length} maps and ${reducesDone} of ${reduces.length} reduces done`;
}

export function describeCoordinatorStep(step: Observation, focus: Focus): Description | undefined {
  const event = step.event as JobEvent;
  const was = (step.before as JobSnapshot).context;
  const now = (step.after as JobSnapshot).context;
  const facts = [...jobFacts(was, now, 'call' in event ? event.call.worker : undefined)];
  if (event.type === 'progressReported' && focus.heartbeats) {
    const live = [...now.maps, ...now.reduces].flatMap(({ context }) => context.live);
    const since = live.find(({ id }) => id === event.call.attempt)?.progressAt;
    if (since !== undefined) facts.push([minor, `counts its timeout from ${millis(since)}`]);
  }
  if (facts.length === 0) return undefined;
  const from = 'replyTo' in event ? event.replyTo.address : undefined;
  return { ...described(coordinatorInput(event), facts), from };
}

function coordinatorInput(event: JobEvent): string {
  switch (event.type) {
    case 'configAsked':
      return `registers ${event.call.worker}`;
    case 'taskAsked': {
      const { worker, previous } = event.call;
      if (previous === null) return `is asked for a task by ${worker}`;
      return `learns that ${previous.attempt} ${previous.type}`;
    }
    case 'progressReported': {
      const { bytes, records, pairs } = event.call.progress;
      return `gets a heartbeat of ${event.call.attempt} (progress ${bytes + records + pairs})`;
    }
    case 'workerLost':
      return `learns that incarnation ${event.worker.incarnation} of ${event.worker.worker} died`;
    case 'sweepDue':
      return 'checks its timeouts';
    case 'statusAsked':
      return 'is asked for its status';
    case 'outputCommitted':
      return 'learns that the output is committed';
    case 'commitFailed':
      return `learns that the commit failed (${event.message})`;
    case 'jobCancelled':
      return 'is asked to cancel the job';
  }
}

/** The changes to a job. An assignment does not name the `caller`, which the arrow shows. */
export function* jobFacts(was: JobContext, now: JobContext, caller?: string): Facts {
  if (was === now) return;
  for (const [name, { isGone, incarnation }] of Object.entries(now.workers)) {
    const old = was.workers[name];
    if (isGone && !(old?.isGone && old.incarnation === incarnation)) {
      yield [major, `marks incarnation ${incarnation} of ${name} as dead`];
    } else if (incarnation > (old?.incarnation ?? 1)) {
      yield [major, `records incarnation ${incarnation} of ${name}`];
    }
  }
  if (now.tally.rejectedReports > was.tally.rejectedReports) yield [normal, 'rejects the report'];
  const previous = [...was.maps, ...was.reduces];
  const tasks = [...now.maps, ...now.reduces].map(({ context }, at) => {
    return { old: previous[at]?.context as TaskContext, task: context };
  });
  for (const { old, task } of tasks) yield* outcomeFacts(old, task);
  if (now.ended !== was.ended) yield [major, `ends the job as ${now.ended}`];
  else if (phaseOf(now) !== phaseOf(was)) yield [major, `enters the ${phaseOf(now)} phase`];
  for (const { old, task } of tasks) {
    for (const { id, worker, isBackup } of task.live) {
      if (old.live.some((it) => it.id === id)) continue;
      const to = worker === caller ? '' : ` to ${worker}`;
      yield isBackup ? [normal, `assigns backup ${id}${to}`] : [minor, `assigns ${id}${to}`];
    }
  }
}

function* outcomeFacts(was: TaskContext, now: TaskContext): Facts {
  if (was.winner?.id !== now.winner?.id) {
    if (was.winner !== null) yield [major, `discards the output of ${was.winner.id}`];
    if (now.winner !== null) yield [minor, `accepts ${now.winner.id}`];
  }
  for (const { id } of was.live) {
    if (id === now.winner?.id || now.live.some((it) => it.id === id)) continue;
    yield [normal, `abandons ${id}`];
  }
  if (now.failuresCount > was.failuresCount) {
    yield [normal, `counts failure ${now.failuresCount} of ${now.kind} task ${now.index}`];
  }
  if (now.skip.length > was.skip.length) yield [major, 'skips a bad record from now on'];
}

export function describeWorkerStep(step: Observation): Description | undefined {
  const event = step.event as MrWorkerEvent;
  const was = (step.before as WorkerSnapshot).context;
  const facts = [...workerFacts(step)];
  const reply = (input: string) => ({ ...described(input, facts), from: was.coordinator });
  if (facts.length === 0) return undefined;
  switch (event.type) {
    case 'taskGiven':
      return reply('gets a task');
    case 'waitTold':
      return reply('gets no task');
    case 'terminateTold':
      return reply('learns that the job has ended');
    case 'attemptCancelled':
      return reply(`is asked to abort ${event.attempt}`);
    case 'attemptFinished':
      return described(`sees ${event.attempt} finish`, facts);
    case 'attemptFailed':
      return described(`sees ${event.attempt} fail (${event.failure.message})`, facts);
    case 'callUnanswered':
      return described('gets no reply from the coordinator', facts);
    default:
      return described(`gets ${event.type}`, facts);
  }
}

function* workerFacts({ before, after, effects }: Observation): Facts {
  const { value: state, context: was } = before as WorkerSnapshot;
  const { value, context: now } = after as WorkerSnapshot;
  for (const effect of effects as readonly MrWorkerEffect[]) {
    if (effect.type === 'abortAttempt') yield [normal, `aborts ${effect.attempt}`];
    else if (effect.type === 'startAttempt') yield [routine, `starts ${effect.assignment.id}`];
  }
  if (now.report !== null && now.report !== was.report) {
    const running = was.assignment?.id;
    if (running !== now.report.attempt) yield [major, `reports it, although it runs ${running}`];
    else yield [now.report.type === 'failed' ? normal : routine, 'reports it'];
  }
  if (now.tries > was.tries) yield [minor, 'retries'];
  if (value !== state && value === 'dismissed') yield [routine, 'exits'];
  if (value !== state && value === 'orphaned') yield [major, 'gives up and exits'];
}
