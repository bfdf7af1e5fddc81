/** Durable servers, workers and callers of the previous release work with those of this one. */
import { t as file, test } from 'tap';
import * as current from '../../src/entry/durable.js';
import { note, untyped } from '../services/durable/fixtures.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { importPrevious, skip } from './previous-release.js';

file.setTimeout(0);

const { and, assign, createMachine, fromPromise, fromTransition, not, raise } = untyped;
const PAY = { type: 'pay' };

/** It has each kind of part that the id of a deploy covers. */
function order() {
  const guard = and(['isOpen', not({ type: 'isAbove', params: { cents: 100 } })]);
  const charge = {
    src: 'charge',
    input: { cents: 5 },
    onDone: { target: 'packing', actions: note },
  };
  const states = {
    open: { on: { pay: { guard, target: 'paying', actions: 'count' } } },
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
    { version: '1', context: { count: 0 }, initial: 'open', states },
    implementations,
  );
}

for (const older of ['server', 'worker', 'caller']) {
  test(`upgrade: a previous durable ${older} works with this release`, { skip }, async (t) => {
    const released = await importPrevious<typeof current>('src/entry/durable.js');
    const of = (role: string) => (role === older ? released : current);
    const [peerPort = 0] = await freePorts(1);
    const servers = [`127.0.0.1:${peerPort}`];
    const local = { join: servers, peerPort, dataDir: t.testdir(), replicas: 1 };
    await using _server = await of('server').startDurable({
      ...local,
      machines: { other: createMachine({}) },
    });
    const options = { servers, machines: { order: order() }, onError: t.error };
    await using _worker = await of('worker').connectDurable({ ...options, worker: true });
    await using caller = await of('caller').connectDurable({ ...options, worker: false });
    const ref = await caller.create('order', '1');
    await ref.send(PAY);
    await ref.result();
    t.same((await ref.getSnapshot()).context, { count: 1, notes: ['charged'] });
  });
}
