/**
 * Handles the workers' requests in the coordinator. Requests may be lost, duplicated, delayed or
 * reordered, and workers may die and restart. The coordinator therefore interprets a request by its
 * incarnation, its sequence number and the assigned attempt, never by its arrival time.
 */
import { type Reduced, unchanged } from '../reducer.js';
import { assignmentOf, type Choice, chooseTask } from './assignment.js';
import type { Answer, JobEffect, ReplyTo } from './effects.js';
import { parseAttemptId } from './job-spec.js';
import {
  type JobContext,
  type JobEvent,
  phaseOf,
  tallied,
  type WorkerRecord,
  withWorker,
  workerNames,
} from './job-state.js';
import {
  changeTask,
  changeTaskOf,
  liveAttempt,
  liveAttemptOf,
  loseMapOutput,
  tasksOf,
} from './job-tasks.js';
import type { NextTask, NextTaskResult, Report, WorkerId } from './messages.js';

type Result = Reduced<JobContext, JobEffect>;
type On<T extends JobEvent['type']> = Extract<JobEvent, { type: T }>;

const NEW_INCARNATION = {
  sequence: 0,
  verdict: 'none',
  attempt: null,
  parked: null,
  isGone: false,
} as const;

export function reply(replyTo: ReplyTo, answer: Answer): JobEffect {
  return { type: 'reply', replyTo, answer };
}

/**
 * Registers this incarnation of the worker, and revokes the attempt of any earlier incarnation.
 * Returns undefined if the request comes from a dead incarnation.
 */
function admit(context: JobContext, { worker, incarnation }: WorkerId): JobContext | undefined {
  const record = context.workers[worker];
  if (record === undefined) return withWorker(context, worker, { incarnation, ...NEW_INCARNATION });
  if (record.incarnation > incarnation) return undefined;
  if (record.incarnation === incarnation) return record.isGone ? undefined : context;
  const free = release(context, record);
  return withWorker(free, worker, { incarnation, ...NEW_INCARNATION });
}

/** Revokes the worker's attempt if it is still live. */
function release(context: JobContext, record: WorkerRecord): JobContext {
  if (record.attempt === null || liveAttempt(context, record.attempt) === undefined) return context;
  const event = { type: 'attemptRevoked', attempt: record.attempt } as const;
  return changeTaskOf(context, record.attempt, event);
}

/**
 * Marks an incarnation as dead and revokes its attempt. This can happen before the worker has sent
 * its first request.
 */
export function loseWorker(context: JobContext, event: On<'workerLost'>): Result {
  const { worker, incarnation } = event.worker;
  const record = context.workers[worker];
  const isOld = record !== undefined && record.incarnation > incarnation;
  const isKnown = record?.incarnation === incarnation && record.isGone;
  if (isOld || isKnown) return unchanged(context);
  const free = record === undefined ? context : release(context, record);
  const gone = { ...NEW_INCARNATION, incarnation, isGone: true };
  return serve(tallied(withWorker(free, worker, gone), 'lostWorkers'), event.now);
}

function recordOf(context: JobContext, worker: string): WorkerRecord {
  const record = context.workers[worker];
  if (record === undefined) throw new Error(`worker '${worker}' has not been admitted`);
  return record;
}

/** Handles `workerConfig`. A restarted worker's first request revokes its previous attempt. */
export function answerConfig(context: JobContext, event: On<'configAsked'>): Result {
  const admitted = admit(context, event.call);
  if (admitted === undefined) return unchanged(tallied(context, 'staleCalls'));
  const { spec, timings } = admitted;
  const answer = reply(event.replyTo, { kind: 'workerConfigResult', body: { spec, timings } });
  const [next, effects] = serve(admitted, event.now);
  return [next, [answer, ...effects]];
}

/** Handles `nextTask`: applies the report, then assigns a task or parks the request. */
export function answerTask(context: JobContext, event: On<'taskAsked'>): Result {
  const { call, replyTo, now } = event;
  const admitted = admit(context, call);
  if (admitted === undefined) return unchanged(tallied(context, 'staleCalls'));
  const record = recordOf(admitted, call.worker);
  if (call.sequence < record.sequence) return unchanged(tallied(admitted, 'staleCalls'));
  if (call.sequence === record.sequence) return answerAgain(admitted, record, event);
  const settled = settle(admitted, call, now);
  // The worker is idle, so revoke any live attempt that it was assigned and did not report.
  const free = release(settled, record);
  const verdict = verdictOn(admitted, call);
  const parked = { replyTo, since: now };
  const { sequence, incarnation } = call;
  const asking = { incarnation, sequence, verdict, attempt: null, parked, isGone: false };
  return serve(withWorker(free, call.worker, asking), now);
}

/** Handles a duplicate `nextTask`: the reply was lost, or the network duplicated the request. */
function answerAgain(context: JobContext, record: WorkerRecord, event: On<'taskAsked'>): Result {
  const { call, replyTo, now } = event;
  const next = tallied(context, 'repeatedCalls');
  const live = liveAttempt(next, record.attempt ?? '');
  const parts = live && parseAttemptId(live.id);
  // A reduce assignment cannot be rebuilt while the output of a map is missing.
  if (parts !== undefined && (parts.kind === 'map' || phaseOf(next) !== 'map')) {
    const assignment = assignmentOf(next, parts.kind, parts.index, parts.attempt);
    return [next, [answerNext(replyTo, record, { type: 'task', assignment })]];
  }
  const parked = { replyTo, since: record.parked?.since ?? now };
  const waiting = { ...record, attempt: null, parked };
  return serve(withWorker(release(next, record), call.worker, waiting), now);
}

function verdictOn(context: JobContext, call: NextTask): NextTaskResult['previous'] {
  if (call.previous === null) return 'none';
  return liveAttemptOf(context, call, call.previous.attempt) ? 'accepted' : 'rejected';
}

/** Passes a worker's report to the task, if the attempt is assigned to that worker. */
function settle(context: JobContext, call: NextTask, now: number): JobContext {
  const report = call.previous;
  if (report === null) return context;
  if (liveAttemptOf(context, call, report.attempt) === undefined) {
    return tallied(context, 'rejectedReports');
  }
  if (report.type === 'finished') {
    const { attempt, files, counters } = report;
    const event = { type: 'attemptFinished', now, attempt, files, counters } as const;
    return changeTaskOf(context, attempt, event);
  }
  return settleFailure(context, report);
}

function settleFailure(context: JobContext, report: Report & { type: 'failed' }): JobContext {
  const { attempt, failure } = report;
  if (failure.kind !== 'inputLost') {
    return changeTaskOf(context, attempt, { type: 'attemptFailed', attempt, failure });
  }
  // The failure counts against the map whose output is lost, not against this reduce.
  const revoked = changeTaskOf(context, attempt, { type: 'attemptRevoked', attempt });
  return loseMapOutput(revoked, failure.lostMap, failure);
}

function answerNext(
  replyTo: ReplyTo,
  { sequence, verdict }: WorkerRecord,
  next: NextTaskResult['next'],
): JobEffect {
  const body = { sequence, previous: verdict, next };
  return reply(replyTo, { kind: 'nextTaskResult', body });
}

/** Assigns available tasks to the parked workers, starting with the one that has waited longest. */
export function serve(context: JobContext, now: number): Result {
  let next = context;
  const effects: JobEffect[] = [];
  for (const worker of waiting(context)) {
    const choice = chooseTask(next, now);
    if (choice === undefined) break;
    const [given, effect] = give(next, worker, choice, now);
    next = given;
    effects.push(effect);
  }
  return [next, effects];
}

/** A worker whose `nextTask` request is waiting for a task. */
interface ParkedWorker extends NonNullable<WorkerRecord['parked']> {
  readonly name: string;
  readonly record: WorkerRecord;
}

function waiting(context: JobContext): readonly ParkedWorker[] {
  const parked: ParkedWorker[] = [];
  for (const name of workerNames(context)) {
    const record = recordOf(context, name);
    if (record.parked !== null) parked.push({ name, record, ...record.parked });
  }
  return parked.sort((a, b) => a.since - b.since);
}

function give(
  context: JobContext,
  { name, record, replyTo }: ParkedWorker,
  { kind, index, reason }: Choice,
  now: number,
): readonly [JobContext, JobEffect] {
  const { incarnation } = record;
  const { epoch } = context;
  const event = { type: 'attemptAssigned', now, worker: name, incarnation, epoch } as const;
  const changed = changeTask(context, kind, index, event);
  const number = tasksOf(changed, kind)[index]?.context.attemptsCount ?? 0;
  const assignment = assignmentOf(changed, kind, index, number);
  const served = { ...record, attempt: assignment.id, parked: null };
  const next = tallied(withWorker(changed, name, served), ...tallyNamesOf(reason));
  return [next, answerNext(replyTo, record, { type: 'task', assignment })];
}

function tallyNamesOf(reason: Choice['reason']): readonly ('attempts' | 'reissues' | 'backups')[] {
  if (reason === 'overdue') return ['attempts', 'reissues'];
  return reason === 'slow' ? ['attempts', 'backups'] : ['attempts'];
}

/** Tells workers parked for `parkMicros` to ask again, before their requests time out. */
export function unpark(context: JobContext, now: number): Result {
  let next = context;
  const effects: JobEffect[] = [];
  const { parkMicros } = context.timings;
  for (const { name, record, replyTo, since } of waiting(context)) {
    if (now - since < parkMicros) continue;
    const micros = Math.trunc(parkMicros / 10);
    effects.push(answerNext(replyTo, record, { type: 'wait', micros }));
    next = withWorker(next, name, { ...record, parked: null });
  }
  return [next, effects];
}

/** Handles `taskProgress`. Only the assigned worker can keep an attempt alive. */
export function answerProgress(context: JobContext, event: On<'progressReported'>): Result {
  const { call, replyTo, now } = event;
  const admitted = admit(context, call);
  if (admitted === undefined) return unchanged(tallied(context, 'staleCalls'));
  const { attempt, progress } = call;
  const isLive = liveAttemptOf(admitted, call, attempt) !== undefined;
  const verdict = isLive ? 'continue' : 'abort';
  const answer = reply(replyTo, { kind: 'taskProgressResult', body: { attempt, verdict } });
  if (!isLive) return [admitted, [answer]];
  const news = { type: 'attemptProgressed', now, attempt, progress } as const;
  return [changeTaskOf(admitted, attempt, news), [answer]];
}

/** After the job has ended, answers every `nextTask` with `terminate`. */
export function terminateCaller(context: JobContext, event: On<'taskAsked'>): Result {
  const { call, replyTo } = event;
  const { incarnation, sequence } = call;
  const known = context.workers[call.worker];
  const isRepeated = known?.incarnation === incarnation && known.sequence === sequence;
  const late = call.previous === null ? 'none' : 'rejected';
  const verdict = isRepeated ? known.verdict : late;
  const record = { ...NEW_INCARNATION, incarnation, sequence, verdict };
  const answer = answerNext(replyTo, record, { type: 'terminate' });
  return [tallied(context, 'terminations'), [answer]];
}

/** When the job ends, answers all parked requests with `terminate`. */
export function terminateWaiting(context: JobContext): Result {
  let next = context;
  const effects: JobEffect[] = [];
  for (const { name, record, replyTo } of waiting(context)) {
    effects.push(answerNext(replyTo, record, { type: 'terminate' }));
    next = tallied(withWorker(next, name, { ...record, parked: null }), 'terminations');
  }
  return [next, effects];
}

/** After the job has ended, answers every heartbeat with `abort`. */
export function abortCaller(context: JobContext, event: On<'progressReported'>): Result {
  const body = { attempt: event.call.attempt, verdict: 'abort' } as const;
  return [context, [reply(event.replyTo, { kind: 'taskProgressResult', body })]];
}
