/** The option `retries`. */
import { test } from 'tap';
import { TRACKED_COMMIT } from '../../../../actors/durable/protocol.js';
import type { RetryOptions } from '../../../../src/entry/durable.js';
import { headerOf } from '../../../../src/services/durable/record/header.js';
import {
  deploy,
  errorCodes,
  fail,
  Jobs,
  KEEP,
  LEASE_MS,
  note,
  notesOf,
  storedView,
  type Untyped,
  untyped,
} from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';

async function charging(charge: RetryOptions, rest: Untyped = {}) {
  const cluster = new TestCluster();
  const jobs = new Jobs();
  const end = { target: 'over', actions: note };
  const machine = untyped
    .setup({ actors: { charge: jobs.promise, listen: jobs.callback } })
    .createMachine({
      initial: 'paying',
      states: {
        paying: {
          invoke: { src: 'charge', input: 7, onDone: end, onError: end, ...rest.invoke },
          on: { cancel: 'over', ...rest.on },
          after: rest.after,
        },
        over: {},
      },
    });
  const start = (retries: Untyped = { charge }) =>
    cluster.start(machine, { retries, concurrency: { charge: 1 } });
  const process = start();
  const ref = await process.create('1');
  await cluster.advance();
  const reject = (message: string, thenMs = 0) => {
    jobs.reject(new Error(message));
    return cluster.advance(thenMs);
  };
  return { cluster, jobs, start, process, ref, reject };
}

test('attempts share a key and an input, back off, and deliver only the last error', async (t) => {
  const backoff = { initialMs: 100, factor: 3, maxMs: 500 };
  const { cluster, jobs, process, reject } = await charging({ maxAttempts: 4, backoff });
  for (const [at, delayMs] of [100, 300, 500].entries()) {
    await reject('early', delayMs - 1);
    t.equal(jobs.runs.length, at + 1);
    await cluster.advance(1);
    t.equal(jobs.runs.length, at + 2);
    t.equal(headerOf(storedView(cluster).record).recovery, undefined, 'no probation');
  }
  await reject('last', LEASE_MS);
  t.same(jobs.runs, Array(4).fill({ key: jobs.runs[0]?.key, input: 7 }));
  t.same([await notesOf(process), cluster.errors], [['last'], []]);
});

test('a backoff function gets the attempt and the error, and may choose the default', async (t) => {
  const backoff = t.captureFn((_: number, { message }: Error) => Number(message) || undefined);
  const { cluster, jobs, process, reject } = await charging({ maxAttempts: 4, backoff });
  for (const [message, delayMs] of Object.entries({ '90000': 90_000, down: 2_000, '7.0': 7 })) {
    const runs = jobs.runs.length;
    await reject(message, delayMs - 1);
    t.equal(jobs.runs.length, runs);
    await cluster.advance(1);
    t.equal(jobs.runs.length, runs + 1);
  }
  await reject('last');
  t.same(
    backoff.calls.map(({ args }) => args[0]),
    [1, 2, 3],
  );
  t.same([await notesOf(process), cluster.errors], [['last'], []]);
});

test('a faulty backoff function is reported, and loses neither the job nor its error', async (t) => {
  const results = [
    Number.NaN,
    -1,
    Infinity,
    '5',
    null,
    5n,
    Symbol(),
    Object.create(null),
    Promise.resolve(1),
  ];
  for (const backoff of [fail, ...results.map((it) => () => it)]) {
    const { cluster, jobs, process, reject } = await charging({ maxAttempts: 2, backoff });
    await reject('first', 999);
    t.equal(jobs.runs.length, 1);
    await cluster.advance(1);
    await reject('second');
    t.same([jobs.runs.length, await notesOf(process)], [2, ['second']]);
    const message = backoff === fail ? /backoff failed.*a bug/ : /backoff failed.*must return/;
    t.match(cluster.errors, [{ code: 'APP', id: '1', message }]);
  }
});

test('the count and the deadline survive a crash, which is not an attempt', async (t) => {
  const { cluster, jobs, start, process, reject } = await charging({
    maxAttempts: 2,
    backoff: { initialMs: 20_000 },
  });
  await reject('first');
  process.kill();
  const second = start();
  await cluster.advance(19_999);
  t.equal(jobs.runs.length, 1);
  await cluster.advance(1);
  second.kill();
  const third = start();
  await cluster.advance(2 * LEASE_MS);
  await reject('second');
  t.same([jobs.runs.length, await notesOf(third)], [3, ['second']]);
});

test('a timeout aborts the attempt, excludes its wait, and voids its late result', async (t) => {
  const { cluster, jobs, process } = await charging({ maxAttempts: 2, timeoutMs: 300 });
  const late = jobs.resolve;
  await process.create('2');
  await cluster.advance(599);
  t.same(jobs.log, ['run', 'abort', 'run'], 'a backoff holds no slot');
  jobs.resolve('paid');
  late('late');
  await cluster.advance(LEASE_MS);
  t.same(await notesOf(process), ["'charge' timed out after 300 ms"]);
  t.same(await notesOf(process, '2'), ['paid']);
});

test('leaving the state cancels a backoff', async (t) => {
  const { cluster, jobs, ref, reject } = await charging({});
  await reject('first');
  t.match(await ref.timers(), [{ event: { type: 'xstate.durable.retry' }, remainingMs: 1_000 }]);
  await ref.send({ type: 'cancel' });
  t.same(await ref.timers(), []);
  await cluster.advance(LEASE_MS);
  t.equal(jobs.runs.length, 1);
});

test('the machine receives an error at once if isRetryable refuses it or throws', async (t) => {
  for (const isRetryable of [(error: Error) => error.message !== 'declined', fail]) {
    const { cluster, process, reject } = await charging({ isRetryable });
    await reject('declined');
    t.same(await notesOf(process), ['declined']);
    t.same(errorCodes(cluster), isRetryable === fail ? ['APP'] : []);
  }
});

test('a failure counts once if two hosts run the attempt, or if a reply is lost', async (t) => {
  const { cluster, jobs, start, process, reject } = await charging({});
  process.disconnect();
  await reject('cut off');
  start();
  await cluster.advance(2 * LEASE_MS);
  cluster.loseReplyOf = TRACKED_COMMIT.code;
  await reject('first', 2 * LEASE_MS);
  process.reconnect();
  await cluster.advance(LEASE_MS);
  await reject('second', LEASE_MS);
  await reject('third');
  t.same([jobs.runs.length, await notesOf(process)], [4, ['third']]);
});

test('a failure waits for a suspended instance, and is then retried', async (t) => {
  const { cluster, jobs, ref, reject } = await charging({}, { after: { 1: { actions: fail } } });
  await cluster.advance(1);
  await reject('first', LEASE_MS);
  t.equal(jobs.runs.length, 1);
  await ref.skip();
  await cluster.advance(LEASE_MS);
  t.equal(jobs.runs.length, 2);
});

test('skip() keeps the attempts of a job whose failure shared an interrupted commit', async (t) => {
  const crash = { actions: (): void => process.kill() };
  const { cluster, jobs, start, process, ref, reject } = await charging({}, { on: { crash } });
  // The failure and the event both wait for this read, and then share a commit.
  process.disconnect();
  void ref.getSnapshot();
  await cluster.advance();
  await reject('first');
  void ref.send({ type: 'crash' });
  process.reconnect();
  const survivor = start().get('1');
  await cluster.advance(2 * LEASE_MS);
  for (const step of ["the error of the actor 'charge'", "the event 'crash'"]) {
    t.match(await survivor.suspension(), step);
    await survivor.skip();
  }
  await cluster.advance(LEASE_MS);
  t.same(jobs.runs, Array(2).fill(jobs.runs[0]));
});

test('retry() gives a failed instance one more attempt with the same key', async (t) => {
  const { cluster, jobs, ref, reject } = await charging(
    { maxAttempts: 2 },
    { invoke: { onError: undefined } },
  );
  await reject('first', 1_000);
  await reject('second');
  await ref.retry();
  await cluster.advance();
  await reject('third');
  t.match(await ref.getSnapshot(), { status: 'error', error: { message: 'third' } });
  t.same(jobs.runs, Array(3).fill(jobs.runs[0]));
});

test('invalid retries are refused', async (t) => {
  const { start } = await charging({});
  for (const [retries, message] of [
    [3, 'retries must be an object'],
    [{ chrage: {} }, 'names no promise'],
    [{ listen: {} }, 'names no promise'],
    [{ charge: 3 }, 'retries.charge must be an object'],
    [{ charge: { maxAtempts: 3 } }, 'maxAttempts'],
    [{ charge: { maxAttempts: 0 } }, 'from 1 to 1000'],
    [{ charge: { timeoutMs: 2 ** 31 } }, 'timeoutMs must be'],
    [{ charge: { isRetryable: async () => false } }, 'synchronous'],
    [{ charge: { backoff: async () => 1 } }, 'backoff must be a synchronous'],
    [{ charge: { backoff: 100 } }, 'backoff must be an object'],
    [{ charge: { backoff: { initialMs: -1 } } }, 'initialMs must be'],
    [{ charge: { backoff: { maxMs: '1s' } } }, 'maxMs must be'],
    [{ charge: { backoff: { factor: 0.5 } } }, 'factor must be'],
  ]) {
    t.throws(() => start(retries), { code: 'USAGE', message });
  }
});

test('a rolling deploy keeps the attempts and the backlog of an outdated host', async (t) => {
  const cluster = new TestCluster();
  const [before, after] = [new Jobs(), new Jobs()];
  const start = ({ promise }: Jobs, version: string) => {
    const config = { version, invoke: { src: 'charge', onError: { actions: note } } };
    const machine = untyped.setup({ actors: { charge: promise } }).createMachine(config);
    const retries = { charge: { maxAttempts: 2 } };
    return deploy(cluster, machine, { ...KEEP, retries, concurrency: { charge: 1 } });
  };
  const old = await start(before, '1');
  for (const id of '123') await old.create(id);
  await cluster.advance(LEASE_MS);
  const current = await start(after, '2');
  for (const id of '123') await current.get(id).getSnapshot();
  for (const jobs of [before, ...Array(5).fill(after)]) {
    jobs.reject(new Error('down'));
    await cluster.advance(2 * LEASE_MS);
  }
  t.same([before.runs.length, after.runs.length], [1, 5]);
  t.equal(new Set([...before.runs, ...after.runs].map(({ key }) => key)).size, 3);
  for (const id of '123') t.same(await notesOf(current, id), ['down']);
});
