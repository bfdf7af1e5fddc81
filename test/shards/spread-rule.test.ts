import { test } from 'tap';
import { nextMove, serverForOneMore } from '../../src/shards/spread-rule.js';
import {
  allGroups,
  groupOf,
  newGroup,
  type StoreLayout,
  serverOf,
  withNewNode,
  withoutNode,
} from '../../src/shards/store-layout.js';
import {
  isNeeded,
  nodesOn,
  withLeaving,
  withLostDisk,
  withServer,
} from '../../src/shards/store-servers.js';

const server = (name: string) => ({ name, place: `${name}:1`, disk: `disk of ${name}` });

/** With two groups, as it is founded by these servers; none: by one without a name. */
function storeOn(...names: readonly string[]): StoreLayout {
  const of = (gid: number) => newGroup(gid, { replicas: 3, servers: names });
  const { nodes } = of(0);
  const first = { groups: 2, replicas: 3 };
  const layout = { version: 1, content: 'redis', shards: 16, first, groups: [of(1), of(2)] };
  return { ...layout, controllers: nodes, ...(names.length > 0 && { servers: names.map(server) }) };
}

/** Moves one after the other until nothing is left to do. */
function settled(layout: StoreLayout, away: readonly string[] = []): StoreLayout {
  let now = layout;
  for (let moves = 0; ; moves++) {
    const move = nextMove(now, (name) => !away.includes(name));
    if (move === undefined) return now;
    if (moves > 50) throw new Error('it never ends');
    now = withoutNode(withNewNode(now, move.gid, move.server), move.gid, move.from);
  }
}

function counts(layout: StoreLayout): Record<string, number> {
  const names = layout.servers?.map(({ name }) => name) ?? [];
  return Object.fromEntries(names.map((name) => [name, nodesOn(layout, name).length]));
}

/** Each group can lose any server that has its replicas. */
function isSpread(layout: StoreLayout): boolean {
  return allGroups(layout).every(({ nodes }) => {
    return new Set(nodes.map((node) => serverOf(layout, node))).size === nodes.length;
  });
}

test('spread: what three servers have founded stays where it is', async (t) => {
  const layout = storeOn('a', 'b', 'c');
  t.ok(isSpread(layout));
  t.same(counts(layout), { a: 3, b: 3, c: 3 });
  t.equal(settled(layout), layout);
});

test('spread: a store that began on one server goes to those that join, and takes whole names', async (t) => {
  const alone: StoreLayout = { ...storeOn(), origin: 'a', servers: [server('a')] };
  t.equal(settled(alone), alone, 'nobody is there to go to');
  const three = settled(withServer(withServer(alone, server('b')), server('c')));
  t.ok(isSpread(three));
  t.same(counts(three), { a: 3, b: 3, c: 3 });
  const names = allGroups(three).flatMap(({ nodes }) => nodes);
  t.ok(names.every((name) => name.includes('@')));
});

test('spread: a server that joins gets its share, and one that leaves has none', async (t) => {
  const four = settled(withServer(storeOn('a', 'b', 'c'), server('d')));
  t.same(Object.values(counts(four)).sort(), [2, 2, 2, 3]);
  const left = settled(withLeaving(four, 'b'));
  t.same(counts(left), { a: 3, b: 0, c: 3, d: 3 });
  t.ok(isSpread(left));
  t.throws(() => withLeaving(left, 'a'), { code: 'USAGE', message: /no other server is free/ });
  t.not(serverForOneMore(left, 1), 'b');
  const moving = { gid: 0, from: 'c1@a', to: 'c4@d' };
  const underWay = {
    ...withNewNode(withServer(storeOn('a', 'b', 'c'), server('d')), 0, 'd'),
    moving,
  };
  t.ok(withLeaving(underWay, 'b'), 'also while a replica is on its way');
});

test('spread: replicas whose disk is lost are replaced, by names that nobody had', async (t) => {
  const before = storeOn('a', 'b', 'c');
  t.throws(() => withServer(before, { ...server('b'), disk: 'empty' }), {
    code: 'REFUSED',
    message: /conclave admin replace b b/,
  });
  const lost = withLostDisk(before, 'b');
  t.equal(
    nextMove(lost, (name) => name !== 'b'),
    undefined,
    'it must be there first',
  );
  const after = settled(withServer(lost, { ...server('b'), disk: 'empty' }));
  t.same(counts(after), { a: 3, b: 3, c: 3 });
  const had = nodesOn(before, 'b');
  t.ok(nodesOn(after, 'b').every((node) => !had.includes(node)));
  t.equal(groupOf(after, 1)?.named, 4);
});

test('spread: a drain that could not end is refused', async (t) => {
  const four = withServer(storeOn('a', 'b', 'c'), server('d'));
  t.throws(() => withLeaving(four, 'a', (name) => name !== 'd'), { message: /start d first/ });
  t.throws(() => withLeaving(withLeaving(four, 'a'), 'b'), { message: /start another server/ });
});

test('spread: no replica that may have run on one disk is started on another', async (t) => {
  const lost = withLostDisk(storeOn('a', 'b', 'c'), 'b');
  t.equal(
    nextMove(lost, () => true),
    undefined,
    'nothing goes to a server that has named no disk',
  );
  const after = withServer(withNewNode(lost, 1, 'b'), { ...server('b'), disk: 'empty' });
  t.same([...(after.lost ?? [])].sort(), [...nodesOn(after, 'b')].sort());
});

test('spread: nobody joins a store before its first server has a name', async (t) => {
  t.throws(() => withServer(storeOn(), server('b')), { code: 'REFUSED' });
});

test('spread: a server is needed until each group has a majority elsewhere', async (t) => {
  const needed = (layout: StoreLayout) => ['a', 'b', 'c'].filter((it) => isNeeded(layout, it));
  const grown = { ...storeOn(), origin: 'a', servers: ['a', 'b', 'c'].map(server) };
  t.same(needed(grown), ['a']);
  t.same(needed(settled(grown)), []);
  t.same(needed(withLostDisk(settled(grown), 'b')), ['a', 'c']);
});
