/**
 * Invariants of a MapReduce worker and of the coordinator's response to one event. They depend on
 * time or on a call, so they cannot be checked from the state alone.
 */
import type { JobSnapshot } from '../../../../machines/mapreduce/invariants.js';
import type { JobContext, JobEvent } from '../../../../machines/mapreduce/job-state.js';
import type { MrWorkerContext } from '../../../../machines/mapreduce/mr-worker.js';
import type { LiveAttempt } from '../../../../machines/mapreduce/task.js';
import { type EventOf, tasksOf } from './mapreduce-steps/step.js';

export interface MrWorkerSnapshot {
  readonly value: unknown;
  readonly context: MrWorkerContext;
}

/** Stated here again, so that a slip in the machine's own constant is seen. */
export const TRIES_ALLOWED = 10;

/** What is wrong with a worker, or undefined. */
export function checkWorker({ value, context }: MrWorkerSnapshot): string | undefined {
  const { assignment, isBeatOut, report, tries } = context;
  if ((assignment !== null) !== (value === 'running')) return `has ${assignment?.id ?? 'nothing'}`;
  if (isBeatOut && value !== 'running') return 'waits for news of an attempt that it has not';
  if (report !== null && value === 'running') return 'runs, and nobody has heard its last report';
  const isGone = value === 'orphaned' || value === 'dismissed';
  return tries >= TRIES_ALLOWED && !isGone ? `goes on after ${tries} calls in vain` : undefined;
}

/** What is wrong with a step of the coordinator, or undefined. */
export function checkEvent(
  { context: before }: JobSnapshot,
  event: { readonly type: string },
  { context: after }: JobSnapshot,
): string | undefined {
  const { type } = event as JobEvent;
  if (after.ended !== null) return undefined;
  if (type === 'sweepDue') return checkSweep(before, event as EventOf<'sweepDue'>, after);
  return type === 'taskAsked'
    ? checkRepeated(before, event as EventOf<'taskAsked'>, after)
    : undefined;
}

/** An attempt ends after twice the time-out without progress, and neither before nor later. */
function checkSweep(
  before: JobContext,
  { now }: EventOf<'sweepDue'>,
  after: JobContext,
): string | undefined {
  const isLate = (it: LiveAttempt) => now - it.progressAt >= 2 * after.spec.taskTimeoutMicros;
  const tasks = tasksOf(after);
  for (const [at, { context }] of tasksOf(before).entries()) {
    const live = tasks[at]?.context.live ?? [];
    const wrong = context.live.find((it) => isLate(it) === live.some(({ id }) => id === it.id));
    if (wrong !== undefined) return `${wrong.id} was ended too early, or not in time`;
  }
  return undefined;
}

/** Who asks again has not heard the answer: it keeps what it was given. */
function checkRepeated(
  before: JobContext,
  { call }: EventOf<'taskAsked'>,
  after: JobContext,
): string | undefined {
  const known = before.workers[call.worker];
  const isRepeated =
    known?.incarnation === call.incarnation && known.sequence === call.sequence && !known.isGone;
  if (!isRepeated || known.attempt === null || before.mapsDone < before.maps.length)
    return undefined;
  const isLive = (context: JobContext) => {
    return tasksOf(context).some((it) => it.context.live.some(({ id }) => id === known.attempt));
  };
  const isKept = !isLive(before) || isLive(after);
  return isKept ? undefined : `${call.worker} asked again and lost ${known.attempt}`;
}
