/** The order of the steps that wait in an instance, and the handling of those that fail. */
import { test } from 'tap';
import { backoffFactor, NO_HEADER } from '../../../../machines/durable/header.js';
import { instanceRef } from '../../../../src/entry/durable.js';
import {
  headerOf,
  indexedStateOf,
  isBlocked,
  isOnProbation,
} from '../../../../src/services/durable/record/header.js';
import {
  deploy,
  errorCodes,
  fail,
  GO,
  Jobs,
  LEASE_MS,
  loseRequests,
  note,
  notesOf,
  outcomeOf,
  storedView,
  type Untyped,
  untyped,
} from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';

const { assign, cancel, createMachine, emit, raise, sendTo } = untyped;

const BAD = { type: 'bad' };

/** The instance notes each event. The event, output or error `bad` throws until it is fixed. */
async function start(options = {}, plainActions: unknown[] = []) {
  const cluster = new TestCluster();
  const jobs = new Jobs();
  const bug = { isFixed: false };
  const check = assign(({ context }: Untyped) =>
    context.notes.at(-1) === 'bad' && !bug.isFixed ? fail() : {},
  );
  const noted = { actions: [...plainActions, note, check] };
  const inner = ({ event }: Untyped) => event.inner;
  const m = createMachine({
    invoke: [
      { id: 'promise', src: jobs.promise, onDone: noted, onError: noted },
      { id: 'callback', src: jobs.callback },
    ],
    on: {
      later: { actions: raise(inner, { delay: ({ event }: Untyped) => event.ms }) },
      arm: { actions: raise(BAD, { delay: 50, id: 'armed' }) },
      disarm: { actions: cancel('armed') },
      echo: { actions: emit(inner) },
      '*': noted,
    },
  });
  const post = createMachine({ on: { go: { actions: sendTo(instanceRef('m', '1'), inner) } } });
  const settings = { machines: { m, post }, ...options };
  const process = await deploy(cluster, m, settings);
  const ref = await process.create('1');
  const sender = await process.create('1', undefined, 'post');
  const sources = {
    timer: (type: string, ms = 0) => ref.send({ type: 'later', inner: { type }, ms }),
    message: (type: string) => sender.send({ ...GO, inner: { type } }),
    result: (type: string) => jobs.resolve(type),
    error: (type: string) => jobs.reject(new Error(type)),
  };
  return { cluster, process, ref, jobs, bug, sources, another: () => deploy(cluster, m, settings) };
}

for (const [source, described, afterSkip] of [
  ['timer', "a timer ('bad')", []],
  ['message', "a message ('bad')", []],
  ['result', "the result of the actor 'promise'", ['skip() has dropped its result']],
  ['error', "the error of the actor 'promise'", []],
] as const) {
  test(`later steps keep their order behind a failed ${source}`, async (t) => {
    for (const remedy of ['retry', 'skip'] as const) {
      for (const [maxAttempts, actions, code] of [
        [1, [], 'SUSPENDED'],
        [5, [], 'STEP_FAILED'],
        [5, [() => {}], 'SUSPENDED'],
      ] as const) {
        const { cluster, process, ref, jobs, bug, sources } = await start({ maxAttempts }, [
          ...actions,
        ]);
        await sources.timer('4', 250);
        await sources.timer('2', 150);
        await sources[source]('bad');
        for (const type of '135') {
          await cluster.advance(100);
          await sources.message(type);
        }
        await cluster.advance();
        jobs.sendBack({ type: '6' });
        await t.rejects(ref.send(GO), { code, message: described });
        bug.isFixed = true;
        if (source === 'result') await t.rejects(ref.skip(), { code: 'REFUSED' });
        await (remedy === 'retry' ? ref.retry() : ref.skip({ force: source === 'result' }));
        await cluster.advance();
        const expected = remedy === 'retry' ? ['bad', ...'123456'] : [...'123456', ...afterSkip];
        const notes = await notesOf(process);
        t.match([notes, notes.length], [expected, expected.length], `${remedy} after ${code}`);
        t.same([jobs.runs.length, headerOf(storedView(cluster).record).pending], [2, []]);
      }
    }
  });
}

test('a call in the batch of a failing step does not overtake it', async (t) => {
  const { cluster, ref, bug, sources } = await start();
  await sources.timer('bad', 10);
  cluster.stall(10);
  await t.rejects(ref.send(GO), /earlier step/);
  bug.isFixed = true;
  t.same((await ref.send(GO)).context.notes, ['bad', 'go'], 'a call tries the step early');
});

test('the backoff doubles, and a call repeats no action early', async (t) => {
  const leases: number[] = [];
  const action = () => leases.push(Math.floor(storedView(cluster).nowMicros / 1000 / LEASE_MS));
  const { cluster, ref, sources }: Awaited<ReturnType<typeof start>> = await start(
    { maxAttempts: 5, repeatActions: true },
    [action],
  );
  await sources.timer('bad');
  await cluster.advance();
  t.equal(await outcomeOf(ref.send(GO)), 'STEP_FAILED');
  await cluster.advance(16 * LEASE_MS);
  t.same(leases, [0, 1, 3, 7, 15]);
  t.same([0, 7, 8].map(backoffFactor), [0, 64, 64]);
  t.equal(await outcomeOf(ref.retry()), 'SUSPENDED', 'retry() allows one more attempt');
});

test('the attempts start again with each step', async (t) => {
  const { cluster, ref, bug, sources } = await start({ maxAttempts: 2 });
  for (const round of [1, 2]) {
    bug.isFixed = false;
    await sources.timer('bad');
    await cluster.advance();
    t.equal(await ref.suspension(), undefined, `round ${round}`);
    await cluster.advance(LEASE_MS);
    bug.isFixed = true;
    await ref.retry();
  }
});

test('an overdue timer does not fire if an earlier one cancels it', async (t) => {
  const { cluster, ref, sources } = await start();
  await ref.send({ type: 'arm' });
  await sources.timer('disarm', 10);
  cluster.stall(100);
  t.same((await ref.send(GO)).context.notes, ['go']);
});

test('the earliest timer wakes an instance, whichever commit has added it', async (t) => {
  const { cluster, ref, sources } = await start();
  const times: number[] = [];
  await Promise.all([200, 100, 400].map((ms) => sources.timer('go', ms)));
  ref.subscribe(() => times.push(storedView(cluster).nowMicros / 1000 - 1));
  await cluster.advance(250);
  await sources.timer('go', 50);
  await cluster.advance(250);
  t.same(times, [0, 100, 200, 250, 300, 400]);
});

test("a callback's bad event is reported and dropped, even after it has waited", async (t) => {
  const { cluster, process, ref, jobs, sources } = await start({ maxAttempts: 1 });
  jobs.sendBack(BAD);
  await cluster.advance(2 * LEASE_MS);
  t.same(errorCodes(cluster), ['STEP_FAILED']);
  await sources.timer('bad');
  await cluster.advance();
  cluster.errors.length = 0;
  const large = { type: 'large', text: 'x'.repeat(600_000) };
  for (const event of [BAD, large, large, GO]) jobs.sendBack(event);
  await ref.skip();
  t.same(await notesOf(process), ['large', 'go']);
  t.match(cluster.errors, [
    { message: /'large' from the actor 'callback' was dropped/ },
    { message: /'bad'/ },
  ]);
});

test('a result that cannot wait in the record is offered again', async (t) => {
  const { cluster, process, ref, jobs, sources } = await start({ maxAttempts: 1 });
  await sources.timer('bad');
  await cluster.advance();
  jobs.resolve(fail);
  await ref.skip();
  await cluster.advance(LEASE_MS);
  t.match(await notesOf(process), [/cannot be stored/]);
});

test('a delete ends the failures, jobs, messages and keys of an instance', async (t) => {
  const { cluster, process, ref, jobs, sources } = await start({ maxAttempts: 1 });
  const send = () => ref.send(GO, { idempotencyKey: 'key', create: true });
  await send();
  await sources.message('bad');
  await cluster.advance();
  const calls = [send(), ref.delete(), send(), send()];
  t.same(await Promise.all(calls.map(outcomeOf)), Array(4).fill('ok'));
  t.same([await notesOf(process), `${jobs.log}`], [['go'], 'run,start,abort,stop,run,start']);
});

test('a failed send does not use up its idempotency key', async (t) => {
  const { process, ref } = await start();
  await Promise.allSettled([BAD, GO].map((it) => ref.send(it, { idempotencyKey: 'key' })));
  t.same(await notesOf(process), ['go']);
});

test('large outputs are split over commits, and refused above maxRecordBytes', async (t) => {
  const { cluster, ref, sources } = await start();
  const echo = (length: number) => ref.send({ type: 'echo', inner: { type: 'x'.repeat(length) } });
  const before = cluster.requests.once;
  await Promise.all([1, 2, 3].map(() => echo(600_000)));
  t.equal(cluster.requests.once - before, 2);
  t.equal(await outcomeOf(echo(1_100_000)), 'LIMIT');
  t.equal(await outcomeOf(sources.message('x'.repeat(1_100_000))), 'LIMIT');
});

test("a read waits for another process's actions, but not through a fault or close()", async (t) => {
  let onAction = (): void => {};
  const { cluster, process, ref, another } = await start({}, [() => onAction()]);
  const readers = [await another(), await another(), await another()] as const;
  onAction = () => process.disconnect();
  const sent = ref.send(GO);
  await cluster.advance();
  const reads = readers.map((it) => notesOf(it).catch(({ code }) => code));
  await cluster.advance(500);
  loseRequests(readers[1], 'request', () => true);
  const closed = readers[2].close();
  await cluster.advance(100);
  process.reconnect();
  await Promise.all([sent, closed, cluster.advance(100)]);
  t.same(await Promise.all(reads), [['go'], 'TIMEOUT', 'CLOSED']);
});

test('a stored result ends a probation, and a stored event does not', async (t) => {
  const recovery: Untyped = { restarts: 1, phase: 'running' };
  const event = { type: 'call', encoded: 'event' } as const;
  t.ok(isOnProbation({ attempts: 0, recovery, pending: [event] }));
  t.notOk(isOnProbation({ attempts: 0, recovery, pending: [event, { ...event, job: 1 }] }));
  t.notOk(isOnProbation({ ...NO_HEADER, recovery: { ...recovery, phase: 'exhausted' } }));
});

test('repeatActions continues after a crash, and reports a call that was not storable', async (t) => {
  let onAction = (): void => {};
  const { cluster, process, ref, jobs, another } = await start({ repeatActions: true }, [
    () => onAction(),
  ]);
  onAction = process.kill;
  for (const event of [GO, GO]) void ref.send(event, { idempotencyKey: 'key' });
  for (const event of [{ type: 'lost', fail }, BAD, { type: 'last' }]) void ref.send(event);
  jobs.sendBack({ type: 'signal' });
  await cluster.advance();
  const next = await another();
  await cluster.advance(2 * LEASE_MS);
  t.same(await notesOf(next), ['go', 'last', 'signal']);
  t.same(errorCodes(cluster), ['NOT_FOUND', 'STEP_FAILED']);
});

test('a hold or a waiting step blocks an upgrade, and a suspension hides a backoff', async (t) => {
  const held: Untyped = { ...NO_HEADER, hold: { type: 'backoff' } };
  t.ok(isBlocked(held));
  t.ok(isBlocked({ attempts: 0, pending: [{ type: 'message' }] }));
  const unloadable = { ...held, loading: { error: 'refused' } };
  t.equal(indexedStateOf({ value: 'a', status: 'active' }, unloadable), '#suspended.a');
});
