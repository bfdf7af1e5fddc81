/** Workers share the promises that wait for `concurrency`. */
import { test } from 'tap';
import { clientAddress } from '../../../../actors/client-address.js';
import {
  BACKLOG,
  DEQUEUE,
  encodeRequest,
  LIST_OWNED,
  OVERDUE,
  READ_WAITING,
  REQUEUE,
  shardOf,
  TRACKED_SYNC,
} from '../../../../actors/durable/protocol.js';
import {
  HEARTBEAT_MS,
  Jobs,
  LEASE_MS,
  loseRequests,
  storedView,
  type Untyped,
  untyped,
} from '../fixtures.js';
import { TestCluster, type TestProcess } from '../test-cluster.js';

const HOUR_MS = 3_600_000;
const SHARDS = 3;
const CALLER = clientAddress('caller', 'web');

/** The input of a video is the time that it takes to render. */
function studio() {
  const cluster = new TestCluster(SHARDS);
  const mail = new Jobs();
  const started: string[] = [];
  const worker = (
    concurrency: Record<string, number> = { render: 2 },
    address = 'test',
    ports = {},
  ) => {
    const ran: string[] = [];
    const render = untyped.fromPromise(({ input: { id, ms } }: Untyped) => {
      for (const it of [ran, started]) it.push(id);
      return new Promise<void>((resolve) => process.backend.host.ports.loop.after(ms, resolve));
    });
    const video = untyped.setup({ actors: { render, mail: mail.promise } }).createMachine({
      context: ({ input, self }: Untyped) => ({ id: self.id, ms: input }),
      initial: 'rendering',
      on: { mail: { actions: untyped.spawnChild('mail') } },
      states: {
        rendering: {
          invoke: { src: 'render', input: ({ context }: Untyped) => context, onDone: 'ready' },
          after: { 60000: 'late' },
        },
        ready: {},
        late: {},
      },
    });
    const process: TestProcess = cluster.start(video, { concurrency }, address, ports);
    const upload = async (count: number, ms: number): Promise<void> => {
      for (let id = 0; id < count; id++) {
        await process.create(`${id}`, ms);
        cluster.stall(1);
      }
    };
    return { ...process, ran, upload };
  };
  return { cluster, mail, started, worker };
}

test('new workers share a backlog that has moved with its shards, and each job runs once', async (t) => {
  const { cluster, started, worker } = studio();
  const first = worker();
  await first.upload(100, 600);
  await cluster.advance(2 * HEARTBEAT_MS);
  for (let shard = 0; shard < SHARDS; shard++) cluster.store.move(shard);
  const others = [worker(), worker(), worker()];
  await cluster.advance(9_000);
  t.same([(await first.count()).states, started.length, cluster.errors], [{ ready: 100 }, 100, []]);
  for (const { ran } of others) t.ok(ran.length >= 20, `${ran.length} jobs`);
});

test('a worker holds no long job that it cannot start, and takes the oldest one next', async (t) => {
  const { cluster, started, worker } = studio();
  const first = worker({ render: 1 });
  await first.upload(8, 4_000);
  await cluster.advance(10_000);
  t.equal(first.backend.host.usage.activeInstances, 1);
  await cluster.advance(20_000);
  t.equal(started.join(''), '01234567');
});

test('one worker runs the jobs of all shards in the order of their creation', async (t) => {
  for (const [creator, render] of [
    ['worker', 1],
    ['worker', 3],
    ['caller', 1],
    ['caller', 3],
  ] as const) {
    const { cluster, started, worker } = studio();
    const first = worker({ render });
    const process = creator === 'worker' ? first : worker({}, CALLER);
    const ids = Array.from({ length: 60 }, (_, at) => `video ${(at * 37) % 60}`);
    for (const [at, id] of ids.entries()) {
      await process.create(id, 50 + at);
      // Some instances are created in the same millisecond, and the queue runs empty once.
      if (at % 4 === 3) await cluster.advance(at === 31 ? LEASE_MS : 30);
      if (at % 10 === 9) await process.get(ids[at - 1] as string).send({ type: 'ping' });
    }
    cluster.store.move(1);
    await cluster.advance(LEASE_MS);
    t.same(started, ids, `created by the ${creator}, ${render} at a time`);
  }
});

test('each of several workers takes the oldest job, and not the one that it last saw', async (t) => {
  const { cluster, started, worker } = studio();
  const caller = worker({}, CALLER);
  const ids = Array.from({ length: 30 }, (_, at) => `${at}`);
  for (const id of ids) await caller.create(id, 300);
  for (let left = 3; left > 0; left--) {
    worker({ render: 1 });
    await cluster.advance(100);
  }
  await cluster.advance(LEASE_MS);
  t.same(started, ids);
});

test('a worker takes no job that it cannot start, not even for a moment', async (t) => {
  const { cluster, worker } = studio();
  const first = worker({ render: 1 });
  const codes = new Set<number>();
  loseRequests(first, 'request', (code) => !codes.add(code));
  await worker({}, CALLER).upload(10, HOUR_MS);
  await cluster.advance(LEASE_MS);
  t.same([first.ran, first.backend.host.usage.activeInstances], [['0'], 1]);
  t.notOk(codes.has(REQUEUE.code));
});

test('workers share the instances that need two limits, and pass those that lack one', async (t) => {
  const cluster = new TestCluster(SHARDS);
  const states = (src: string) => ({
    initial: 'on',
    states: { on: { invoke: { src, onDone: 'off' } }, off: {} },
  });
  const start = (address: string) => {
    const ran: string[] = [];
    const job = (name: string, ms: number) =>
      untyped.fromPromise(({ self }: Untyped) => {
        ran.push(`${name} ${self._parent.id}`);
        return new Promise<void>((done) => process.backend.host.ports.loop.after(ms, done));
      });
    const actors = { encode: job('encode', 100), caption: job('caption', 60_000) };
    const machineOf = (...names: string[]) => {
      const regions = Object.fromEntries(names.map((it) => [it, states(it)]));
      return untyped.createMachine({ type: 'parallel', states: regions }, { actors });
    };
    const machines = { m: machineOf('encode', 'caption'), silent: machineOf('encode') };
    const concurrency = address === CALLER ? {} : { encode: 1, caption: 1 };
    const process: TestProcess = cluster.start(machines.m, { machines, concurrency }, address);
    return { ...process, ran };
  };
  const [caller, first] = [start(CALLER), start('first')];
  for (const id of '123') await caller.create(id);
  await caller.create('4', undefined, 'silent');
  await cluster.advance(LEASE_MS);
  t.same(first.ran, ['encode 1', 'caption 1', 'encode 4']);
  const others = [start('second'), start('third')];
  await cluster.advance(LEASE_MS);
  const ran = others.map((it) => String(it.ran));
  t.same(ran.sort(), ['encode 2,caption 2', 'encode 3,caption 3']);
});

/** The machines `a` and `b` need one slot each, and `both` needs the two. */
function twoLimits(aMs: number, bMs: number) {
  const cluster = new TestCluster(SHARDS);
  const started: string[] = [];
  const job = (ms: number) =>
    untyped.fromPromise(({ self }: Untyped) => {
      started.push(self._parent.id);
      return new Promise<void>((done) => process.backend.host.ports.loop.after(ms, done));
    });
  const actors = { a: job(aMs), b: job(bMs) };
  const machineOf = (...names: string[]) =>
    untyped.createMachine({ invoke: names.map((src) => ({ src })) }, { actors });
  const machines = { a: machineOf('a'), b: machineOf('b'), both: machineOf('a', 'b') };
  const process: TestProcess = cluster.start(machines.a, { machines, concurrency: { a: 1, b: 1 } });
  return { cluster, process, started };
}

test('an instance with two limits starts although its slots are never free together', async (t) => {
  const { cluster, process, started } = twoLimits(1_010, 1_130);
  for (let at = 0; at < 20; at++) {
    for (const machine of 'ab') await process.create(`${at}`, undefined, machine);
    if (at === 0) await process.create('both', undefined, 'both');
    await cluster.advance(1_000);
  }
  t.equal(started.filter((it) => it === 'both').length, 2);
});

test('new jobs that always find a free slot do not starve an instance with two limits', async (t) => {
  const { cluster, process, started } = twoLimits(900, 900);
  for (let at = 0; at < (4 * LEASE_MS) / 500; at++) {
    await process.create(`${at}`, undefined, at % 2 === 0 ? 'a' : 'b');
    if (at === 1) await process.create('both', undefined, 'both');
    await cluster.advance(500);
  }
  t.equal(started.filter((it) => it === 'both').length, 2);
});

test('a worker at maxInstances runs the jobs of the instances that it watches', async (t) => {
  for (const concurrency of [{ job: 2 }, {}]) {
    const cluster = new TestCluster(SHARDS);
    const job = untyped.fromPromise(() => {
      return new Promise<void>((done) => worker.backend.host.ports.loop.after(2_000, done));
    });
    const busy = { invoke: { src: 'job', onDone: 'ready' } };
    const states = { idle: { on: { go: 'busy' } }, busy, ready: {} };
    const machine = untyped.createMachine({ initial: 'idle', states }, { actors: { job } });
    const worker: TestProcess = cluster.start(machine, { concurrency, maxInstances: 10 });
    const caller = cluster.start(machine, {}, CALLER);
    for (let id = 0; id < 10; id++) (await worker.create(`${id}`)).subscribe(() => {});
    for (let id = 0; id < 10; id++) await caller.get(`${id}`).send({ type: 'go' });
    await cluster.advance(3 * LEASE_MS);
    t.same((await caller.count()).states, { ready: 10 });
  }
});

test('the events that a waiting instance emits do not pile up for its promises', async (t) => {
  const cluster = new TestCluster();
  cluster.limits = { 'durable.heldBytes': 1 };
  const on = { ping: { actions: untyped.emit({ type: 'pong' }) } };
  const actors = { job: new Jobs().promise };
  const machine = untyped.createMachine({ invoke: { src: 'job' }, on }, { actors });
  const worker = cluster.start(machine, { concurrency: { job: 1 } });
  for (const id of '12') await worker.create(id);
  for (let left = 3; left > 0; left--) await t.resolves(worker.get('2').send({ type: 'ping' }));
});

test('a backlog delays neither the timers nor the other jobs of its instances', async (t) => {
  const { cluster, mail, worker } = studio();
  const first = worker();
  await first.upload(6, HOUR_MS);
  await cluster.advance(LEASE_MS);
  await first.get('5').send({ type: 'mail' });
  await cluster.advance();
  t.same(mail.log, ['run']);
  await cluster.advance(60_000 - LEASE_MS);
  t.same([(await first.count()).states, mail.log], [{ late: 6 }, ['run']]);
});

test('neither new jobs nor its own steps keep a job in the backlog', async (t) => {
  const { cluster, started, worker } = studio();
  const first = worker({ render: 1 });
  await first.upload(4, 3_000);
  for (let at = 0; at < 40; at++) {
    await first.create(`new ${at}`, 3_000);
    if (at % 6 === 5) await first.get('3').send({ type: 'ping' });
    await cluster.advance(500);
  }
  t.same(started.toSorted().slice(0, 4), ['0', '1', '2', '3']);
});

test('events for the waiting instances do not leave the backlog with one worker', async (t) => {
  const { cluster, worker } = studio();
  const first = worker({ render: 1 });
  await first.upload(20, HOUR_MS);
  await cluster.advance(LEASE_MS);
  for (let id = 0; id < 20; id++) await first.get(`${id}`).send({ type: 'ping' });
  const { ran } = worker({ render: 15 });
  await cluster.advance(LEASE_MS);
  t.equal(ran.length, 15);
});

test('a worker without the limit takes the whole backlog', async (t) => {
  const { cluster, worker } = studio();
  await worker().upload(6, HOUR_MS);
  await cluster.advance(LEASE_MS);
  const { ran } = worker({});
  await cluster.advance();
  t.same(ran.sort(), ['2', '3', '4', '5']);
});

test('a backlog is overdue without a worker, but not while its worker is busy', async (t) => {
  for (const jobMs of [3_000, HOUR_MS]) {
    for (const stop of ['kill', 'close'] as const) {
      const { cluster, worker } = studio();
      const shards = [...Array(SHARDS).keys()];
      const overdue = () => shards.flatMap((it) => cluster.store.ask(it, OVERDUE, {}));
      const overdueShards = () => overdue().filter((it) => it.overdueMicros > 0).length;
      const first = worker({ render: 1 });
      await first.upload(20, jobMs);
      await cluster.advance(20_000);
      for (const shard of shards) cluster.store.move(shard);
      t.equal(overdueShards(), 0, `jobs of ${jobMs} ms`);
      await Promise.all([first[stop](), cluster.advance(2 * LEASE_MS)]);
      t.equal(overdueShards(), SHARDS, stop);
    }
  }
});

test('an unavailable shard does not hold up the backlogs of the other shards', async (t) => {
  const { cluster, started, worker } = studio();
  await worker({ render: 1 }).upload(8, 3_000);
  await cluster.advance(2_500);
  cluster.unavailableShard = shardOf('m/1', SHARDS);
  await cluster.advance(30_000);
  t.same(
    started,
    [...'01234567'].filter((id) => shardOf(`m/${id}`, SHARDS) !== cluster.unavailableShard),
  );
});

test('a lost request or reply neither loses nor repeats a job', async (t) => {
  for (const { code } of [REQUEUE, DEQUEUE, READ_WAITING]) {
    for (const lost of ['request', 'reply'] as const) {
      const { cluster, started, worker } = studio();
      const first = worker();
      let left = 2;
      loseRequests(first, lost, (it) => it === code && left-- > 0);
      // This caller queues nothing, so the worker must.
      await worker({}, CALLER, { isOnlyProcess: () => true }).upload(6, 3_000);
      await cluster.advance(20_000);
      t.same([started.sort().join(''), left <= 0], ['012345', true], `${code} ${lost}`);
    }
  }
});

test('a job starts even if its notice overflows', async (t) => {
  const { cluster, started, worker } = studio();
  cluster.limits = { 'durable.noticesBytes': 1 };
  await worker().upload(12, HOUR_MS);
  await cluster.advance(LEASE_MS);
  worker({ render: 10 });
  await cluster.advance(LEASE_MS);
  t.equal(started.length, 12);
});

for (const [claim, { code }, concurrency] of [
  ['a dequeue', DEQUEUE, { render: 12 }],
  ['a claim without a limit', TRACKED_SYNC, {}],
  ['a takeover', TRACKED_SYNC, {}],
] as const) {
  test(`jobs start once if ${claim} loses both its reply and its notices`, async (t) => {
    const { cluster, worker } = studio();
    cluster.limits = { 'durable.noticesBytes': 1 };
    const isTakeover = claim === 'a takeover';
    const first = worker({ render: isTakeover ? 12 : 2 });
    await first.upload(12, HOUR_MS);
    if (isTakeover) first.kill();
    await cluster.advance(2 * LEASE_MS);
    const second = worker(concurrency);
    for (const lost of [code, LIST_OWNED.code]) {
      let left = SHARDS;
      loseRequests(second, 'reply', (it) => it === lost && left-- > 0);
    }
    await cluster.advance();
    // Each page now has one key.
    cluster.limits = { ...cluster.limits, 'durable.replyBytes': 1 };
    await cluster.advance(5 * LEASE_MS);
    const count = isTakeover ? 12 : 10;
    t.same([second.ran.length, new Set(second.ran).size], [count, count]);
  });
}

test('a job starts if its dequeue takes effect after the worker has given up', async (t) => {
  const { cluster, started, worker } = studio();
  const first = worker({ render: 1 });
  const { ports, name: host } = first.backend.host;
  const deliver = ports.request;
  loseRequests(first, 'request', (it) => it === DEQUEUE.code);
  await first.upload(2, 3_000);
  await cluster.advance(LEASE_MS);
  const request = { host, leaseMicros: 1000 * LEASE_MS, machines: ['m'], claimsMax: 1 };
  const bytes = encodeRequest(DEQUEUE, { ...request, backlog: `${BACKLOG}render` });
  deliver(shardOf('m/1', SHARDS), 'once', bytes, () => {});
  await cluster.advance(2 * LEASE_MS);
  t.same(started, ['0', '1']);
});

test('jobs stay with the only process', async (t) => {
  const { cluster, worker } = studio();
  await worker({ render: 2 }, 'test', { isOnlyProcess: () => true }).upload(3, HOUR_MS);
  const { version } = storedView(cluster, '2');
  await cluster.advance(LEASE_MS);
  t.equal(storedView(cluster, '2').version, version);
});
