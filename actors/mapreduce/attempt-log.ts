/**
 * Records the attempts of a MapReduce job by comparing the coordinator's state after each step. The
 * visualizer draws its Gantt chart from this log.
 */
import type { JobContext } from '../../machines/mapreduce/job-state.js';
import type { LiveAttempt, TaskState, TaskValue } from '../../machines/mapreduce/task.js';
import type { Address, Micros } from '../ports.js';

export interface Attempt {
  /** For example `map 3` or `reduce 0`. */
  readonly task: string;
  readonly kind: 'map' | 'reduce';
  readonly number: number;
  readonly worker: Address;
  readonly isBackup: boolean;
  readonly startedAt: Micros;
  /** Null while the attempt is live. */
  readonly endedAt: Micros | null;
  /** `won`: the job uses its output. `lost`: it failed, finished second, or lost its worker. */
  readonly end: 'won' | 'lost' | null;
}

export interface ShownJob {
  readonly type: 'job';
  /** The most recent attempts, ordered by start time. */
  readonly attempts: readonly Attempt[];
  /** The state of each task, by kind and index. A stored trace may lack it. */
  readonly tasks?: Readonly<Record<Attempt['kind'], readonly TaskValue[]>>;
}

/** The maximum number of attempts, and of tasks of each kind, that `show` reports. */
const SHOWN_MAX = 400;

export class AttemptLog {
  readonly #all = new Map<string, Attempt>();
  /** The tasks after the previous step. States are immutable, so a changed task is a new object. */
  #tasks: readonly TaskState[] = [];

  /** All attempts, ordered by start time. */
  get all(): readonly Attempt[] {
    return [...this.#all.values()];
  }

  show(): ShownJob {
    const valuesOf = (kind: Attempt['kind']): TaskValue[] => {
      const tasks = this.#tasks.filter(({ context }) => context.kind === kind);
      return tasks.slice(0, SHOWN_MAX).map(({ value }) => value);
    };
    const tasks = { map: valuesOf('map'), reduce: valuesOf('reduce') };
    return { type: 'job', attempts: this.all.slice(-SHOWN_MAX), tasks };
  }

  /** Call after each step of the coordinator's machine. */
  step({ maps, reduces }: Pick<JobContext, 'maps' | 'reduces'>, now: Micros): void {
    const tasks = [...maps, ...reduces];
    for (const [at, task] of tasks.entries()) {
      if (task !== this.#tasks[at]) this.#update(this.#tasks[at]?.context.live ?? [], task, now);
    }
    this.#tasks = tasks;
  }

  #update(liveBefore: readonly LiveAttempt[], { context }: TaskState, now: Micros): void {
    const { kind, index, attemptsCount: number, live, winner } = context;
    const task = `${kind} ${index}`;
    for (const { id, worker, isBackup, startedAt } of live) {
      const attempt = { task, number, kind, worker, isBackup, startedAt, endedAt: null, end: null };
      if (!this.#all.has(id)) this.#all.set(id, attempt);
    }
    for (const { id } of liveBefore) {
      const attempt = this.#all.get(id);
      if (attempt === undefined || live.some((it) => it.id === id)) continue;
      this.#all.set(id, { ...attempt, endedAt: now, end: id === winner?.id ? 'won' : 'lost' });
    }
  }
}
