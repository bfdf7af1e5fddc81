/** Durable servers, workers and callers of the previous release work with those of this one. */
import { t as file, test } from 'tap';
import * as current from '../../src/entry/durable.js';
import { note, untyped } from '../services/durable/fixtures.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { until } from '../until.js';
import { importPrevious, skip } from './previous-release.js';

file.setTimeout(0);

const { and, assign, createMachine, fromPromise, fromTransition, not, raise, sendTo } = untyped;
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
    const optionsOf = (role: string) => {
      const relay = sendTo(() => of(role).instanceRef('mailbox', 'late'), PAY);
      const on = { relay: { actions: relay }, pay: { actions: note } };
      const machines = { order: order(), mailbox: createMachine({ on }) };
      return { servers, machines, onError: t.error };
    };
    await using worker = await of('worker').connectDurable({
      ...optionsOf('worker'),
      worker: true,
    });
    await using caller = await of('caller').connectDurable({
      ...optionsOf('caller'),
      worker: false,
    });
    const ref = await caller.create('order', '1');
    await ref.send(PAY);
    await ref.result();
    t.same((await ref.getSnapshot()).context, { count: 1, notes: ['charged'] });
    const mailbox = await caller.create('mailbox', '1');
    const pay = (idempotencyKey: string) => mailbox.send(PAY, { idempotencyKey });
    await Promise.all([pay('first'), pay('first')]);
    t.same((await pay('first')).context, { notes: ['pay'] });
    if (older === 'server') return;
    const counter = older === 'worker' ? caller : worker;
    const other = (at: number) => mailbox.send({ type: 'other' }, { idempotencyKey: `${at}` });
    await Promise.all(Array.from({ length: 1_000 }, (_, at) => other(at)));
    t.same((await pay('first')).context, { notes: ['pay'] }, 'the shard finds an older key');
    await mailbox.send({ type: 'relay' });
    await until(async () => (await counter.count('mailbox')).waiting === 1);
    const late = await caller.create('mailbox', 'late');
    await late.waitFor(({ context }) => context.notes !== undefined);
  });
}
