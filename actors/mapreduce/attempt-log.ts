/**
 * The attempts of a MapReduce job, out of what its coordinator's machine was, turn by turn: what an
 * observer sees of the job, and what a Gantt chart is drawn from.
 */
import type { JobContext } from '../../machines/mapreduce/job-state.js';
import type { LiveAttempt, TaskState } from '../../machines/mapreduce/task.js';
import type { Address, Micros } from '../ports.js';

export interface Attempt {
  /** `map 3`, `reduce 0`. */
  readonly task: string;
  readonly kind: 'map' | 'reduce';
  readonly number: number;
  readonly worker: Address;
  readonly isBackup: boolean;
  readonly startedAt: Micros;
  /** Null while it is live. */
  readonly endedAt: Micros | null;
  /** `won`: its output counts. Otherwise it failed, was outrun, or its worker was lost. */
  readonly end: 'won' | 'lost' | null;
}

export interface ShownJob {
  readonly type: 'job';
  /** The latest, in the order of their beginning. */
  readonly attempts: readonly Attempt[];
}

const SHOWN_MAX = 400;

export class AttemptLog {
  readonly #all = new Map<string, Attempt>();
  /** Keys of those that are live, by their task. */
  readonly #live = new Map<string, readonly string[]>();
  /** As they were last looked at: machines never change a state but make a new one. */
  #tasks: readonly TaskState[] = [];

  /** In the order of their beginning. */
  get all(): readonly Attempt[] {
    return [...this.#all.values()];
  }

  show(): ShownJob {
    return { type: 'job', attempts: this.all.slice(-SHOWN_MAX) };
  }

  /** The machine has made a step. */
  step({ maps, reduces }: Pick<JobContext, 'maps' | 'reduces'>, now: Micros): void {
    const tasks = [...maps, ...reduces];
    for (const [at, task] of tasks.entries()) {
      if (task !== this.#tasks[at]) this.#update(task.context, now);
    }
    this.#tasks = tasks;
  }

  #update(context: TaskState['context'], now: Micros): void {
    const task = `${context.kind} ${context.index}`;
    const live = context.live.map((attempt) => this.#recordStart(task, context, attempt));
    const winner = context.winner === null ? '' : `${task} ${context.winner.id}`;
    for (const key of this.#live.get(task) ?? []) {
      const attempt = this.#all.get(key);
      if (attempt === undefined || live.includes(key)) continue;
      this.#all.set(key, { ...attempt, endedAt: now, end: key === winner ? 'won' : 'lost' });
    }
    this.#live.set(task, live);
  }

  #recordStart(
    task: string,
    { kind, attemptsCount }: TaskState['context'],
    attempt: LiveAttempt,
  ): string {
    const { id, worker, isBackup, startedAt } = attempt;
    const key = `${task} ${id}`;
    if (this.#all.has(key)) return key;
    const begun = { kind, worker, isBackup, startedAt, endedAt: null, end: null };
    this.#all.set(key, { task, number: attemptsCount, ...begun });
    return key;
  }
}
