/** An operator lists the processes of each deploy, and rolls a deploy back. */
import { test } from 'tap';
import { clientAddress } from '../../../actors/client-address.js';
import { readDeploys, rollBack, withdrawnOf } from '../../../src/services/durable/api/deploys.js';
import type { ShardReader } from '../../../src/services/durable/ports.js';
import { deploy, GO, LEASE_MS, outcomeOf, untyped } from './fixtures.js';
import { TestCluster } from './test-cluster.js';

const CALLER = clientAddress('caller', 'web');
const release = (version: string) => untyped.createMachine({ version });

function operatorOf(cluster: TestCluster) {
  const { store } = cluster;
  const ask = async (...given: Parameters<typeof store.ask>) => store.ask(...given);
  const reader = { shards: store.shards, ask } as ShardReader;
  const wait = async (ms: number): Promise<void> => {
    await cluster.advance(ms / 2);
    store.move(0);
    await cluster.advance(ms / 2);
  };
  const list = () => readDeploys(reader, wait);
  const withdraw = async () => {
    const withdrawn = withdrawnOf(await list());
    await rollBack(reader, withdrawn);
    return withdrawn.map(({ version }) => version);
  };
  return { list, withdraw };
}

test('the list has the live processes of each deploy, which then become idle again', async (t) => {
  const cluster = new TestCluster(2);
  const { list } = operatorOf(cluster);
  const old = await deploy(cluster, release('1'));
  await deploy(cluster, release('2'));
  const caller = await deploy(cluster, release('2'), {}, CALLER);
  const counts = async () => (await list()).map(({ version, hosts }) => [version, hosts.length]);
  t.same(Object.fromEntries(await counts()), { 1: 1, 2: 2 });
  for (const process of [old, caller]) process.kill();
  t.same(Object.fromEntries(await counts()), { 1: 0, 2: 1 });
  await cluster.advance(2 * LEASE_MS);
  const { once } = cluster.requests;
  await cluster.advance(10 * LEASE_MS);
  t.equal(cluster.requests.once, once);
});

test('a rollback returns the instances of all shards to the latest live deploy', async (t) => {
  const cluster = new TestCluster(2);
  const { withdraw } = operatorOf(cluster);
  const old = await deploy(cluster, release('1'));
  (await deploy(cluster, release('2'))).kill();
  const next = await deploy(cluster, release('3'));
  const ids = [...'abcdef'];
  for (const id of ids) await next.create(id);
  const outcomes = async () => [
    ...new Set(await Promise.all(ids.map((id) => outcomeOf(old.get(id).send(GO))))),
  ];
  t.same(await withdraw(), [], 'a deploy that runs is not withdrawn');
  next.kill();
  t.same(await outcomes(), ['INCOMPATIBLE']);
  t.same(await withdraw(), ['2', '3']);
  t.same(await outcomes(), ['ok']);
  t.same(await withdraw(), []);
});

test('without any process, a rollback withdraws one deploy, but never the first', async (t) => {
  const cluster = new TestCluster();
  const { withdraw } = operatorOf(cluster);
  for (const version of '123') (await deploy(cluster, release(version))).kill();
  t.same([await withdraw(), await withdraw(), await withdraw()], [['3'], ['2'], []]);
});
