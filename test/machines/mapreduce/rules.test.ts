/** The rules for a task's attempts, the choice of backups, and a worker's retries. */
import { test } from 'tap';
import { assignmentOf, chooseTask } from '../../../machines/mapreduce/assignment.js';
import { jobMachine } from '../../../machines/mapreduce/job.js';
import type {
  AttemptFailure,
  JobSpec,
  MapTask,
  Progress,
  ReduceAttempt,
  TaskKind,
} from '../../../machines/mapreduce/job-spec.js';
import { initialJob, type JobContext } from '../../../machines/mapreduce/job-state.js';
import { changeTask, loseMapOutput } from '../../../machines/mapreduce/job-tasks.js';
import { nameInputs } from '../../../machines/mapreduce/messages.js';
import { type MrWorkerEvent, mrWorkerMachine } from '../../../machines/mapreduce/mr-worker.js';
import {
  initialTask,
  NO_PROGRESS,
  stepTask,
  type TaskEvent,
  type TaskLimits,
  type TaskState,
} from '../../../machines/mapreduce/task.js';
import { createStepper } from '../../../machines/step.js';

const TIMEOUT = 1000;
const LIMITS = { maxAttempts: 20, taskTimeoutMicros: TIMEOUT, skipBadRecords: true };
const COUNTERS = { bytesIn: 0, recordsIn: 0, pairsOut: 0, bytesOut: 0, spills: 0, cpuMicros: 0 };
const FILE = { partition: 0, path: 'out', offset: 0, bytes: 100, records: 1, checksum: 1 };
const LOST = { kind: 'inputLost', message: 'gone' } as const;
const SPEC = { ...LIMITS, splittable: true, reduces: 3 } as JobSpec;

const assign = (now = 0): TaskEvent => ({
  type: 'attemptAssigned',
  now,
  worker: 'w',
  incarnation: 1,
  epoch: 0,
});
const finish = (attempt: string, now = 0, files = [FILE]) =>
  ({ type: 'attemptFinished', now, attempt, files, counters: COUNTERS }) as const;
const fail = (attempt: string, fields: Partial<AttemptFailure> = {}) =>
  ({
    type: 'attemptFailed',
    attempt,
    failure: { kind: 'exception', message: 'boom', ...fields },
  }) as const;
const progress = (attempt: string, now: number, fields: Partial<Progress> = {}): TaskEvent => ({
  type: 'attemptProgressed',
  now,
  attempt,
  progress: { ...NO_PROGRESS, ...fields },
});
const record = (input: number, offset: number) => ({ record: { input, offset } });

function taskAfter(events: readonly TaskEvent[], limits: Partial<TaskLimits> = {}): TaskState {
  return events.reduce(
    (it, event) => stepTask(it, event)[0],
    initialTask('map', 0, { ...LIMITS, ...limits }),
  );
}

test('task: only a larger counter, or the startup, restarts the timeout', async (t) => {
  const starting = { isStarting: true } as const;
  const attemptAfter = (first: Partial<Progress>, second: Partial<Progress>) =>
    taskAfter([assign(), progress('m0.1', 1, first), progress('m0.1', 2, second)]).context.live[0];
  for (const counter of ['bytes', 'records', 'pairs']) {
    const seconds = [{ [counter]: 3 }, { [counter]: 2 }, { [counter]: 1 }, starting];
    t.strictSame(
      seconds.map((it) => attemptAfter({ [counter]: 2 }, it)?.progressAt),
      [2, 1, 1, 1],
      counter,
    );
    t.equal(
      attemptAfter({ [counter]: 2 }, record(0, 1))?.progress.record,
      undefined,
      'a late report',
    );
  }
  t.equal(attemptAfter(starting, {})?.progressAt, 2);
  t.hasStrict(attemptAfter(record(0, 1), starting), {
    progressAt: 0,
    heardAt: 2,
    progress: record(0, 1),
  });
  t.hasStrict(attemptAfter(record(0, 9), record(1, 0))?.progress, record(1, 0));
  t.hasStrict(attemptAfter(record(1, 0), record(0, 9))?.progress, record(1, 0));
});

test('task: failures are counted per record, and forgiven once it is skipped', async (t) => {
  const [a, b, c] = [record(1, 0), record(0, 0), record(0, 5)];
  const events = [a, b, c, a, b, c, a, c, a].flatMap((it, at) => [
    assign(),
    fail(`m0.${at + 1}`, it),
  ]);
  const { skip, deaths, failuresCount } = taskAfter(events).context;
  t.strictSame([skip, deaths, failuresCount], [[c.record, a.record], [{ ...b, count: 2 }], 2]);
  const { context } = taskAfter(events, { skipBadRecords: false });
  t.strictSame([context.skip, context.failuresCount], [[], 9]);
});

/** Lets attempts hang one after another. Returns how long each one ran, in task timeouts. */
function hangAll(task: TaskState, attempts: readonly Partial<Progress>[]) {
  let now = 0;
  const durations = attempts.map((position) => {
    const start = now;
    [task] = stepTask(task, assign(now));
    while (task.value === 'running') {
      now += TIMEOUT / 10;
      [task] = stepTask(task, progress(`m0.${task.context.attemptsCount}`, now, position));
      [task] = stepTask(task, { type: 'deadlinePassed', now });
    }
    return (now - start) / TIMEOUT;
  });
  return { durations, task };
}

test('task: the stall limit doubles after each timeout, up to four times the first', async (t) => {
  const { durations, task } = hangAll(taskAfter([], { maxAttempts: 10 }), Array(10).fill({}));
  t.same(durations, [2, 4, 8, 8, 8, 8, 8, 8, 8, 8]);
  t.match(task, { value: 'failed', context: { lastFailure: { message: 'no progress for 8 ms' } } });
  t.same(hangAll(taskAfter([assign(), fail('m0.1')]), [{}]).durations, [2], 'not after a failure');
});

test('task: skipping a record resets the stall limit', async (t) => {
  const [a, b] = [record(0, 0), record(0, 5)];
  t.same(hangAll(taskAfter([]), [a, a, a, b, b, b, {}]).durations, [2, 4, 8, 2, 4, 8, 2]);
});

test('task: a worker without heartbeats never gets more time', async (t) => {
  const [running] = stepTask(hangAll(taskAfter([]), [{}, {}]).task, assign(10 * TIMEOUT));
  const [, effects] = stepTask(running, { type: 'deadlinePassed', now: 12 * TIMEOUT });
  t.match(effects, [{ end: 'silent' }]);
});

test('task: an event ends only the attempts that it concerns', async (t) => {
  const deadline = (now: number): TaskEvent => ({ type: 'deadlinePassed', now });
  const revoke = (attempt: string): TaskEvent => ({ type: 'attemptRevoked', attempt });
  const lose: TaskEvent = { type: 'outputLost', attempt: 'm0.2', failure: LOST };
  const cases: [TaskEvent[], state: string, failures: number, retries: number][] = [
    [
      [fail('m0.9'), finish('m0.9'), revoke('m0.9'), progress('m0.9', 1)],
      'running m0.1 m0.2',
      0,
      0,
    ],
    [[fail('m0.1')], 'running m0.2', 1, 1],
    [[revoke('m0.2')], 'running m0.1', 0, 1],
    [[deadline(1999)], 'running m0.1 m0.2', 0, 0],
    [[progress('m0.1', 1000), deadline(2000)], 'running m0.2', 0, 1],
    [[progress('m0.1', 1001), deadline(2000)], 'running m0.2', 1, 1],
    [[deadline(2500)], 'idle', 0, 2],
    [[{ type: 'inputChanged' }], 'idle', 0, 2],
    [[finish('m0.2'), lose], 'idle', 1, 0],
    [[fail('m0.1'), finish('m0.2'), lose, assign()], 'failed', 2, 1],
  ];
  for (const kind of ['badInput', 'badOutput', 'tooLarge', 'app'] as const) {
    cases.push([[fail('m0.1', { kind })], 'failed', 1, 2]);
  }
  for (const [events, ...expected] of cases) {
    const { value, context } = taskAfter([assign(), assign(500), ...events], { maxAttempts: 2 });
    const state = [value, ...context.live.map(({ id }) => id)].join(' ');
    t.strictSame(
      [state, context.failuresCount, context.retriesCount, context.backupsCount],
      [...expected, 1],
    );
  }
});

function planOf(length: number): MapTask[] {
  return Array.from({ length }, (_, index) => {
    const splits = [{ input: index, file: `f${index}`, path: '', start: 0, end: 100 }];
    return { kind: 'map', index, splits, bytes: 100 };
  });
}

/** Applies the n-th list of events to the n-th task. */
function withEvents(job: JobContext, kind: TaskKind, ...lists: TaskEvent[][]): JobContext {
  let next = job;
  for (const [index, events] of lists.entries()) {
    for (const event of events) next = changeTask(next, kind, index, event);
  }
  return next;
}

function jobWith(...maps: TaskEvent[][]): JobContext {
  return withEvents(initialJob({ spec: SPEC, plan: planOf(maps.length), now: 0 }), 'map', ...maps);
}

test('assignment: the task that has stalled or run longest gets the second attempt', async (t) => {
  const running = [30, 10, 10, 20].map((now) => [assign(now)]);
  t.equal(chooseTask(jobWith(...running), 1009), undefined);
  for (const now of [1010, 1500])
    t.hasStrict(chooseTask(jobWith(...running), now), { index: 1, reason: 'overdue' });
  const done = [900, 5, 800, 400].map((micros, at) => [assign(7), finish(`m${at}.1`, 7 + micros)]);
  const job = jobWith(...done, ...running);
  t.equal(chooseTask(job, 810), undefined, 'twice the lower median');
  for (const now of [811, 900]) t.hasStrict(chooseTask(job, now), { index: 5, reason: 'slow' });
});

test('assignment: an early backup needs a read rate at which it would win', async (t) => {
  const tasks = (kind: string, bytes: number) => [
    [assign(), finish(`${kind}0.1`, 100)],
    [assign(), progress(`${kind}1.1`, 1, { bytes })],
    [assign(300)],
  ];
  const files = [FILE, { ...FILE, partition: 1, bytes: 50 }, { ...FILE, partition: 2, records: 0 }];
  const mapped = jobWith(...['m0.1', 'm1.1'].map((id) => [assign(), finish(id, 1, files)]));
  for (const bytes of [0, 74, 75]) {
    const jobs = [
      jobWith(...tasks('m', bytes)),
      withEvents(mapped, 'reduce', ...tasks('r', bytes)),
    ];
    for (const job of jobs) t.equal(chooseTask(job, 300)?.index, bytes === 74 ? 1 : undefined);
  }
  t.strictSame(
    (assignmentOf(mapped, 'reduce', 2, 1) as ReduceAttempt).inputs,
    [],
    'empty sections',
  );
});

test('job: any difference in a repeated map output discards the started reduces', async (t) => {
  const job = withEvents(
    jobWith([assign(), finish('m0.1')]),
    'reduce',
    [assign()],
    [assign(), finish('r1.1')],
  );
  for (const id of [undefined, 'm0.7']) t.equal(loseMapOutput(job, id, LOST), job);
  for (const fields of [{ path: 'new' }, { bytes: 9 }, { records: 9 }, { checksum: 9 }]) {
    const events = [assign(), finish('m0.2', 0, [{ ...FILE, ...fields }])];
    const { epoch, tally, reducesDone } = withEvents(
      loseMapOutput(job, 'm0.1', LOST),
      'map',
      events,
    );
    t.strictSame(
      [epoch - job.epoch, tally.reducesReset, reducesDone],
      'path' in fields ? [0, 0, 1] : [1, 2, 0],
    );
  }
});

test('job: reports name the first failure, the skipped file and the backups', async (t) => {
  const fatal = (id: string) => [assign(), fail(id, { kind: 'app' })];
  const job = jobWith([], fatal('m1.1'), fatal('m2.1'));
  t.equal(job.failure?.message, 'map task 1 (f1) failed: boom');
  t.equal(job.notes[0]?.message, 'map task 1 (f1), attempt 1 on w: boom');
  t.equal(
    withEvents(jobWith([]), 'reduce', fatal('r0.1')).failure?.message,
    'reduce task 0 failed: boom',
  );
  const bad = [1, 2, 3].flatMap((it) => [assign(), fail(`m1.${it}`, record(1, 4))]);
  t.equal(jobWith([], bad).skipped[0]?.file, 'f1');
  for (const won of [0, 1]) {
    const { tally, notes } = jobWith([assign(), assign(), finish(`m0.${1 + won}`)]);
    t.strictSame([tally.backupsWon, tally.backupsLost, notes], [won, 1 - won, []]);
  }
  t.equal(
    nameInputs([...planOf(3), ...planOf(1)].flatMap(({ splits }) => splits)),
    'f0 and 2 more',
  );
});

test('job: each phase is timed, and a failed commit fails the job', async (t) => {
  const stepper = createStepper(jobMachine);
  let [state] = stepper.initial({ spec: { ...SPEC, reduces: 1 }, plan: planOf(1), now: 5 });
  const ask = (now: number, attempt: string | null) => {
    const previous = attempt === null ? null : ({ ...finish(attempt), type: 'finished' } as const);
    const call = { worker: 'w', incarnation: 1, sequence: now, previous };
    const [next, effects] = stepper.step(state, {
      type: 'taskAsked',
      now,
      replyTo: { address: 'w', correlation: 1 },
      call,
    });
    state = next;
    return effects;
  };
  ask(6, null);
  ask(15, 'm0.1');
  ask(35, 'r0.1');
  [state] = stepper.step(state, { type: 'commitFailed', now: 65, message: 'disk full' });
  t.hasStrict(state.context, {
    ended: 'failed',
    failure: { message: 'disk full' },
    wallMicros: { map: 10, reduce: 20, commit: 30 },
  });
  t.hasStrict(
    ask(35, 'r0.1'),
    [{ answer: { body: { previous: 'accepted' } } }],
    'a retry keeps its verdict',
  );
  t.hasStrict(ask(70, 'r0.1'), [{ answer: { body: { previous: 'rejected' } } }]);
});

test('mr-worker: retries back off, and every reply resets the count of tries', async (t) => {
  const stepper = createStepper(mrWorkerMachine);
  let [state] = stepper.initial({ worker: 'w', incarnation: 1, coordinator: 'c' });
  const step = (event: MrWorkerEvent) => {
    const [next, effects] = stepper.step(state, event);
    state = next;
    return effects;
  };
  const timeOut = () => step({ type: 'callUnanswered', correlation: state.context.correlation });
  for (const tenths of [1, 2, 4, 8, 10, 10, 10, 10, 10]) {
    t.hasStrict(timeOut(), [{ timer: 'retry', delayMicros: tenths * 100_000 }]);
    step({ type: 'retryDue' });
  }
  t.strictSame(step({ type: 'callUnanswered', correlation: 1 }), [], 'an earlier request');
  const timings = { beatMicros: 1, parkMicros: 20, callTimeoutMicros: 300 };
  t.hasStrict(step({ type: 'configReceived', result: { spec: SPEC, timings } }).at(-1), {
    timeoutMicros: 320,
  });
  t.equal(state.context.tries, 0);
  const give = (sequence: number): MrWorkerEvent => ({
    type: 'taskGiven',
    sequence,
    previous: 'none',
    assignment: assignmentOf(jobWith([]), 'map', 0, sequence),
  });
  const attempt = 'm0.1';
  for (const reply of [
    give(1),
    { type: 'attemptContinued', attempt },
    { type: 'attemptCancelled', attempt },
    give(2),
  ] as const) {
    step({ type: 'attemptProgress', attempt, progress: { ...NO_PROGRESS, bytes: 5 } });
    timeOut();
    step(reply);
    t.equal(state.context.tries, 0, reply.type);
  }
  t.strictSame([...step(finish(attempt)), ...step(fail(attempt))], [], 'an abandoned attempt');
  const heartbeat = [
    { timer: 'beat', delayMicros: 1 },
    { timeoutMicros: 300, call: { body: { progress: NO_PROGRESS } } },
  ];
  t.hasStrict(step({ type: 'beatDue' }), heartbeat);
  t.hasStrict(step({ type: 'beatDue' }), heartbeat.slice(0, 1));
  step(fail('m0.2'));
  step(give(3));
  t.hasStrict(step({ type: 'beatDue' }), heartbeat, 'the last attempt left a heartbeat in flight');
  step(finish('m0.3'));
  t.hasStrict(step({ type: 'terminateTold', sequence: 4, previous: 'rejected' }).at(-1), {
    type: 'abortAttempt',
    attempt: 'm0.3',
  });
});
