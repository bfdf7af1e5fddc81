/** Reads the states of a MapReduce job's tasks from its coordinator's snapshot. */
import type { ShownJob } from '../../../../actors/mapreduce/attempt-log.js';
import type { Address } from '../../../../actors/ports.js';
import type { JobContext } from '../../../../machines/mapreduce/job-state.js';
import type { TaskValue } from '../../../../machines/mapreduce/task.js';
import type { ActorState } from './actor-state.js';

export interface Task {
  /** For example `map 3`, as in `Attempt.task`. */
  readonly name: string;
  readonly value: TaskValue;
}

interface Snapshot {
  readonly context?: Partial<JobContext> | null;
  readonly shown?: ShownJob;
}

/** True for the coordinator's name in the simulator and on threads. */
export function isCoordinator(name: Address): boolean {
  return /^(mr-)?coordinator$/.test(name);
}

export function isWorker(name: Address): boolean {
  return name.startsWith('mr-worker');
}

/** Returns the map tasks and then the reduce tasks. Empty for a snapshot of another machine. */
export function tasksOf(snapshot: unknown): readonly Task[] {
  const { context, shown } = (snapshot ?? {}) as Snapshot;
  return (['map', 'reduce'] as const).flatMap((kind) => {
    const states = context?.[`${kind}s`];
    const values =
      shown?.tasks?.[kind] ?? (Array.isArray(states) ? states.map((it) => it.value) : []);
    return values.map((value, index) => ({ name: `${kind} ${index}`, value }));
  });
}

/** Returns `succeeded`, `failed` or `cancelled` for an ended job, also after a later crash. */
export function outcomeOf({ status, snapshot, remains }: ActorState): string | undefined {
  const last = status === 'down' ? remains : snapshot;
  return (last as { value?: { ended?: string } } | undefined)?.value?.ended;
}

/** Abbreviates `map 3` to `m3`. */
export function shortTaskName(task: string): string {
  return task.replace(/^(\w)\w* /, '$1');
}
