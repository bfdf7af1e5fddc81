/** Follows the recipes for deploys in `docs/operating/durable.md`, with the code that it shows. */
import { test } from 'tap';
import { clientAddress } from '../../actors/client-address.js';
import {
  deploy,
  GO,
  LEASE_MS,
  note,
  notesOf,
  outcomeOf,
  touch,
  type Untyped,
  untyped,
} from '../services/durable/fixtures.js';
import { Operator } from '../services/durable/histories/operator.js';
import { TestCluster } from '../services/durable/test-cluster.js';
import { importExample } from './examples.js';

const { assign, createMachine } = untyped;
const PAGE = 'docs/operating/durable.md';
const CALLER = clientAddress('caller', 'web');

function sweepingCluster(): TestCluster {
  const cluster = new TestCluster(2);
  cluster.sweeps = true;
  return cluster;
}

test('a compatible edit refuses no request if the callers go first', async (t) => {
  const order = (open: object) =>
    createMachine({ initial: 'open', states: { open: { on: { go: {} }, ...open } } });
  const [before, after] = [order({}), order({ after: { 1000: { actions: note } } })];
  const cluster = sweepingCluster();
  const worker = await deploy(cluster, before);
  const oldCaller = await deploy(cluster, before, {}, CALLER);
  const caller = await deploy(cluster, after, {}, CALLER);
  for (const id of ['1', 'idle']) await (await oldCaller.create(id)).send(GO);
  await caller.get('1').send(GO);
  t.equal(await outcomeOf(oldCaller.get('1').send(GO)), 'INCOMPATIBLE', 'in any other order');
  oldCaller.kill();
  await cluster.advance(2 * LEASE_MS);
  await caller.get('1').send(GO);
  await deploy(cluster, after);
  worker.kill();
  await cluster.advance(2 * LEASE_MS);
  for (const id of ['1', 'idle']) t.equal((await notesOf(caller, id)).length, 1);
});

test('two compatible deploys change the unit of a balance, and refuse no request', async (t) => {
  const { first, second, centsOf } = await importExample(PAGE, 'balance.js');
  const euros = ({ context, event }: Untyped) => context.euros + event.cents / 100;
  const on = { deposit: { actions: assign({ euros }) } };
  const cluster = sweepingCluster();
  let old = await deploy(cluster, createMachine({ context: { euros: 0 }, on }));
  await old.create('1');
  for (const machine of [first, second, first]) {
    const next = await deploy(cluster, machine);
    for (const it of [next, old, next]) await it.get('1').send({ type: 'deposit', cents: 250 });
    old.kill();
    old = next;
  }
  t.equal(centsOf((await old.get('1').getSnapshot()).context), 9 * 250);
});

test('a machine under a new name leaves the old processes and instances alone', async (t) => {
  const [m, m2] = ['1', '2'].map((version) => createMachine({ version }));
  const cluster = sweepingCluster();
  const old = await deploy(cluster, m);
  await old.create('1');
  const next = await deploy(cluster, m, { machines: { m, m2 } });
  await touch(next);
  await next.create('2', undefined, 'm2');
  t.equal(await outcomeOf(old.get('1').send(GO)), 'ok');
});

test('a rollback with the migration back returns the migrated instances', async (t) => {
  const { machines, migrate } = await importExample(PAGE, 'rollback.js');
  const back = { machines: { m: machines.ticket }, migrate: { m: migrate.ticket } };
  const cluster = sweepingCluster();
  const operator = new Operator(cluster);
  const v2 = createMachine({ version: '2', initial: 'triage', states: { triage: {} } });
  (await deploy(cluster, machines.ticket)).kill();
  const next = await deploy(cluster, v2);
  await next.create('1');
  t.equal((await operator.check({ machines: back.machines })).broken, 1);
  t.equal((await operator.check(back)).broken, 0);
  const ref = (await deploy(cluster, machines.ticket, back)).get('1');
  next.kill();
  t.equal(await outcomeOf(ref.send(GO)), 'INCOMPATIBLE');
  await operator.rollBack();
  t.equal((await ref.send(GO)).value, 'open');
});
