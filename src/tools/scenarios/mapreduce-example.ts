/** The example job of `mapreduce-lab`: a word count that is small enough to draw in full. */
import type { TaskAttempt, TasksPort } from '../../../actors/mapreduce/tasks-port.js';
import type { JobContext } from '../../../machines/mapreduce/job-state.js';
import type { TaskState } from '../../../machines/mapreduce/task.js';
import type { AttemptPicture, JobPicture, KeyValues, TaskPicture } from '../sim/pictures.js';
import type { ScenarioRequest } from '../sim/scenario.js';
import { type SimJob, sequentialRun } from './mapreduce-app.js';
import type { SimFiles } from './mapreduce-files.js';

export const SENTENCES = ['dogs chase cats\n', 'cats chase mice\n', 'owls chase mice\n'];

interface StartedAttempt {
  readonly worker: string;
  readonly attempt: TaskAttempt;
  /** The pairs in a reduce's input files. They stay as they were when it wrote its output. */
  received: KeyValues;
  missing: readonly number[];
}

export class ExampleJob {
  readonly #job: SimJob;
  readonly #files: SimFiles;
  readonly #expected: readonly KeyValues[];
  #started: StartedAttempt[] = [];
  /** The attempts of the current coordinator. A restarted coordinator uses the same ids again. */
  readonly #assigned = new Map<string, StartedAttempt>();
  #context: JobContext | undefined;

  constructor(job: SimJob, files: SimFiles) {
    this.#job = job;
    this.#files = files;
    this.#expected = sequentialRun(job).map(pairsOf);
  }

  /** Wraps a worker's port, to record the attempts that the worker starts. */
  watch(worker: string, port: TasksPort): TasksPort {
    const start = (attempt: TaskAttempt): void => {
      const { id, task } = attempt;
      const started = { worker, attempt, received: [], missing: [] };
      const live = this.#context?.[`${task.kind}s`][task.index]?.context.live;
      if (live?.some((it) => it.id === id && it.worker === worker)) this.#assigned.set(id, started);
      const others = this.#started.filter((it) => it.attempt.id !== id || it.worker !== worker);
      this.#started = [...others, started];
      port.start(attempt);
    };
    return { ...port, start };
  }

  /** Handles `deleteOutput {map}`, which deletes the files of all attempts of that map task. */
  ask({ type, map }: ScenarioRequest): void {
    if (type !== 'deleteOutput') throw new RangeError(`unknown request '${type}'`);
    if (!this.#job.plan.some(({ index }) => index === map)) {
      throw new RangeError(`there is no map task ${JSON.stringify(map)}`);
    }
    for (const { attempt } of this.#attemptsOf('map', map as number)) {
      this.#files.removeAttempt(attempt.job.directory, attempt.id);
    }
  }

  /** Call after each step of the coordinator. */
  noteJob(context: JobContext): void {
    if (context.tally.attempts === 0) this.#assigned.clear();
    this.#context = context;
  }

  /** Call after each step. A reduce reads its input files only at its end. */
  noteInputs(): undefined {
    for (const started of this.#started) {
      const { attempt } = started;
      if (!('inputs' in attempt) || this.#outputOf(started).length > 0) continue;
      const unreadable = attempt.inputs.filter(({ file }) => this.#files.read(file) === undefined);
      started.missing = unreadable.map(({ map }) => map);
      started.received = attempt.inputs.flatMap(({ file }) =>
        pairsOf(this.#files.read(file) ?? ''),
      );
    }
  }

  get picture(): JobPicture {
    const job = this.#context;
    const maps = job?.maps.map((task) => this.#taskOf(task)) ?? [];
    const reduces = job?.reduces.map((task) => this.#taskOf(task)) ?? [];
    return { type: 'job', maps, reduces, expected: this.#expected };
  }

  #attemptsOf(kind: string, index: number): readonly StartedAttempt[] {
    return this.#started.filter(({ attempt: { task } }) => {
      return task.kind === kind && task.index === index;
    });
  }

  #taskOf({ value, context }: TaskState): TaskPicture {
    const { kind, index, live, winner } = context;
    const started = this.#attemptsOf(kind, index);
    const attempts = started.map((one): AttemptPicture => {
      const { id } = one.attempt;
      const files = this.#outputOf(one);
      if (this.#assigned.get(id) !== one) return { id, worker: one.worker, status: 'lost', files };
      const isLive = live.some((it) => it.id === id);
      const status = id === winner?.id ? 'won' : isLive ? 'live' : 'lost';
      return { id, worker: one.worker, status, files };
    });
    const sentence = kind === 'map' ? (this.#job.inputs[index] ?? '').trim() : '';
    const current = attempts.findLastIndex(({ status }) => status !== 'lost');
    const { received = [], missing = [] } = started[current] ?? {};
    return { name: `${kind} ${index}`, value, sentence, received, missing, attempts };
  }

  #outputOf(started: StartedAttempt): readonly KeyValues[] {
    const { id, job } = started.attempt;
    if (!this.#files.writersOf(id).has(started.worker)) return [];
    return this.#files.ofAttempt(job.directory, id).map(pairsOf);
  }
}

function pairsOf(text: string): KeyValues {
  return Array.from(text.matchAll(/^(\w+)\s(\d+)$/gm), ([, word = '', n = '']) => [word, n]);
}
