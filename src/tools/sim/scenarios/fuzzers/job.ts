/**
 * Fuzzes the MapReduce coordinator by playing its workers. They are slow, fail and lose their input
 * far more often than a real job could tolerate, and any call may be duplicated. It uses the step
 * checkers of the `mapreduce` scenario.
 */
import type { SnapshotFrom } from 'xstate';
import { chooseTask } from '../../../../../machines/mapreduce/assignment.js';
import type { JobEffect } from '../../../../../machines/mapreduce/effects.js';
import { checkDelta, checkState } from '../../../../../machines/mapreduce/invariants.js';
import { jobMachine } from '../../../../../machines/mapreduce/job.js';
import type { Assignment, JobSpec, MapTask } from '../../../../../machines/mapreduce/job-spec.js';
import type { JobEvent } from '../../../../../machines/mapreduce/job-state.js';
import type { Report, WorkerId } from '../../../../../machines/mapreduce/messages.js';
import { createStepper } from '../../../../../machines/step.js';
import { Broken, type Fuzzer, type Ground, MILLI, type Move, SECOND } from '../fuzzer.js';
import { checkEvent } from '../mapreduce-checks.js';
import { checkJobStep } from '../mapreduce-steps/observers.js';
import { tasksOf } from '../mapreduce-steps/step.js';
import { COUNTERS, checkTimings, someProgress, tryTask } from './job-tasks.js';

type Without<E> = E extends unknown ? Omit<E, 'now' | 'replyTo'> : never;
type Told = Without<JobEvent>;

const INPUT_BYTES = 100;

interface Worker {
  readonly worker: string;
  readonly incarnation: number;
  /** The number of its question, which has its answer while it runs an attempt. */
  sequence: number;
  previous: Report | null;
  running: Assignment | undefined;
  bytes: number;
}

export class JobFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #stepper = createStepper(jobMachine);
  readonly #workers = ['v', 'w', 'x', 'y'].map((name) => lifeOf(name, 1));
  readonly #told: Told[] = [];
  #state: SnapshotFrom<typeof jobMachine>;
  #now = 0;
  #calls = 0;

  readonly moves: readonly Move[] = [
    [30, () => this.#ask(this.#ground.oneOf(...this.#workers))],
    [12, () => this.#end((running) => this.#finished(running))],
    [6, () => this.#end((running) => this.#failed(running))],
    [20, () => this.#beat()],
    [8, () => this.#pass()],
    [3, () => this.#repeat()],
    [1, () => this.#restart()],
    [1, () => this.#confuse()],
    [1, () => tryTask(this.#ground, this.#ground.oneOf(...tasksOf(this.#state.context)))],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    const plan = Array.from({ length: ground.oneOf(1, 2, 5) }, (_, index): MapTask => {
      const files = ground.oneOf(['in'], ['in', 'in'], ['in', 'more'], ['in', 'more', 'most']);
      const range = { input: index, start: 0, end: INPUT_BYTES };
      const splits = files.map((file) => ({ file, path: file, ...range }));
      return { kind: 'map', index, splits, bytes: INPUT_BYTES };
    });
    [this.#state] = this.#stepper.initial({ spec: drawSpec(ground), plan, now: 0 });
    checkTimings(ground, this.#state.context.spec);
  }

  finish(): void {
    const type = this.#ground.oneOf('outputCommitted', 'commitFailed', 'jobCancelled');
    this.#tell({ type, message: 'full' } as Told);
    for (const worker of this.#workers) this.#ask(worker);
    const { context } = this.#state;
    if (context.ended === null) return;
    this.#ground.same(chooseTask(context, this.#now), undefined, 'the next task after the end');
  }

  #tell(told: Told): void {
    if ('call' in told || 'worker' in told) this.#told.push(told);
    const address = 'call' in told ? addressOf(told.call) : 'client';
    const replyTo = { address, correlation: ++this.#calls };
    const event = { ...told, now: this.#now, replyTo } as JobEvent;
    const before = this.#state;
    const [after, effects] = this.#stepper.step(before, event);
    this.#state = after;
    const wrong =
      checkState(after) ??
      checkDelta(before, after) ??
      checkEvent(before, event, after) ??
      checkJobStep({ event, effects, was: before.context, is: after.context });
    if (wrong !== undefined) throw new Broken(wrong);
    for (const it of effects) if (!this.#ground.oneIn(10)) this.#hear(it);
  }

  #hear(effect: JobEffect): void {
    if (effect.type !== 'reply') return;
    const { answer, replyTo } = effect;
    const worker = this.#workers.find((it) => addressOf(it) === replyTo.address);
    if (worker === undefined || answer.kind !== 'nextTaskResult') return;
    const { sequence, next } = answer.body;
    if (sequence !== worker.sequence || worker.running !== undefined) return;
    worker.previous = null;
    worker.bytes = 0;
    if (next.type === 'task') worker.running = next.assignment;
    else worker.sequence++;
  }

  #ask({ worker, incarnation, sequence, previous, running }: Worker): void {
    const call = { worker, incarnation, sequence, previous };
    if (running === undefined) this.#tell({ type: 'taskAsked', call });
  }

  #end(reportOf: (running: Assignment) => Report): void {
    const worker = this.#ground.oneOf(...this.#workers);
    if (worker.running === undefined) return;
    worker.previous = this.#ground.oneIn(12) ? null : reportOf(worker.running);
    worker.running = undefined;
    worker.sequence++;
    this.#ask(worker);
  }

  /** Now and then a map makes something else than before. */
  #finished({ id: attempt, task }: Assignment): Report {
    const ground = this.#ground;
    const { reduces } = this.#state.context;
    const partitions = task.kind === 'map' ? reduces.map((_, at) => at) : [task.index];
    const files = partitions.map((partition) => {
      const other = ground.oneIn(4) && ground.oneOf({ bytes: 99 }, { records: 2 }, { checksum: 2 });
      const content = { bytes: INPUT_BYTES, records: 1, checksum: 1, ...other };
      return { partition, path: `${attempt}/${partition}`, offset: 0, ...content };
    });
    return { type: 'finished', attempt, files, counters: COUNTERS };
  }

  #failed(running: Assignment): Report {
    const ground = this.#ground;
    const head = { type: 'failed', attempt: running.id } as const;
    if ('inputs' in running && !ground.oneIn(4)) {
      const lostMap = ground.oneOf(...running.inputs.map(({ attempt }) => attempt), 'r0.99');
      const which = !ground.oneIn(6) && { lostMap };
      return { ...head, failure: { kind: 'inputLost', message: 'gone', ...which } };
    }
    if (ground.oneIn(60)) return { ...head, failure: { kind: 'badInput', message: 'no text' } };
    const { index } = running.task;
    const record = { input: ground.oneOf(index, index, 0), offset: ground.oneOf(0, 0, 9) };
    const where = running.task.kind === 'map' && { record };
    return { ...head, failure: { kind: 'exception', message: 'bad', ...where } };
  }

  #beat(): void {
    const own = this.#ground.oneOf(...this.#workers);
    const { worker, incarnation, running } = own;
    if (running === undefined) return;
    own.bytes += this.#ground.oneOf(0, 0, 1, 30);
    const progress = someProgress(this.#ground, own.bytes);
    const call = { worker, incarnation, attempt: running.id, progress };
    this.#tell({ type: 'progressReported', call });
  }

  /** News of an attempt that no coordinator has made, or that is another worker's. */
  #confuse(): void {
    const { worker, incarnation } = this.#ground.oneOf(...this.#workers);
    const others = this.#workers.flatMap(({ running }) => running?.id ?? []);
    const attempt = this.#ground.oneOf('', 'm0', 'x0.1', 'm99.1', 'r0.99', ...others);
    const progress = { bytes: 1, records: 0, pairs: 0 };
    this.#tell({ type: 'progressReported', call: { worker, incarnation, attempt, progress } });
  }

  #pass(): void {
    this.#now += this.#ground.oneOf(1, 20, 20, 100, 100, 600, 1000) * MILLI;
    if (this.#state.matches('working')) this.#tell({ type: 'sweepDue' });
  }

  #repeat(): void {
    const told = this.#told.at(-1 - this.#ground.random.below(20));
    if (told !== undefined) this.#tell(told);
  }

  #restart(): void {
    const at = this.#ground.random.below(this.#workers.length);
    const { worker, incarnation } = this.#workers[at] as Worker;
    this.#workers[at] = lifeOf(worker, incarnation + 1);
    if (this.#ground.oneIn(2)) this.#tell({ type: 'workerLost', worker: { worker, incarnation } });
  }
}

/** No answer reaches a later life. */
function addressOf({ worker, incarnation }: WorkerId): string {
  return `${worker}.${incarnation}`;
}

function lifeOf(worker: string, incarnation: number): Worker {
  return { worker, incarnation, sequence: 1, previous: null, running: undefined, bytes: 0 };
}

function drawSpec(ground: Ground): JobSpec {
  return {
    jobId: 'drill',
    app: { type: 'builtin', name: 'wc' },
    options: {},
    reduces: ground.oneOf(1, 2, 3),
    partitioning: { type: 'hash' },
    format: 'text',
    combine: false,
    splittable: !ground.oneIn(4),
    skipBadRecords: ground.oneIn(2),
    maxAttempts: ground.oneOf(1, 2, 9, 9),
    taskTimeoutMicros: ground.oneOf(1, 4) * SECOND,
    memoryBytes: 1 << 20,
    directory: 'job',
  };
}
