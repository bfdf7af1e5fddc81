/**
 * The `tasks` port of a simulated worker. It runs map and reduce synchronously, then lets virtual
 * time pass, and picks a random outcome for each attempt. A worker crash ends its attempt but
 * leaves the attempt's files.
 */

import {
  TASKS_PORT,
  type TaskAttempt,
  type TasksPort,
} from '../../../actors/mapreduce/tasks-port.js';
import type {
  AttemptFailure,
  MapAttempt,
  Progress,
  ReduceAttempt,
  ResultFile,
} from '../../../machines/mapreduce/job-spec.js';
import type { AttemptEvent } from '../../../machines/mapreduce/mr-worker.js';
import type { Prng } from '../../runtime/random/prng.js';
import type { SimPortContext } from '../sim/sim-ports.js';
import { linesOf, mapLine, outputOf, partitionOf, type SimJob } from './mapreduce-app.js';
import type { SimFiles } from './mapreduce-files.js';

/** The state that all workers of a run share. */
export interface SimTaskWorld {
  readonly job: SimJob;
  readonly files: SimFiles;
  /** The probabilities of attempt faults. They become zero when the faults stop. */
  readonly faultRates: { failPpm: number; hangPpm: number; slowPpm: number };
  readonly meanMicros: number;
  /** Attempts take similar times, so that none gets a backup unless the user disturbs it. */
  readonly isSteady?: boolean;
  /** Whether a bad record causes an endless loop instead of an exception. */
  readonly badRecordHangs: boolean;
  /** Injected bug: readers do not verify that their input is complete. */
  readonly readsUnchecked: boolean;
  /** Injected bug: reduces report before their output is completely written. */
  readonly reportsEarly: boolean;
  /** The worker of each attempt that has written its files but has not reported them yet. */
  readonly unreported: Map<string, string>;
  /** All attempts that have written their files. */
  readonly written: Set<string>;
  sometimes(what: string): void;
  violate(invariant: string, detail: string): void;
}

type Outcome =
  | { readonly type: 'finished'; readonly outputs: readonly string[] }
  | { readonly type: 'failed'; readonly failure: AttemptFailure }
  | { readonly type: 'hangs'; readonly progress: Progress };

interface Draws {
  readonly random: Prng;
  readonly late: Prng;
}

const STEPS = 4;
const COUNTS = ['pairs', 'bytes', 'records'] as const;

/** Long enough for a worker to report, and to be given the next task. */
const LATE_MICROS_MAX = 20_000;

export function simTasks(context: SimPortContext, world: SimTaskWorld): TasksPort {
  const draws = { random: context.stream('tasks'), late: context.stream('tasks.late') };
  const runs = new Map<string, Run>();
  for (const [attempt, worker] of world.unreported) {
    if (worker !== context.name) continue;
    world.unreported.delete(attempt);
    world.sometimes('mapreduce: worker died between write and report');
  }
  return {
    start: (attempt) => {
      for (const [id, { isOver }] of runs) {
        if (isOver) continue;
        world.violate(
          'mapreduce.S49',
          `${context.name} started attempt ${attempt.id} while its attempt ${id} was still running`,
        );
      }
      const run = new Run(context, world, draws, attempt);
      runs.set(attempt.id, run);
      run.start();
    },
    abort: (id) => {
      const run = runs.get(id);
      runs.delete(id);
      run?.abort(() => runs.has(id));
    },
  };
}

class Run {
  /** Whether the attempt has reported its result to the worker. */
  isOver = false;
  readonly #context: SimPortContext;
  readonly #world: SimTaskWorld;
  readonly #random: Prng;
  /** A separate random stream, so that late events do not change the seed's other choices. */
  readonly #late: Prng;
  readonly #attempt: TaskAttempt;
  readonly #cancels: (() => void)[] = [];

  constructor(context: SimPortContext, world: SimTaskWorld, draws: Draws, attempt: TaskAttempt) {
    this.#context = context;
    this.#world = world;
    this.#random = draws.random;
    this.#late = draws.late;
    this.#attempt = attempt;
  }

  /** Chooses the attempt's outcome, and schedules its progress reports and its end. */
  start(): void {
    this.#world.files.writersOf(this.#attempt.id).delete(this.#context.name);
    const { faultRates, meanMicros, isSteady } = this.#world;
    const factor = this.#hasFault(faultRates.slowPpm, 'slow') ? 20 : 1;
    const shortest = isSteady ? meanMicros : Math.trunc(meanMicros / 4);
    const duration = factor * this.#random.uniform(shortest, 2 * meanMicros);
    const outcome = this.#chooseOutcome();
    // Some attempts first wait for their thread to start.
    if (this.#late.bernoulli(1, 3)) {
      this.#report({ type: 'attemptProgress', progress: { ...this.#at(0), isStarting: true } });
    }
    const steps = outcome.type === 'finished' ? STEPS : this.#random.uniform(1, STEPS);
    for (let step = 1; step <= steps; step++) {
      const at = Math.trunc((duration * step) / (STEPS + 1));
      this.#after(at, () => this.#report({ type: 'attemptProgress', progress: this.#at(step) }));
    }
    const end = Math.trunc((duration * (steps + 1)) / (STEPS + 1));
    this.#after(end, () => this.#end(outcome));
  }

  /** `isRepeated` returns true if a restarted coordinator has given the worker this id again. */
  abort(isRepeated: () => boolean): void {
    for (const cancel of this.#cancels) cancel();
    if (this.#late.bernoulli(1, 2)) this.#reportLate(isRepeated);
    this.#world.unreported.delete(this.#attempt.id);
    const writers = this.#world.files.writersOf(this.#attempt.id);
    writers.delete(this.#context.name);
    if (writers.size > 0) return;
    this.#world.files.removeAttempt(this.#attempt.job.directory, this.#attempt.id);
  }

  /** Delivers an event that was in flight. The worker may have started another attempt by then. */
  #reportLate(isRepeated: () => boolean): void {
    const late: readonly WithoutAttempt<AttemptEvent>[] = [
      { type: 'attemptProgress', progress: this.#at(STEPS) },
      { type: 'attemptFailed', failure: { kind: 'exit', message: 'aborted' } },
      { type: 'attemptFinished', files: [], counters: this.#counters([]) },
    ];
    const event = this.#late.pick(late);
    this.#context.after(this.#late.uniform(0, LATE_MICROS_MAX), () => {
      if (!isRepeated()) this.#report(event);
    });
  }

  #hasFault(ppm: number, how: string): boolean {
    const { kernel, name } = this.#context;
    const text = `runs the ${how} attempt ${this.#attempt.id}`;
    return (
      this.#random.bernoulli(ppm) && kernel.choices.allows('fault', `${how}-attempt`, name, text)
    );
  }

  /** Injects a random fault, or else runs the task on its input. */
  #chooseOutcome(): Outcome {
    const { faultRates } = this.#world;
    if (this.#hasFault(faultRates.hangPpm, 'hanging')) {
      return { type: 'hangs', progress: this.#at(0) };
    }
    if (this.#hasFault(faultRates.failPpm, 'failing')) {
      const kind = this.#random.pick(['exception', 'exit', 'memory', 'io'] as const);
      return { type: 'failed', failure: { kind, message: `injected fault: ${kind}` } };
    }
    return isMap(this.#attempt) ? this.#map(this.#attempt) : { type: 'finished', outputs: [] };
  }

  #end(outcome: Outcome): void {
    switch (outcome.type) {
      case 'hangs':
        this.#report({ type: 'attemptProgress', progress: outcome.progress });
        break;
      case 'failed':
        this.#tear();
        this.#report({ type: 'attemptFailed', failure: outcome.failure });
        break;
      case 'finished': {
        // A reduce reads its input at the end, so the input can be lost while the reduce runs.
        const attempt = this.#attempt;
        const final = isMap(attempt) ? outcome : this.#reduce(attempt);
        if (final.type === 'finished') this.#write(final.outputs);
        else this.#end(final);
      }
    }
  }

  /** A crash in the middle of writing leaves a part of a file. */
  #tear(): void {
    const contents = 'a part of what it should have been\n';
    const length = this.#random.below(contents.length);
    this.#world.files.writePart(this.#pathOf(0), contents, length);
  }

  #write(outputs: readonly string[]): void {
    const { files, unreported } = this.#world;
    const { id, task } = this.#attempt;
    const partition = (i: number) => (task.kind === 'map' ? i : task.index);
    const results = outputs.map((it, i) => files.write(this.#pathOf(i), partition(i), it));
    unreported.set(id, this.#context.name);
    files.writersOf(id).add(this.#context.name);
    this.#world.written.add(id);
    const counters = this.#counters(results);
    // The bug affects only reduces, because a reduce detects incomplete map output.
    const isEarly = this.#world.reportsEarly && task.kind === 'reduce';
    if (isEarly) for (const { path } of results) files.damage(path);
    const { meanMicros, isSteady } = this.#world;
    this.#after(isSteady ? meanMicros / 2 : this.#random.uniform(0, meanMicros), () => {
      unreported.delete(id);
      for (const file of this.#context.kernel.narrator ? results : []) {
        if (files.read(file) === undefined) this.#narrate(`has written only part of ${file.path}`);
      }
      this.#report({ type: 'attemptFinished', files: results, counters });
    });
  }

  #counters(results: readonly ResultFile[]) {
    const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);
    return {
      bytesIn: this.#bytes(),
      recordsIn: 1,
      pairsOut: sum(results.map((file) => file.records)),
      bytesOut: sum(results.map((file) => file.bytes)),
      spills: 0,
      cpuMicros: 1,
      named: [[this.#attempt.task.kind, 1] as const],
    };
  }

  #pathOf(part: number): string {
    return `${this.#attempt.job.directory}/${this.#attempt.id}/${part}`;
  }

  #bytes(): number {
    const { task } = this.#attempt;
    return task.kind === 'map' ? task.bytes : STEPS;
  }

  #at(step: number): Progress {
    const all = { bytes: Math.trunc((this.#bytes() * step) / STEPS), records: step, pairs: step };
    // In some retries only one counter grows, as it does within a long record.
    const only = COUNTS[this.#attempt.attempt - 2];
    return only === undefined ? all : { bytes: 0, records: 0, pairs: 0, [only]: all[only] };
  }

  #map(attempt: MapAttempt): Outcome {
    const { job, badRecordHangs } = this.#world;
    const parts = Array.from({ length: job.reduces }, () => [] as string[]);
    const tag = job.variant === 'nondeterministic' ? attempt.id : undefined;
    for (const { input, start, end } of attempt.task.splits) {
      for (const line of linesOf(job.inputs[input] as string, start, end)) {
        const record = { input, offset: line.offset };
        if (attempt.skip.some((it) => it.input === input && it.offset === line.offset)) continue;
        if (line.isBad) {
          if (badRecordHangs) return { type: 'hangs', progress: { ...this.#at(STEPS), record } };
          const kind =
            job.variant === 'poison' && this.#late.bernoulli(1, 4) ? 'badInput' : 'exception';
          return { type: 'failed', failure: { kind, message: 'bad line', record } };
        }
        for (const [key, value] of mapLine(job, line.text, attempt.task.index, tag)) {
          parts[partitionOf(key, job.reduces)]?.push(`${key}\t${value}\n`);
        }
      }
    }
    return { type: 'finished', outputs: parts.map((lines) => lines.join('')) };
  }

  #reduce(attempt: ReduceAttempt): Outcome {
    const { files, readsUnchecked } = this.#world;
    const groups = new Map<string, string[]>();
    for (const { file, attempt: lostMap } of attempt.inputs) {
      const contents = files.read(file);
      if (contents === undefined) {
        const result = readsUnchecked ? 'treats it as empty' : 'fails the attempt';
        this.#narrate(`reads the lost file ${file.path} in ${attempt.id}: ${result}`);
      }
      if (contents === undefined && !readsUnchecked) {
        const message = `${file.path} is missing or damaged`;
        return { type: 'failed', failure: { kind: 'inputLost', message, lostMap } };
      }
      for (const line of (contents ?? '').split('\n').slice(0, -1)) {
        const [key = '', value = ''] = line.split('\t');
        groups.set(key, [...(groups.get(key) ?? []), value]);
      }
    }
    return { type: 'finished', outputs: [outputOf(this.#world.job, [...groups])] };
  }

  #narrate(text: string): void {
    this.#context.kernel.narrator?.say(this.#context.name, text);
  }

  #after(micros: number, run: () => void): void {
    this.#cancels.push(this.#context.after(micros, run));
  }

  /** Sends the worker an event about this attempt. */
  #report(event: WithoutAttempt<AttemptEvent>): void {
    if (event.type !== 'attemptProgress') this.isOver = true;
    this.#context.complete(TASKS_PORT, { ...event, attempt: this.#attempt.id });
  }
}

type WithoutAttempt<E> = E extends AttemptEvent ? Omit<E, 'attempt'> : never;

function isMap(attempt: TaskAttempt): attempt is TaskAttempt & MapAttempt {
  return attempt.task.kind === 'map';
}
