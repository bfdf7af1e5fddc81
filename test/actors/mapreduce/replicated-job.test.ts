/** The replicated coordinator is deterministic, including after a snapshot restore. */
import { test } from 'tap';
import {
  decodeJobReplies,
  encodeJobCall,
  encodeJobSweep,
  ReplicatedJob,
} from '../../../actors/mapreduce/replicated-job.js';
import {
  decodeNextTaskResult,
  encodeClientNews,
  encodeNextTask,
  encodeWorkerId,
} from '../../../actors/mapreduce/wire.js';
import type { MessageKind } from '../../../actors/message-kinds.js';
import type { JobSpec } from '../../../machines/mapreduce/job-spec.js';
import { reportOf } from '../../../machines/mapreduce/job-status.js';

const SECOND = 1_000_000;

const SPEC: JobSpec = {
  jobId: 'test',
  app: { type: 'builtin', name: 'wc' },
  options: {},
  reduces: 2,
  partitioning: { type: 'hash' },
  format: 'text',
  combine: false,
  splittable: true,
  skipBadRecords: false,
  maxAttempts: 3,
  taskTimeoutMicros: 10 * SECOND,
  memoryBytes: 1 << 20,
  directory: 'job',
};

const SPLIT = { file: 'a.txt', path: 'a.txt', input: 0, start: 0, end: 10 };

function job(): ReplicatedJob {
  const plan = [{ kind: 'map', index: 0, splits: [SPLIT], bytes: 10 }] as const;
  return new ReplicatedJob({ spec: SPEC, plan, startedMicros: 1000 * SECOND });
}

function call(from: string, kind: MessageKind, payload: Uint8Array, correlation = 7): Uint8Array {
  return encodeJobCall({
    from,
    to: '',
    kind,
    rpc: 'request',
    correlation,
    incarnation: 1,
    payload,
  });
}

const ask = (worker: string, sequence = 1): Uint8Array =>
  call(worker, 'nextTask', encodeNextTask({ worker, incarnation: 1, sequence, previous: null }));

/** Two workers join, one gets the only map and the other waits; the first one dies. */
const COMMANDS = [
  call('w1', 'workerConfig', encodeWorkerId({ worker: 'w1', incarnation: 1 })),
  ask('w1'),
  ask('w2'),
  encodeJobSweep(),
  call('client', 'jobStatus', encodeClientNews({ type: 'none' })),
  Uint8Array.of(1, 250, 1, 2, 3),
  new Uint8Array(0),
];

const at = (index: number) => ({ index, timeMicros: (1000 + index) * SECOND });

test('replicated-job: a later sweep command triggers the reply to a waiting worker', async (t) => {
  const machine = job();
  const given = decodeJobReplies(machine.apply(ask('w1'), at(1)));
  t.same(
    given.map(({ to, kind, correlation }) => [to, kind, correlation]),
    [['w1', 'nextTaskResult', 7]],
  );
  t.same(decodeJobReplies(machine.apply(ask('w2'), at(2))), [], 'there is nothing to give');
  // After twice the timeout, the first worker's attempt has ended and the waiting worker has a
  // reply.
  const told = decodeJobReplies(machine.apply(encodeJobSweep(), at(5)));
  t.same(
    told.map(({ to }) => to),
    ['w2'],
  );
  t.equal(decodeNextTaskResult(told[0]?.payload as Uint8Array).next.type, 'wait');
});

test('replicated-job: replicas agree, including one that was restored from a snapshot', async (t) => {
  const [always, restored] = [job(), job()];
  for (const [index, command] of COMMANDS.entries()) {
    t.same(always.apply(command, at(index)), restored.apply(command, at(index)));
    const snapshot = always.snapshot();
    restored.restore(snapshot);
    t.same(restored.snapshot(), snapshot);
    t.same(restored.state.value, always.state.value);
  }
  t.same(restored.apply(encodeJobSweep(), at(60)), always.apply(encodeJobSweep(), at(60)));
  t.same(restored.snapshot(), always.snapshot());
});

test('replicated-job: counters survive a snapshot, and a repeated report counts once', async (t) => {
  const [first, second] = [job(), job()];
  const named = [['__proto__', 2 ** 40] as const, ['lost', -1] as const];
  const sizes = { bytesIn: 0, recordsIn: 0, pairsOut: 0, bytesOut: 0, spills: 0, cpuMicros: 0 };
  const counters = { ...sizes, named };
  const previous = { type: 'finished', attempt: 'm0.1', files: [], counters } as const;
  const payload = encodeNextTask({ worker: 'w1', incarnation: 1, sequence: 2, previous });
  first.apply(ask('w1'), at(1));
  first.apply(call('w1', 'nextTask', payload), at(2));
  second.restore(first.snapshot());
  second.apply(call('w1', 'nextTask', payload), at(3));
  t.same(reportOf(second.state.context).named, named);
});

test('replicated-job: an invalid command changes nothing', async (t) => {
  const machine = job();
  const before = machine.snapshot();
  for (const command of [new Uint8Array(0), Uint8Array.of(1), Uint8Array.of(1, 255, 0)]) {
    t.same(decodeJobReplies(machine.apply(command, at(1))), []);
  }
  t.same(machine.snapshot(), before);
});
