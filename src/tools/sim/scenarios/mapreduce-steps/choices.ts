/**
 * S48: the worker that has waited longest gets the most urgent task. That is the first idle task,
 * else the one stalled longest, else the oldest slow one. A reduce receives exactly the non-empty
 * sections.
 */
import type { Assignment } from '../../../../../machines/mapreduce/job-spec.js';
import type { JobContext } from '../../../../../machines/mapreduce/job-state.js';
import type { LiveAttempt, TaskContext } from '../../../../../machines/mapreduce/task.js';
import { needsSecond } from './attempts.js';
import { counted, type JobStep, tasksOf, workerOf } from './step.js';

export function checkChoices(step: JobStep): string | undefined {
  let wrong = counted(step, 'attempts') > 0 ? checkGiven(step) : undefined;
  for (const it of step.effects) {
    if (it.type !== 'reply' || it.answer.kind !== 'nextTaskResult') continue;
    const { next } = it.answer.body;
    if (next.type === 'task') wrong ??= checkInputs(step.is, next.assignment);
  }
  return wrong && `S48: ${wrong}`;
}

function checkGiven(step: JobStep): string | undefined {
  const { event, was, is } = step;
  const before = tasksOf(was);
  const tasks = tasksOf(is).map(({ context }) => context);
  const given = tasks.filter((it, at) => it.attemptsCount !== before[at]?.context.attemptsCount);
  const isOverdue = (it: LiveAttempt) => event.now - it.progressAt >= is.spec.taskTimeoutMicros;
  /** The lower, the more it needs a second attempt. */
  const rankOf = ({ live }: TaskContext): number => {
    const first = live[0] as LiveAttempt;
    return isOverdue(first) ? first.progressAt - Number.MAX_SAFE_INTEGER : first.startedAt;
  };
  for (const task of given) {
    const passed = tasks.find((it) => {
      if (it.kind !== task.kind || it.winner !== null) return false;
      if (task.live.length < 2) return it.live.length === 0 && it.index < task.index;
      if (it.live.length !== 1 || !needsSecond(is, it, event.now)) return false;
      return (rankOf(it) - rankOf(task) || it.index - task.index) < 0;
    });
    if (passed !== undefined) return `${task.kind} ${task.index} goes before ${passed.index}`;
    const { worker } = task.live.at(-1) as LiveAttempt;
    if (hasJumped(step, worker)) return `${worker} is served before one who has waited longer`;
  }
  const again = given.filter(({ live }) => live.length > 1 && isOverdue(live[0] as LiveAttempt));
  return counted(step, 'reissues') === again.length ? undefined : 'overdue tasks miscounted';
}

function hasJumped({ event, was, is }: JobStep, worker: string): boolean {
  const parked = was.workers[worker]?.parked;
  if (parked == null && workerOf(event)?.worker !== worker) return true;
  const since = parked?.since ?? event.now;
  return Object.values(is.workers).some((it) => it.parked !== null && it.parked.since < since);
}

function checkInputs({ maps }: JobContext, assignment: Assignment): string | undefined {
  if (!('inputs' in assignment)) return undefined;
  const { id, task, inputs } = assignment;
  const wanted = maps.flatMap(({ context: { winner, index } }) => {
    return winner?.files[task.index]?.records === 0 ? [] : `${index} ${winner?.id}`;
  });
  const told = inputs.map(({ map, attempt }) => `${map} ${attempt}`);
  return `${told}` === `${wanted}` ? undefined : `${id} is to read [${wanted}], not [${told}]`;
}
