/** Jobs on real threads with failing workers, attempts and network, and cancelled jobs. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { ConclaveError } from '../../../src/runtime/support/errors.js';
import { mapReduce } from '../../../src/services/mapreduce/job/job.js';
import type { JobControl, MapReduceOptions } from '../../../src/services/mapreduce/options.js';
import * as earlyExit from '../../fixtures/mapreduce/early-exit.js';
import * as slow from '../../fixtures/mapreduce/slow.js';
import { until } from '../../until.js';
import { fixture, lines, prepare, sequential } from './mapreduce-jobs.js';

file.setTimeout(0);

async function rejection(promise: Promise<unknown>): Promise<ConclaveError> {
  try {
    await promise;
  } catch (error) {
    if (error instanceof ConclaveError) return error;
    throw error;
  }
  throw new Error('it did not fail');
}

test('a killed worker costs its attempt, and a new one takes over', async (t) => {
  // The task timeout is longer than the test's, so it cannot cause the retry.
  const more = { workers: 2, reduces: 2, taskTimeoutMs: 1_000_000 };
  const { out, options } = prepare(t, fixture('slow'), more);
  const events: string[] = [];
  let control: JobControl | undefined;
  let added: Promise<string> | undefined;
  /** When a first task is done both workers are at another one, for 400 ms. */
  const kill = async ({ killWorker, addWorker, workers }: JobControl) => {
    await new Promise((resolve) => setTimeout(resolve, 100));
    t.same(workers(), ['mr-worker-1', 'mr-worker-2']);
    await killWorker('mr-worker-1');
    return addWorker();
  };
  const report = await mapReduce({
    ...options,
    onEvent: ({ message }) => events.push(message),
    onStart: (given) => {
      control = given;
    },
    onProgress: ({ tasksDone }) => {
      if (control !== undefined && tasksDone > 0) added ??= kill(control);
    },
  });
  t.equal(await added, 'mr-worker-3');
  t.equal(lines(out).length, 8);
  t.ok(report.map.attempts > 8, `${report.map.attempts} attempts`);
  t.ok(events.some((message) => message.includes('mr-worker-1')));
});

/** Texts that are called what is to happen to them. */
function fates(t: Test, names: readonly string[], more: Partial<MapReduceOptions>) {
  const files = Object.fromEntries(names.map((name) => [`${name}.txt`, 'x']));
  const inputs = [join(t.testdir({ in: files }), 'in')];
  return prepare(t, fixture('faulty'), { workers: 2, inputs, ...more });
}

test('an exception, an exit, no memory: each costs one attempt', async (t) => {
  const names = ['bursts', 'exits', 'fine', 'hoards', 'throws'];
  const { out, options } = fates(t, names, { taskTimeoutMs: 1_000_000 });
  const report = await mapReduce(options);
  t.same(
    lines(out),
    names.map((name) => `${name} 1`),
  );
  t.equal(report.map.attempts, names.length + 4);
});

test('an endless loop times out and uses one attempt', async (t) => {
  const { out, options } = fates(t, ['fine', 'loops'], { taskTimeoutMs: 5000 });
  const report = await mapReduce(options);
  t.same(lines(out), ['fine 1', 'loops 1']);
  // On a busy machine a process may take as long to begin.
  t.ok(report.map.attempts > 2, `${report.map.attempts} attempts`);
});

/** Processes below this one that live; a zombie has ended, and waits to be noticed. */
function livingChildren(): number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => {
      const [state, parent] = statOf(pid);
      return Number(parent) === process.pid && state !== 'Z';
    });
}

/** State, parent and what follows in /proc; nothing for a process that is gone. */
function statOf(pid: number): string[] {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return stat.replace(/^.*\)\s*/s, '').split(' ');
  } catch {
    return [];
  }
}

const proc = existsSync('/proc/self/stat') ? {} : { skip: 'there is no /proc' };

test('neither a killed worker nor an interrupted job leaves a process', proc, async (t) => {
  const directory = t.testdir({ in: { 'endless.txt': 'x' } });
  const more = { inputs: [join(directory, 'in')], workers: 1, taskTimeoutMs: 1_000_000 };
  const { options } = prepare(t, fixture('always-fails'), more);
  const stop = new AbortController();
  const before = livingChildren();
  const made = () => livingChildren().filter((pid) => !before.includes(pid));
  let faults: Promise<void> | undefined;
  const onStart = ({ killWorker, workers }: JobControl) => {
    faults = (async () => {
      await until(() => made().length === 1);
      const [first] = made();
      await killWorker(workers()[0] as string);
      await until(() => made().length === 1 && made()[0] !== first);
      stop.abort();
    })();
  };
  const error = await rejection(mapReduce({ ...options, signal: stop.signal, onStart }));
  await faults;
  t.equal(error.code, 'INTERRUPTED');
  t.same(made(), [], 'all are gone when the job is');
});

test('a job that fails for good names task, input, cause and remedy, and leaves nothing', async (t) => {
  for (const [name, taskTimeoutMs] of [
    ['bad', 1_000_000],
    ['endless', 1000],
  ] as const) {
    const directory = t.testdir({ in: { [`${name}.txt`]: 'x' } });
    const out = join(directory, 'out');
    const more = {
      inputs: [join(directory, 'in')],
      out,
      maxAttempts: 2,
      taskTimeoutMs,
      workers: 2,
    };
    const error = await rejection(mapReduce(prepare(t, fixture('always-fails'), more).options));
    t.equal(error.code, 'JOB_FAILED');
    t.match(error.message, new RegExp(`map task 0 \\(.*${name}\\.txt\\) failed 2 times`));
    t.equal(error.message.includes('--task-timeout'), name === 'endless', error.message);
    t.notOk(existsSync(out));
  }
});

test('a bad record is skipped and reported, and nothing else is', async (t) => {
  const files = { 'a.txt': 'one\ntwo\nbad 1\none\n', 'b.txt': 'two\n' };
  const directory = t.testdir({ in: files });
  const out = join(directory, 'out');
  const more = { inputs: [join(directory, 'in')], out, skipBadRecords: true, workers: 2 };
  const report = await mapReduce(prepare(t, fixture('bad-lines'), more).options);
  t.same(lines(out), ['one 2', 'two 2']);
  t.match(report.skippedRecords, [{ input: 0, offset: 8, message: /a bad line/ }]);
});

test('a job outlives its coordinator, whose leader is killed at random instants', async (t) => {
  // No timeout reassigns a task, so each new leader must have the previous leader's state.
  const more = { workers: 2, reduces: 3, taskTimeoutMs: 1_000_000, replicatedCoordinator: true };
  const { out, options } = prepare(t, fixture('slow'), more);
  const killed: string[] = [];
  const kill = async ({ killCoordinator }: JobControl) => {
    while (killed.length < 4) {
      await new Promise((resolve) => setTimeout(resolve, 300 * Math.random()));
      killed.push(await killCoordinator());
    }
  };
  let killing: Promise<void> | undefined;
  const report = await mapReduce({
    ...options,
    onStart: (control) => {
      // If the job ends before the last kill, no leader is left to kill.
      killing = kill(control).catch(() => {});
    },
  });
  await killing;
  t.ok(killed.length > 0, `${killed.length} leaders were killed`);
  const output = lines(out);
  const left = readdirSync(out).filter((name) => name.startsWith('.conclave'));
  t.same(left, [], 'the replicas leave nothing');
  t.equal(report.map.tasks + report.reduce.tasks, 8 + 3);
  t.same(output, await sequential(t, slow));
});

test('an interrupted job leaves nothing and says so', async (t) => {
  const { out, options } = prepare(t, fixture('slow'), { workers: 2 });
  const stop = new AbortController();
  setTimeout(() => stop.abort(), 600);
  const error = await rejection(mapReduce({ ...options, signal: stop.signal }));
  t.equal(error.code, 'INTERRUPTED');
  t.notOk(existsSync(out));
  const again = await rejection(mapReduce({ ...options, signal: stop.signal }));
  t.equal(again.code, 'INTERRUPTED', 'an aborted signal starts nothing');
});

test('over a network that loses, repeats and delays, the output is the same', async (t) => {
  const network = { seed: 7, preset: 'labs-unreliable' } as const;
  const { out, options } = prepare(t, fixture('early-exit'), { workers: 3, network });
  await mapReduce(options);
  const { map } = earlyExit;
  const reduce = (_: string, values: string[]) => String(values.length);
  t.same(lines(out), await sequential(t, { map, reduce }));
});

test('a record is skipped if it is not UTF-8, or if the output cannot hold its key', async (t) => {
  const bytes = Buffer.concat([
    Buffer.from('ok\na😀\na|\n'),
    Buffer.of(0xff),
    Buffer.from('\nok\n'),
  ]);
  const directory = t.testdir({ in: { 'a.txt': bytes } });
  const out = join(directory, 'out');
  const more = { inputs: [join(directory, 'in')], out, skipBadRecords: true, workers: 1 };
  const report = await mapReduce(prepare(t, fixture('bad-keys'), more).options);
  t.same(lines(out), ['ok 2']);
  t.match(report.skippedRecords, [
    { offset: 3, message: /lone surrogate/ },
    { offset: 9, message: /line feed/ },
    { offset: 12, message: /not UTF-8/ },
  ]);
});
