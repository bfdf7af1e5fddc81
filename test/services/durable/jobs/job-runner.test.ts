/** The start and end of jobs, and the events and snapshots that they receive. */
import { test } from 'tap';
import { clientAddress } from '../../../../actors/client-address.js';
import { instanceRef } from '../../../../src/entry/durable.js';
import { JobRunner } from '../../../../src/services/durable/jobs/job-runner.js';
import {
  deploy,
  errorCodes,
  fail,
  GO,
  HEARTBEAT_MS,
  Jobs,
  LEASE_MS,
  note,
  notesOf,
  storedView,
  type Untyped,
  untyped,
} from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';

const { assign, createActor, createMachine, emit, fromCallback, sendTo, spawnChild, stopChild } =
  untyped;

function running({ promise, callback }: Jobs, ...names: string[]) {
  const invoke = names.map((src) => ({
    id: src,
    src,
    input: ({ self }: Untyped) => self.id,
    onDone: { actions: note },
  }));
  return createMachine(
    { invoke, on: { go: { actions: note } } },
    { actors: { promise, callback } },
  );
}

test('concurrency limits only promises, and a cancelled one frees only its own turn', async (t) => {
  const cluster = new TestCluster();
  const jobs = new Jobs();
  const process = cluster.start(running(jobs, 'promise', 'callback'), {
    concurrency: { promise: 1, callback: 1 },
  });
  for (const id of '1234') await process.create(id);
  t.equal(jobs.runs.splice(0).length, 5);
  for (const id of '21') await process.get(id).delete();
  await cluster.advance();
  t.same(
    jobs.runs.map(({ input }) => input),
    ['3'],
  );
});

test('a drain ends with the last promise, and the host claims no more work', async (t) => {
  const cluster = new TestCluster();
  const jobs = new Jobs();
  const machine = running(jobs, 'promise', 'callback');
  const process = cluster.start(machine);
  const drain = () => process.backend.host.pool.drain(() => jobs.log.push('drained'));
  await process.create('1');
  drain();
  drain();
  await process.create('2');
  await cluster.start(machine, {}, clientAddress('caller', 'test')).create('3');
  jobs.resolve(7);
  await cluster.advance(LEASE_MS);
  drain();
  await process.close();
  t.equal(`${jobs.log}`, 'run,start,start,drained,drained,drained,stop,stop');
});

test('without its lease, a host stops a callback and lets a promise finish', async (t) => {
  for (const winner of [0, 1] as const) {
    const cluster = new TestCluster();
    const jobs = [new Jobs(), new Jobs()] as const;
    const first = cluster.start(running(jobs[0], 'promise', 'callback'));
    await first.create('1');
    first.disconnect();
    const second = cluster.start(running(jobs[1], 'promise', 'callback'));
    await cluster.advance(LEASE_MS - HEARTBEAT_MS);
    t.same(
      jobs.map(({ log }) => `${log}`),
      ['run,start,stop', ''],
    );
    await cluster.advance(LEASE_MS);
    first.reconnect();
    await cluster.advance();
    jobs[0].sendBack(GO);
    jobs[winner].resolve(7);
    await cluster.advance();
    const expected =
      winner === 0 ? ['run,start,stop', 'run,start,abort'] : ['run,start,stop,abort', 'run,start'];
    t.same(
      jobs.map(({ log }) => `${log}`),
      expected,
    );
    t.same([await notesOf(second), first.backend.host.usage.activeInstances], [[7], 0]);
  }
});

test('a host at maxInstances reports that once, and claims the rest later', async (t) => {
  const cluster = new TestCluster();
  const jobs = new Jobs();
  const caller = cluster.start(running(jobs, 'promise'), {}, clientAddress('caller', 'test'));
  for (const id of '12') await caller.create(id);
  cluster.start(running(jobs, 'promise'), { maxInstances: 1 });
  await cluster.advance(LEASE_MS);
  t.same([jobs.log, errorCodes(cluster)], [['run'], ['LIMIT']]);
  jobs.resolve(7);
  await cluster.advance(HEARTBEAT_MS);
  t.same(jobs.log, ['run', 'run']);
});

test('a result is accepted at maxPending', async (t) => {
  const cluster = new TestCluster();
  const jobs = new Jobs();
  const process = cluster.start(running(jobs, 'promise'), { maxPending: 1 });
  const ref = await process.create('1');
  process.disconnect();
  const sent = ref.send(GO);
  jobs.resolve(7);
  await cluster.advance();
  process.reconnect();
  await Promise.all([sent, cluster.advance()]);
  t.same(await notesOf(process), ['go', 7]);
});

test('messages cross shards without a hint, and a short-lived callback gets its event', async (t) => {
  const cluster = new TestCluster(2);
  const jobs = new Jobs();
  const ids = [...'1234'];
  const actions = ids.flatMap((id) =>
    ['open', 'close'].map((type) => sendTo(instanceRef('m', id), { type })),
  );
  const open = { actions: [spawnChild(jobs.callback, { id: 'job' }), sendTo('job', GO)] };
  const process = await deploy(
    cluster,
    createMachine({ on: { go: { actions }, open, close: { actions: stopChild('job') } } }),
  );
  cluster.dropsHints = true;
  for (const id of ids) await process.create(id);
  await (await process.create('sender')).send(GO);
  await cluster.advance();
  t.equal(jobs.log.filter((it) => it === 'go').length, ids.length);
  t.same(
    ids.flatMap((id) => storedView(cluster, id).inbox),
    [],
  );
});

test('a job can send to another instance, if its process has that machine', async (t) => {
  const cluster = new TestCluster();
  const src = fromCallback(({ input }: Untyped) => {
    for (const it of input ?? []) it.send(GO);
  });
  const process = cluster.start(
    createMachine({
      invoke: { src, input: ({ event }: Untyped) => event.input },
      on: { go: { actions: note } },
    }),
  );
  await process.create('1', [
    instanceRef('m', '2', { create: true }),
    instanceRef('m', '3'),
    instanceRef('other', '1'),
  ]);
  await cluster.advance();
  t.same(
    [await notesOf(process, '2'), (await process.count()).waiting, errorCodes(cluster)],
    [['go'], 1, ['USAGE']],
  );
});

test("a job's subscription to a sibling reports each change and the end", async (t) => {
  const on = {
    go: { actions: [note, emit(GO)] },
    finish: 'done',
    crash: { actions: assign(fail) },
  };
  const sibling = createMachine({
    initial: 'open',
    states: { open: { on }, done: { type: 'final' } },
  });
  for (const [end, where, expected] of [
    ['finish', 'here', 'emitted,open,done,complete'],
    ['crash', 'here', 'emitted,open,Error: a bug'],
    ['stop', 'here', 'emitted,open,complete'],
    ['finish', 'elsewhere', 'open,done,complete'],
    ['crash', 'elsewhere', 'open,Error: a bug'],
    ['stop', 'elsewhere', 'open,complete'],
  ] as const) {
    const cluster = new TestCluster();
    const seen: unknown[] = [];
    const src = fromCallback(({ system }: Untyped) => {
      const actor = system.get('sibling');
      actor.on('go', () => seen.push('emitted'));
      actor.subscribe(() => cancelled.unsubscribe());
      const cancelled = actor.subscribe(() => seen.push('cancelled'));
      actor.subscribe(
        (it: Untyped) => seen.push(it.value),
        (it: unknown) => seen.push(it),
        () => seen.push('complete'),
      );
    });
    const forward = { actions: untyped.forwardTo('sibling') };
    const machine = createMachine({
      invoke: [{ id: 'sibling', systemId: 'sibling', src: sibling, onError: {} }, { src }],
      on: {
        // The reference keeps the sibling in the record after its end.
        keep: { actions: assign({ ref: ({ system }: Untyped) => system.get('sibling') }) },
        stop: { actions: stopChild('sibling') },
        go: forward,
        finish: forward,
        crash: forward,
      },
    });
    const own = await cluster.start(machine).create('1');
    const ref = where === 'here' ? own : cluster.start(machine).get('1');
    for (const type of ['keep', 'go', 'keep', end, 'other']) {
      await ref.send({ type });
      await cluster.advance();
    }
    t.equal(`${seen}`, expected, `${end} ${where}`);
  }
});

/** Runs the steps of a script on one callback. Returns the job's events and the stored phases. */
async function logOf(script: string): Promise<string> {
  const cluster = new TestCluster();
  const { ports, pool, placement, probations } = cluster.start(createMachine({})).backend.host;
  const host: Untyped = { ports, pool, placement, probations, isClosed: false };
  const log: string[] = [];
  const start = () => {
    log.push('start');
    return {
      send: () => log.push('event'),
      stop: (why: Error) => log.push(why ? 'abort' : 'stop'),
    };
  };
  const jobs: Untyped[] = [
    { idempotencyKey: 'callback', number: 1, attempt: 1, src: 'job', start },
  ];
  const header: Untyped = { pending: [] };
  const recovery = { restarts: 1, lengthMs: LEASE_MS };
  const refresh = (...events: Untyped[]) => runner.reconcile(jobs, header, events);
  const steps: Untyped = {
    create: () => [runner.setOwner(true, true), refresh()],
    claim: () => [runner.setOwner(true, false), refresh()],
    lose: () => [runner.setOwner(false, false), refresh()],
    expire: () => [runner.disown(), refresh()],
    close: () => [Object.assign(host, { isClosed: true }), runner.close(), refresh()],
    outdate: () => runner.keepPromises(jobs.map((it) => it.idempotencyKey)),
    event: () => refresh({ job: 'callback', event: GO }),
    promise: () => jobs.fill({ ...jobs[0], idempotencyKey: 'promise', isPromise: true }),
    finish: () => jobs.pop(),
    result: () => header.pending.push({ type: 'call', job: 1 }),
    crashed: () => Object.assign(header, { recovery }),
    cleared: () => Object.assign(header, { recovery: undefined }),
    tick: () => cluster.advance(HEARTBEAT_MS / 2),
    wait: () => cluster.advance(LEASE_MS),
    status: () => log.push(runner.isActive ? 'active' : 'idle'),
  };
  const runner: JobRunner = new JobRunner(host, {
    refresh,
    checkLease: () => {},
    crashCount: () => header.recovery,
    record: (phase, done) => {
      log.push(phase);
      steps.commit = () => {
        header.recovery = { ...recovery, phase };
        done(true);
      };
    },
  });
  for (const step of script.split(' ')) await steps[step]();
  return log.join(' ');
}

for (const [rule, scripts] of Object.entries({
  'a takeover counts a restart only if a job may start again': {
    'promise create expire claim': 'start',
    'promise create expire crashed claim wait': 'start',
    'create promise claim': 'start stop start',
    'finish claim status': 'active',
    'crashed finish claim wait': 'running',
    'crashed claim tick claim tick': 'running',
    'crashed claim lose wait': '',
  },
  'a probation clears only the jobs that it has covered': {
    'claim claim commit wait': 'running start survived',
    'claim lose status commit wait': 'running active control',
    'claim lose commit wait claim commit commit': 'running control running start',
    'claim commit finish claim wait': 'running start stop survived',
    'claim commit result claim wait': 'running start stop',
    'claim commit cleared claim wait': 'running start',
    'claim close commit wait': 'running survived',
    'claim commit close wait': 'running start abort survived',
    'crashed claim close wait': '',
  },
  'a host that gives up an instance keeps only its running promises': {
    'create lose status event create': 'start stop idle start',
    'create expire': 'start stop',
    'promise create lose status': 'start active',
    'promise create outdate': 'start',
    'promise create finish outdate status': 'start stop idle',
    'claim commit outdate status wait': 'running start abort idle',
  },
})) {
  test(rule, async (t) => {
    for (const [script, log] of Object.entries(scripts)) t.equal(await logOf(script), log, script);
  });
}

test("a callback's cleanup aborts its own controller with its own reason", async (t) => {
  const controller = new AbortController();
  const src = fromCallback(() => () => controller.abort('own'));
  const process = new TestCluster().start(createMachine({ invoke: { src } }));
  await process.create('1');
  await process.close();
  t.equal(controller.signal.reason, 'own');
});

test('an oversized result fails its job with a RangeError, and causes no warning', async (t) => {
  const warnings = t.capture(process, 'emitWarning');
  const cluster = new TestCluster();
  const jobs = new Jobs();
  const keep = { actions: assign({ event: ({ event }: Untyped) => event }) };
  const machine = createMachine({ invoke: { src: jobs.promise, onDone: keep, onError: keep } });
  const ref = await cluster.start(machine, { maxRecordBytes: 5_000 }).create('1');
  jobs.resolve('x'.repeat(5_000));
  await cluster.advance();
  t.equal((await ref.getSnapshot()).context.event.error.constructor, RangeError);
  t.same([errorCodes(cluster), warnings()], [['LIMIT'], []]);
});

/** Its callback sends three events at once, and the first one makes the machine leave the state. */
function bursting(when: string, { onOne = [], onRest = [] }: Record<string, unknown[]> = {}) {
  let send = (): void => {};
  const src = fromCallback(({ sendBack, receive }: Untyped) => {
    send = () => {
      for (const type of ['one', 'two', 'three']) sendBack({ type });
    };
    if (when === 'start') send();
    if (when === 'receive') receive(send);
  });
  const on = {
    go: { actions: sendTo('job', GO) },
    stay: { actions: note },
    leave: { target: 'b', actions: note },
    one: { target: 'b', actions: [note, ...onOne] },
  };
  const rest = { actions: [note, ...onRest] };
  const states = { a: { invoke: { id: 'job', src }, on }, b: { on: { '*': rest } } };
  return { machine: createMachine({ initial: 'a', states }), send: () => send() };
}

test("a callback's burst outlives its state as under createActor, and later events do not", async (t) => {
  const all = ['one', 'two', 'three'];
  const plain = [() => {}];
  const variants = { pure: {}, 'first locks': { onOne: plain }, 'rest locks': { onRest: plain } };
  for (const [when, expected] of Object.entries({ start: all, receive: all, later: ['one'] })) {
    for (const [variant, actions] of Object.entries(variants)) {
      const { machine, send } = bursting(when, actions);
      const actor = createActor(machine).start();
      if (when === 'receive') actor.send(GO);
      if (when === 'later') send();
      send();
      t.same(actor.getSnapshot().context.notes, expected, `${when}, createActor`);
      for (const batchCalls of [1, 256]) {
        const cluster = new TestCluster();
        cluster.limits = { 'durable.batchCalls': batchCalls };
        const process = cluster.start(machine);
        const ref = await process.create('1');
        if (when === 'receive') await ref.send(GO);
        if (when === 'later') send();
        send();
        await cluster.advance();
        const label = `${when}, ${variant}, ${batchCalls} calls in a batch`;
        t.same([await notesOf(process), errorCodes(cluster)], [expected, []], label);
      }
    }
  }
});

test('after a conflict, a burst applies once, unless another host has left its state', async (t) => {
  for (const [type, rest, pauseMs] of [
    ['stay', ['one', 'two', 'three'], 0],
    ['leave', [], 0],
    ['leave', [], 2 * LEASE_MS],
  ] as const) {
    const cluster = new TestCluster();
    const { machine } = bursting('receive');
    const owner = await deploy(cluster, machine);
    const other = await deploy(cluster, machine);
    const ref = await owner.create('1');
    cluster.onCommit = () => owner.disconnect();
    await ref.send(GO);
    cluster.onCommit = () => {};
    await cluster.advance(pauseMs);
    await other.get('1').send({ type });
    owner.reconnect();
    await cluster.advance();
    t.same(await notesOf(other), [type, ...rest], `${type} after ${pauseMs} ms`);
  }
});

test("the rest of a stopped callback's burst never follows another host's commit", async (t) => {
  const cluster = new TestCluster();
  cluster.limits = { 'durable.batchCalls': 1 };
  const { machine } = bursting('receive');
  const owner = await deploy(cluster, machine);
  const other = await deploy(cluster, machine);
  const ref = await owner.create('1');
  ref.subscribe(({ value }) => value === 'b' && owner.disconnect());
  await ref.send(GO);
  await cluster.advance(2 * LEASE_MS);
  await other.get('1').send({ type: 'other' });
  owner.reconnect();
  await cluster.advance();
  t.same(await notesOf(other), ['one', 'other']);
});
