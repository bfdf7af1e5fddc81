/** Attempt reports for the `job` fuzzer, and checks of a single task's chart. */
import type { JobSpec, Progress } from '../../../../../machines/mapreduce/job-spec.js';
import { timingsOf } from '../../../../../machines/mapreduce/job-state.js';
import {
  stepTask,
  type TaskEvent,
  type TaskState,
} from '../../../../../machines/mapreduce/task.js';
import { type Ground, MILLI, SECOND } from '../fuzzer.js';

export const COUNTERS = {
  bytesIn: 1,
  recordsIn: 1,
  pairsOut: 1,
  bytesOut: 1,
  spills: 0,
  cpuMicros: 1,
};

/** Workers speak ten times in a time-out, within limits. */
export function checkTimings(ground: Ground, spec: JobSpec): void {
  const [taskTimeoutMicros, ...wanted] = ground.oneOf(
    [MILLI, 2 * MILLI, 5 * MILLI],
    [SECOND, 100 * MILLI, 100 * MILLI],
    [60 * SECOND, SECOND, SECOND],
  );
  const { beatMicros, parkMicros } = timingsOf({ ...spec, taskTimeoutMicros });
  ground.same([beatMicros, parkMicros], wanted, 'how often workers beat, and how long calls wait');
}

/** Reports overtake each other: any count may be less than the last time. */
export function someProgress(ground: Ground, bytes: number): Progress {
  const record = { input: ground.oneOf(0, 0, 1), offset: ground.oneOf(0, 9) };
  return {
    bytes,
    records: ground.oneOf(0, 0, 0, 1),
    pairs: ground.oneOf(0, 0, 0, 1),
    ...(ground.oneIn(2) && { record }),
    ...(ground.oneIn(6) && { isStarting: true }),
  };
}

/**
 * The coordinator keeps news of attempts that are over from its tasks. A task must not rely on
 * that: such news change nothing (K1, K7), and what cannot be stops it.
 */
export function tryTask(ground: Ground, task: TaskState): void {
  const head = { attempt: 'm0.0', now: 0 };
  const failure = { kind: 'exception', message: 'bad' } as const;
  const late: readonly TaskEvent[] = [
    { type: 'attemptProgressed', ...head, progress: someProgress(ground, 1) },
    { type: 'attemptFinished', ...head, files: [], counters: COUNTERS },
    { type: 'attemptFailed', ...head, failure },
    { type: 'attemptRevoked', ...head },
  ];
  for (const event of late) ground.same(stepTask(task, event), [task, []], `a late ${event.type}`);
  const refuses = (event: TaskEvent, what: string): void => {
    ground.refuses(Error, () => stepTask(task, event), what);
  };
  if (task.value === 'done') refuses({ type: 'outputLost', ...head, failure }, "a loser's loss");
  if (task.context.live.length < 2) return;
  refuses({ type: 'attemptAssigned', now: 0, worker: 'z', incarnation: 1, epoch: 1 }, 'a third');
}
