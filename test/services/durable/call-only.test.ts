import { test } from 'tap';
import { createMachine } from 'xstate';
import { decodeReply, encodeRequest, READ } from '../../../actors/durable/protocol.js';
import { headerOf } from '../../../src/services/durable/record/header.js';
import { CALLER, machineOf } from './call-only-machine.js';
import { TestCluster } from './test-cluster.js';

test('call-only: timers and jobs wait for a worker, with their events', async (t) => {
  const [cluster, log] = [new TestCluster(), [] as string[]];
  const ref = await cluster.start(machineOf('caller', log), {}, CALLER).create('1');
  ref.subscribe(() => {});
  for (const n of [1, 2]) await ref.send({ type: 'say', n });
  await cluster.advance(20_000);
  t.same(log, []);
  const worker = cluster.start(machineOf('worker', log));
  await cluster.advance();
  t.same(log.splice(0), ['worker starts', 'worker gets 1', 'worker gets 2', 'worker fires']);
  const reply = cluster.store.execute(0, 'read', encodeRequest(READ, { host: '', key: 'm/1' }));
  t.notOk(headerOf(decodeReply(READ, reply).record).recovery, 'the first start is no restart');
  await worker.close();
  await ref.send({ type: 'say', n: 3 });
  cluster.start(machineOf('next', log));
  await cluster.advance(2_000);
  t.same(log, ['next starts', 'next gets 3']);
  t.same(cluster.errors, []);
});

test('call-only: a worker that listens and sends before its claim sees each event once', async (t) => {
  const [cluster, log] = [new TestCluster(), [] as string[]];
  const worker = cluster.start(machineOf('worker', log));
  const ref = await cluster.start(machineOf('caller', log), {}, CALLER).create('1');
  worker.get('1').on('said', () => log.push('said'));
  await cluster.advance();
  await worker.get('1').send({ type: 'say', n: 1 });
  await ref.send({ type: 'say', n: 2 });
  await cluster.advance(10);
  t.same(log.sort(), ['said', 'said', 'worker gets 1', 'worker gets 2', 'worker starts']);
});

test('call-only: a worker that must migrate the instance delivers its events', async (t) => {
  const [cluster, log] = [new TestCluster(), [] as string[]];
  const ref = await cluster.start(machineOf('caller', log), {}, CALLER).create('1');
  await ref.send({ type: 'say', n: 1 });
  cluster.start(machineOf('worker', log, '2'), { migrate: { m: (it) => it } });
  await cluster.advance(20_000);
  t.same(log, ['worker starts', 'worker gets 1', 'worker fires']);
});

test('call-only: a host with an outdated machine suspends no instance', async (t) => {
  const cluster = new TestCluster();
  cluster.sweeps = true;
  const worker = cluster.start(createMachine({ initial: 'new', states: { new: {} } }));
  await worker.create('1');
  worker.kill();
  const caller = cluster.start(createMachine({ initial: 'old', states: { old: {} } }), {}, CALLER);
  await cluster.advance(20_000);
  t.same([(await caller.count()).suspended, cluster.errors], [0, []]);
});
