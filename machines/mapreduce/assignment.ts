/**
 * Chooses the next task for a worker. In order of priority:
 *
 * 1. An idle task, by index.
 * 2. A task whose attempt has made no progress for the task timeout.
 * 3. A task whose attempt is slow near the end of the phase (backup tasks, MapReduce §3.6).
 *
 * A task never has more than two live attempts. Backups must shorten the tail of a phase without
 * flooding the workers, so a slow attempt gets one only if all of these conditions hold:
 *
 * - No task of the phase is idle.
 * - The attempt has run for more than `SLOW_FACTOR` times the median duration of finished tasks.
 * - Its read rate suggests that a new attempt would finish sooner, or it has run for
 *   `BACKUP_AFTER_TENTHS` of the timeout. That delay avoids duplicating short tasks that report
 *   no progress.
 */
import type { MapAttempt, ReduceAttempt, ReduceInput } from './job-spec.js';
import { type Assignment, attemptId, LIVE_ATTEMPTS_MAX, type TaskKind } from './job-spec.js';
import { type JobContext, phaseOf } from './job-state.js';
import { tasksOf } from './job-tasks.js';
import type { LiveAttempt, TaskState } from './task.js';

/** An attempt is slow once it has run for this multiple of the median duration. */
const SLOW_FACTOR = 2;
/**
 * A slow attempt gets a backup after this many tenths of the task timeout, regardless of its
 * progress.
 */
const BACKUP_AFTER_TENTHS = 6;

export interface Choice {
  readonly kind: TaskKind;
  readonly index: number;
  readonly reason: 'idle' | 'overdue' | 'slow';
}

/** Returns the task to assign next, or undefined if there is none. */
export function chooseTask(context: JobContext, now: number): Choice | undefined {
  const phase = phaseOf(context);
  if (phase === 'commit' || context.failure !== null || context.ended !== null) return undefined;
  const tasks = tasksOf(context, phase);
  const idle = tasks.find((task) => task.value === 'idle');
  if (idle !== undefined) return { kind: phase, index: idle.context.index, reason: 'idle' };
  const running = tasks.filter(
    (task) => task.value === 'running' && task.context.live.length < LIVE_ATTEMPTS_MAX,
  );
  const overdue = longestWaiting(running, now - context.spec.taskTimeoutMicros);
  if (overdue !== undefined) return { kind: phase, index: overdue, reason: 'overdue' };
  const slow = slowest(context, phase, running, now);
  return slow === undefined ? undefined : { kind: phase, index: slow, reason: 'slow' };
}

function onlyAttempt(task: TaskState): LiveAttempt {
  const [attempt] = task.context.live;
  if (attempt === undefined) throw new Error('a running task has a live attempt');
  return attempt;
}

/**
 * Returns the index of the task that has been stalled longest. Only a task that has made no
 * progress after the time `since` qualifies.
 */
function longestWaiting(running: readonly TaskState[], since: number): number | undefined {
  let found: number | undefined;
  let oldest = since;
  for (const task of running) {
    const { progressAt } = onlyAttempt(task);
    if (progressAt > oldest || (progressAt === oldest && found !== undefined)) continue;
    oldest = progressAt;
    found = task.context.index;
  }
  return found;
}

function slowest(
  context: JobContext,
  kind: TaskKind,
  running: readonly TaskState[],
  now: number,
): number | undefined {
  if (running.length === 0) return undefined;
  const median = medianDuration(tasksOf(context, kind));
  if (median === undefined) return undefined;
  const after = Math.trunc((context.spec.taskTimeoutMicros * BACKUP_AFTER_TENTHS) / 10);
  let found: number | undefined;
  let earliest = Number.POSITIVE_INFINITY;
  for (const task of running) {
    const attempt = onlyAttempt(task);
    const elapsed = now - attempt.startedAt;
    if (elapsed <= SLOW_FACTOR * median || attempt.startedAt >= earliest) continue;
    const rest = remaining(attempt, inputBytes(context, kind, task.context.index), elapsed);
    if (elapsed < after && rest <= median) continue;
    earliest = attempt.startedAt;
    found = task.context.index;
  }
  return found;
}

/** Returns the lower median duration of the winning attempts, or undefined if there are none. */
function medianDuration(tasks: readonly TaskState[]): number | undefined {
  const durations: number[] = [];
  for (const task of tasks) {
    if (task.context.winner !== null) durations.push(task.context.winner.durationMicros);
  }
  durations.sort((a, b) => a - b);
  return durations[Math.trunc((durations.length - 1) / 2)];
}

/** Estimates the remaining time from the read rate so far. Returns 0 if nothing has been read. */
function remaining(attempt: LiveAttempt, bytesTotal: number, elapsed: number): number {
  const { bytes } = attempt.progress;
  if (bytes <= 0) return 0;
  return Math.trunc((elapsed * Math.max(0, bytesTotal - bytes)) / bytes);
}

function inputBytes(context: JobContext, kind: TaskKind, index: number): number {
  if (kind === 'map') return context.plan[index]?.bytes ?? 0;
  let bytes = 0;
  for (const map of context.maps) bytes += map.context.winner?.files[index]?.bytes ?? 0;
  return bytes;
}

/**
 * Builds the assignment for an attempt. Assignments are not stored, so the coordinator rebuilds one
 * for each reply.
 */
export function assignmentOf(
  context: JobContext,
  kind: TaskKind,
  index: number,
  attempt: number,
): Assignment {
  const id = attemptId(kind, index, attempt);
  if (kind === 'reduce') {
    const inputs = inputsOf(context, index);
    return { id, attempt, task: { kind, index }, inputs } satisfies ReduceAttempt;
  }
  const task = context.plan[index];
  if (task === undefined) throw new Error(`there is no map task ${index}`);
  const skip = context.maps[index]?.context.skip ?? [];
  return { id, attempt, task, skip } satisfies MapAttempt;
}

/** Lists a partition's sections in input order, each from the winning attempt of its map. */
function inputsOf(context: JobContext, partition: number): readonly ReduceInput[] {
  const inputs: ReduceInput[] = [];
  for (const map of context.maps) {
    const { winner, index } = map.context;
    if (winner === null)
      throw new Error(`reduce ${partition} needs map ${index}, which is not done`);
    const file = winner.files.find((it) => it.partition === partition);
    if (file !== undefined && file.records > 0) {
      inputs.push({ map: index, attempt: winner.id, file });
    }
  }
  return inputs;
}
