/** Workers and callers of releases 0.4.0 to 0.8.0 share a store with processes of this release. */
import { pathToFileURL } from 'node:url';
import { t as file } from 'tap';
import * as current from '../../src/entry/durable.js';
import { shapeOf, stampOf } from '../../src/services/durable/xstate/shape.js';
import { firstOrRest, repeatTest, scaledTest } from '../repeats.js';
import { note, outcomeOf, untyped } from '../services/durable/fixtures.js';
import { definitionOf } from '../services/durable/xstate/trees.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { conclaveHere } from '../tools/cli/in-process.js';
import { previousRelease, skip } from './previous-release.js';

file.setTimeout(0);

const { and, assign, createMachine, fromPromise, fromTransition, not, raise } = untyped;
const PAY = { type: 'pay' };

/** It has each kind of part that release 0.4.0 compares. */
function order(on = {}, version = '1') {
  const guard = and(['isOpen', not({ type: 'isAbove', params: { cents: 100 } })]);
  const charge = {
    src: 'charge',
    input: { cents: 5 },
    onDone: { target: 'packing', actions: note },
  };
  const states = {
    open: { on: { pay: { guard, target: 'paying', actions: 'count' }, ...on } },
    paying: { invoke: [charge, { id: 'log', src: fromTransition(() => 1, 0) }] },
    packing: { entry: raise({ type: 'x' }, { delay: 'soon' }), after: { 10: 'done' } },
    done: { type: 'final', output: { isPaid: true } },
  };
  const implementations = {
    actors: { charge: fromPromise(async () => 'charged') },
    actions: {
      count: assign({ count: ({ context }: { context: { count: number } }) => context.count + 1 }),
    },
    guards: { isOpen: () => true, isAbove: () => false },
    delays: { soon: 5 },
  };
  return createMachine(
    { version, context: { count: 0 }, initial: 'open', states },
    implementations,
  );
}

repeatTest(
  'upgrade: durable clients of 0.4.0 work until a deploy changes a step',
  {
    skip,
  },
  async (t) => {
    const url = pathToFileURL(previousRelease('src/entry/durable.js', '0.4.0'));
    const released: typeof current = await import(url.href);
    const [peerPort = 0] = await freePorts(1);
    const servers = [`127.0.0.1:${peerPort}`];
    const local = { join: servers, peerPort, dataDir: t.testdir() };
    await using _server = await current.startDurable({
      ...local,
      machines: { other: createMachine({}) },
    });
    const errors: string[] = [];
    const onError = ({ message }: Error): void => void errors.push(message);
    const connect = (release: typeof current, machine: ReturnType<typeof order>, worker = false) =>
      release.connectDurable({ servers, machines: { order: machine }, worker, onError });

    await using oldWorker = await connect(released, order(), true);
    await using caller = await connect(current, order());
    await using oldCaller = await connect(released, order());
    const processes = [oldWorker, caller, oldCaller];
    for (const [at, creator] of processes.entries()) {
      await creator.create('order', `${at}`);
      const ref = processes.at(at - 1)?.get('order', `${at}`);
      await ref?.send(PAY);
      t.same(await ref?.result(), undefined, 'the old worker runs the promise and the timer');
      t.same((await ref?.getSnapshot())?.context, { count: 1, notes: ['charged'] });
    }
    t.same(errors, []);
    const definition = definitionOf({}, { machines: { m: order() } });
    const { stdout } = await conclaveHere([
      'instances',
      'deploys',
      'order',
      '--servers',
      `${servers}`,
    ]);
    t.match(stdout, /replaced .* ago +1 \w+, 1 \w+\norder +\S+ +1 +current .* ago +1 caller\n$/);
    t.match(stdout, stampOf(shapeOf(definition).earlierId), 'both releases compute the same id');

    await using edited = await connect(current, order({ cancel: 'done' }));
    await edited.create('order', 'edited');
    const ref = oldCaller.get('order', 'edited');
    t.equal(await outcomeOf(ref.send({ type: 'cancel' })), 'INCOMPATIBLE');
    t.equal(await outcomeOf(ref.send({ type: 'other' })), 'ok');

    await using upgraded = await connect(released, order({}, '2'));
    await upgraded.create('order', 'upgraded');
    t.equal(await outcomeOf(caller.get('order', 'upgraded').send(PAY)), 'INCOMPATIBLE');
    t.equal(await outcomeOf(caller.create('order', 'new')), 'ok');
  },
);

const OLDER = firstOrRest(['0.8.0', '0.7.0', '0.6.0', '0.5.0'] as const).flatMap((release) =>
  ['server', 'worker', 'caller'].map((older) => ({ release, older })),
);

for (const { release, older } of OLDER) {
  scaledTest(
    `upgrade: a durable ${older} of ${release} works with this one`,
    { skip },
    async (t) => {
      const url = pathToFileURL(previousRelease('src/entry/durable.js', release));
      const released: typeof current = await import(url.href);
      const of = (role: string) => (role === older ? released : current);
      const [peerPort = 0] = await freePorts(1);
      const servers = [`127.0.0.1:${peerPort}`];
      const local = { join: servers, peerPort, dataDir: t.testdir(), replicas: 1 };
      const machines = { order: order() };
      await using _server = await of('server').startDurable({
        ...local,
        machines: { other: createMachine({}) },
      });
      const options = { servers, machines, onError: t.error };
      await using _worker = await of('worker').connectDurable({ ...options, worker: true });
      await using caller = await of('caller').connectDurable({ ...options, worker: false });
      const ref = await caller.create('order', '1');
      await ref.send(PAY);
      await ref.result();
      t.same((await ref.getSnapshot()).context, { count: 1, notes: ['charged'] });
    },
  );
}

repeatTest(
  'upgrade: 0.5.0 continues new instances, but refuses their directory',
  { skip },
  async (t) => {
    const url = pathToFileURL(previousRelease('src/entry/durable.js', '0.5.0'));
    const released: typeof current = await import(url.href);
    const remind = { actions: raise({ type: 'remind' }, { delay: 86_400_000 }) };
    const machines = { order: order({ remind }) };
    const [peerPort = 0] = await freePorts(1);
    const servers = [`127.0.0.1:${peerPort}`];
    const local = { join: servers, peerPort, dataDir: t.testdir(), replicas: 1 };
    const options = { servers, machines, onError: t.error };
    const ids = Array.from({ length: 20 }, (_, at) => `${at}`);
    {
      await using _server = await current.startDurable({
        ...local,
        machines: { other: createMachine({}) },
      });
      await using newer = await current.connectDurable({ ...options, worker: false });
      for (const id of ids) await (await newer.create('order', id)).send({ type: 'remind' });
      await using older = await released.connectDurable({ ...options, worker: true });
      for (const ref of ids.map((id) => older.get('order', id))) {
        await ref.send(PAY);
        await ref.result();
        t.same((await ref.getSnapshot()).context, { count: 1, notes: ['charged'] });
      }
    }
    await t.rejects(released.startDurable({ ...local, machines }), { code: 'DATA_VERSION' });
  },
);
