/** One step of the coordinator, as passed to the step checkers. */
import type { Answer, JobEffect, ReplyTo } from '../../../../../machines/mapreduce/effects.js';
import type { JobContext, JobEvent } from '../../../../../machines/mapreduce/job-state.js';
import type { WorkerId } from '../../../../../machines/mapreduce/messages.js';
import type { LiveAttempt, TaskState } from '../../../../../machines/mapreduce/task.js';

export interface JobStep {
  readonly event: JobEvent;
  readonly was: JobContext;
  readonly is: JobContext;
  readonly effects: readonly JobEffect[];
}

export type EventOf<T extends JobEvent['type']> = Extract<JobEvent, { type: T }>;

export function tasksOf({ maps, reduces }: JobContext): readonly TaskState[] {
  return [...maps, ...reduces];
}

/** What that life of a worker runs. */
export function attemptOf(
  job: JobContext,
  { worker, incarnation }: WorkerId,
): LiveAttempt | undefined {
  return tasksOf(job)
    .flatMap(({ context }) => context.live)
    .find((it) => it.worker === worker && it.incarnation === incarnation);
}

/** The worker that an event comes from, or tells of. */
export function workerOf(event: JobEvent): WorkerId | undefined {
  if (event.type === 'workerLost') return event.worker;
  return 'call' in event ? event.call : undefined;
}

export function answerTo(
  { effects }: JobStep,
  { address, correlation }: ReplyTo,
): Answer | undefined {
  for (const it of effects) {
    if (it.type !== 'reply') continue;
    if (it.replyTo.address === address && it.replyTo.correlation === correlation) return it.answer;
  }
  return undefined;
}

/** How often that was counted in this step. */
export function counted({ was, is }: JobStep, name: keyof JobContext['tally']): number {
  return is.tally[name] - was.tally[name];
}
