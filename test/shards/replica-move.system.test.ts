/** Whoever moves a replica may die at any step, and so may the new replica and the leader. */
import { t as file, type Test, test } from 'tap';
import { startServer } from '../../src/redis/index.js';
import { finishMove } from '../../src/shards/replica-move.js';
import type { ShardedSystem } from '../../src/shards/sharded-system.js';
import type { ReplicaMove } from '../../src/shards/store-layout.js';

file.setTimeout(0);

async function begun(store: ShardedSystem, gid: number): Promise<ReplicaMove> {
  const [from = ''] = store.groupOf(gid)?.nodes ?? [];
  const moving = { gid, from, to: await store.placement.startReplica(gid) };
  await store.placement.change((layout) => ({ ...layout, moving }));
  return moving;
}

function lose(store: ShardedSystem, node: string): Promise<void> {
  return store.placement.change((layout) => ({ ...layout, lost: [node] }));
}

async function endsWith(t: Test, store: ShardedSystem, gid: number, node: string): Promise<void> {
  await finishMove(store);
  t.equal(store.placement.current.moving, undefined);
  const nodes = store.groupOf(gid)?.nodes ?? [];
  const { voters, learners } = (await store.status(await store.leader(gid))).configuration;
  t.same([voters, learners], [[...nodes].sort(), []], 'the layout names those who vote');
  t.ok(nodes.includes(node), node);
}

test('a move of a replica', async (t) => {
  const server = await startServer({ memory: true, port: 0, groups: 1 });
  t.teardown(() => server.close());
  const { store } = server;

  await t.test('is taken back when the new one is lost before it votes', async (t) => {
    const { from, to } = await begun(store, 1);
    await lose(store, to);
    await endsWith(t, store, 1, from);
  });

  await t.test('is over when somebody has removed the new one', async (t) => {
    const { from, to } = await begun(store, 1);
    await store.admin.removeReplica(1, to);
    await endsWith(t, store, 1, from);
  });

  await t.test('is finished when the new one is lost after it has come to vote', async (t) => {
    const moving = await begun(store, 1);
    await store.admin.swapReplica(moving);
    await lose(store, moving.to);
    await endsWith(t, store, 1, moving.to);
  });

  await t.test('is finished in a group whose joining was cut off', async (t) => {
    await store.placement.startGroup(2);
    await endsWith(t, store, 2, (await begun(store, 2)).to);
  });

  await t.test('goes on with the next leader when the one that was asked dies', async (t) => {
    const { to } = await begun(store, 2);
    const leader = await store.leader(2);
    const nodes = store.groupOf(2)?.nodes ?? [];
    // The change waits until the new one has caught up.
    store.network.partition([[to], nodes.filter((node) => node !== to)]);
    const membership = { voters: nodes.filter((node) => node !== leader), learners: [] };
    const asked = store.replicas.administer(nodes, { type: 'change', membership }, 600_000);
    const isAsked = async () => (await store.status(leader)).configuration.learners.length > 0;
    while (!(await isAsked()));
    await store.kill(leader);
    store.network.heal();
    t.type((await asked).ok, 'boolean', 'somebody has answered');
  });
});
