/** Whichever request fails, a workflow completes without a caller and leaves nothing behind. */
import { test } from 'tap';
import { DELIVER } from '../../../actors/durable/protocol.js';
import { instanceRef } from '../../../src/entry/durable.js';
import { contentsOf } from '../../../src/services/durable/xstate/record.js';
import {
  deploy,
  GO,
  Jobs,
  KEEP,
  LEASE_MS,
  loseRequests,
  note,
  storedView,
  touch,
  type Untyped,
  untyped,
} from './fixtures.js';
import { TestCluster, type TestProcess } from './test-cluster.js';

const { createMachine, fromPromise, raise, sendTo } = untyped;

/** Each operation fails at each of its first uses. Later uses are mostly idle heartbeats. */
const USES_MAX = 3;
const SETTLE_MS = 3 * LEASE_MS;
const IDLE = { activeInstances: 0, pendingCalls: 0 };

type Workflow = (makeFaulty: (process: TestProcess) => TestProcess) => Promise<unknown>;

const storedNotes = (cluster: TestCluster, id = '1') =>
  (contentsOf(storedView(cluster, id)).context as Untyped).notes;

function testWithFaults(claim: string, expected: unknown, workflow: Workflow): void {
  test(claim, async (t) => {
    const requests = new Set<string>();
    const run = async (lost: 'request' | 'reply', selected: string) => {
      const uses = new Map<number, number>();
      let faulty: TestProcess | undefined;
      const result = await workflow((process) => {
        faulty = process;
        loseRequests(process, lost, (code) => {
          const use = (uses.get(code) ?? 0) + 1;
          const name = `${use} of operation ${code}`;
          uses.set(code, use);
          if (use <= USES_MAX) requests.add(name);
          return name === selected;
        });
        return process;
      });
      t.strictSame(
        [result, faulty?.backend.host.usage],
        [expected, IDLE],
        `lost ${lost} ${selected}`,
      );
    };
    await run('request', 'none');
    for (const it of [...requests]) {
      await run('request', it);
      await run('reply', it);
    }
  });
}

testWithFaults(
  'a timer, a promise and a message each take effect once',
  [['go', 7], ['paid'], 1],
  async (makeFaulty) => {
    const cluster = new TestCluster(2);
    let actions = 0;
    const onDone = {
      target: 'idle',
      actions: [note, sendTo(instanceRef('m', '2'), { type: 'paid' })],
    };
    const on = {
      start: { actions: raise(GO, { delay: 100 }) },
      go: { target: 'paying', actions: [note, () => actions++] },
      paid: { actions: note },
    };
    const states = {
      idle: { on },
      paying: { invoke: { src: fromPromise(async () => 7), onDone } },
    };
    const process = await deploy(cluster, createMachine({ initial: 'idle', states }));
    await process.create('2');
    await (await process.create('1')).send({ type: 'start' });
    makeFaulty(process);
    await cluster.advance(SETTLE_MS);
    return [storedNotes(cluster), storedNotes(cluster, '2'), actions];
  },
);

testWithFaults('a timer fires although its flush fails', ['go', 'mail'], async (makeFaulty) => {
  const cluster = new TestCluster();
  const actions = sendTo(instanceRef('m', '1'), { type: 'mail' });
  const machine = createMachine({
    entry: raise(GO, { delay: 100 }),
    on: { post: { actions }, '*': { actions: note } },
  });
  const first = await deploy(cluster, machine);
  await first.create('1');
  const sender = await first.create('2');
  // The first process claims the message, and stops before it has delivered it.
  loseRequests(first, 'request', (code) => code === DELIVER.code);
  await sender.send({ type: 'post' });
  await cluster.advance();
  first.kill();
  makeFaulty(cluster.start(machine));
  await cluster.advance(SETTLE_MS);
  return storedNotes(cluster)?.toSorted();
});

testWithFaults(
  'a takeover migrates the instance and restarts its promise',
  [7],
  async (makeFaulty) => {
    const cluster = new TestCluster();
    const invoke = { src: 'job', onDone: { actions: note } };
    const machineOf = (version: string, job: unknown) =>
      createMachine({ version, invoke }, { actors: { job } });
    const old = cluster.start(machineOf('1', new Jobs().promise));
    await old.create('1');
    await old.close();
    makeFaulty(
      cluster.start(
        machineOf(
          '2',
          fromPromise(async () => 7),
        ),
        KEEP,
      ),
    );
    await cluster.advance(SETTLE_MS);
    return storedNotes(cluster);
  },
);

testWithFaults('an outdated process hands a result over', [[7], 1], async (makeFaulty) => {
  const cluster = new TestCluster();
  const jobs = new Jobs();
  const machineOf = (rest: object) => createMachine({ invoke: { src: jobs.promise, ...rest } });
  const old = cluster.start(machineOf({}));
  await old.create('1');
  await touch(await deploy(cluster, machineOf({ onDone: { actions: note } })));
  makeFaulty(old);
  jobs.resolve(7);
  await cluster.advance(SETTLE_MS);
  return [storedNotes(cluster), jobs.runs.length];
});

testWithFaults('a sweep reaches every instance', ['b', 'b', 'b'], async (makeFaulty) => {
  const cluster = new TestCluster(2);
  const old = cluster.start(createMachine({ initial: 'a', states: { a: {} } }));
  for (const id of '123') await old.create(id);
  await old.close();
  cluster.sweeps = true;
  const machine = createMachine({ initial: 'b', states: { b: {} } });
  makeFaulty(cluster.start(machine, { migrate: { m: () => ({ value: 'b', context: {} }) } }));
  await cluster.advance(SETTLE_MS);
  return [...'123'].map((id) => contentsOf(storedView(cluster, id)).value);
});

testWithFaults('a subscriber sees the commit of another process', ['go'], async (makeFaulty) => {
  const cluster = new TestCluster();
  const machine = createMachine({ on: { go: { actions: note } } });
  const ref = await cluster.start(machine).create('1');
  const watcher = cluster.start(machine);
  let notes: unknown;
  const subscription = watcher.get('1').subscribe(({ context }) => {
    notes = context.notes;
  });
  await cluster.advance();
  makeFaulty(watcher);
  cluster.stall(2 * LEASE_MS);
  await ref.send(GO);
  await cluster.advance(LEASE_MS);
  subscription.unsubscribe();
  await cluster.advance();
  return notes;
});
