/** The controller's topology rules, driven by hand. Scenario `servers` runs them under faults. */
import { test } from 'tap';
import {
  decodeFound,
  encodeQuery,
  encodeSettled,
  NEWEST,
} from '../../../actors/shards/controller-commands.js';
import { allGroups, groupOf, isNeeded, nodesOn } from '../../../machines/topology/layout.js';
import { commandFor, type TopologyRequest } from '../../../machines/topology/requests.js';
import { Store, server } from './store.js';

const join = (gid: number): TopologyRequest => ({ type: 'join', groups: [{ gid, weight: 1 }] });

test('topology: a repeated command changes nothing, before and after it has finished', async (t) => {
  const store = new Store('a', 'b', 'c');
  store.admit('d');
  store.admit('e');
  store.settle();
  const requests: (() => TopologyRequest)[] = [
    () => join(3),
    () => ({ type: 'leave', gids: [2] }),
    () => ({ type: 'addReplica', gid: 1, count: 4 }),
    () => ({ type: 'removeReplica', gid: 1, node: groupOf(store.layout, 1)?.nodes[0] ?? '' }),
    () => ({ type: 'drain', server: 'a' }),
    () => ({ type: 'undrain', server: 'a' }),
    () => ({ type: 'replace', server: 'b', by: 'a' }),
    () => ({ type: 'drain', server: 'c' }),
    () => ({ type: 'remove', server: 'c' }),
  ];
  for (const request of requests) {
    const asked = request();
    const first = store.layout;
    store.ask(asked);
    t.not(store.layout, first, `${asked.type} has an effect`);
    for (const when of ['pending', 'finished']) {
      const before = store.layout;
      store.ask(asked);
      t.equal(store.layout, before, `${asked.type}, ${when}`);
      store.settle();
    }
  }
  t.same(Object.keys(store.counts), ['a', 'd', 'e']);
});

test('topology: a group is retired only after it has handed over its shards', async (t) => {
  const store = new Store('a', 'b', 'c');
  const { nodes } = groupOf(store.layout, 2) ?? {};
  store.ask({ type: 'leave', gids: [2] });
  store.controller.apply(encodeSettled(1, store.controller.newest.number));
  t.match(groupOf(store.layout, 2), { state: 'leaving', nodes });
  store.ask(join(2));
  store.settle();
  t.match(groupOf(store.layout, 2), { state: 'serving', nodes }, 'a join cancels the leave');
  t.throws(() => store.ask({ type: 'leave', gids: [1, 2] }), { code: 'LAST_GROUP' });
});

test('topology: a retired generation gets no configuration, and its reports are ignored', async (t) => {
  const store = new Store('a', 'b', 'c');
  const generation = groupOf(store.layout, 2)?.founders[0] ?? '';
  store.ask({ type: 'leave', gids: [2] });
  store.settle();
  store.ask(join(2));
  store.apply({ type: 'membersCommitted', gid: 2, generation, epoch: 1 });
  t.match(groupOf(store.layout, 2), { state: 'starting', named: 6 });
  const found = decodeFound(store.controller.read(encodeQuery(NEWEST, { gid: 2, generation })));
  t.match(found, { ok: false, error: 'unknownGroup' });
});

test('topology: join works with one server down, and is refused without a majority', async (t) => {
  const store = new Store('a', 'b', 'c');
  store.unreachable = ['c'];
  store.ask(join(3));
  store.settle();
  t.match(groupOf(store.layout, 3), { state: 'serving' });
  t.ok(store.isSpread, 'the server that is down gets its replica too');
  const pair = { type: 'join', groups: [{ gid: 4, weight: 1, replicas: 3 }] } as const;
  store.unreachable = ['b', 'c'];
  t.throws(() => store.ask(pair), { code: 'USAGE', message: /group 4 has no majority/ });
  store.unreachable = ['c'];
  const node = groupOf(store.layout, 1)?.nodes.find((it) => it.endsWith('@a')) ?? '';
  t.throws(() => store.ask({ type: 'removeReplica', gid: 1, node }), { message: /no majority/ });
});

test('servers: only a current member with its own disk can change its address', async (t) => {
  const store = new Store('a', 'b', 'c');
  const move = (name: string, disk: string): readonly string[] | undefined => {
    store.apply({ type: 'moveServer', server: name, disk, place: 'new:1' });
    return store.layout.servers?.map(({ place }) => place);
  };
  const [a, b, c] = [server('a'), server('b'), server('c')];
  t.same(move('a', 'another disk'), [a.place, b.place, c.place]);
  t.same(move('removed', `${a.disk}`), [a.place, b.place, c.place]);
  t.same(move('a', `${a.disk}`), ['new:1', b.place, c.place]);
});

test('placement: a new cluster is balanced, and nothing moves', async (t) => {
  const store = new Store('a', 'b', 'c');
  t.ok(store.isSpread);
  t.same(store.counts, { a: 3, b: 3, c: 3 });
  t.equal(groupOf(store.layout, 1)?.named, 3);
});

test('placement: a store on one server spreads to servers that join', async (t) => {
  const store = new Store();
  const needed = () => ['a', 'b', 'c'].filter((it) => isNeeded(store.layout, it));
  t.throws(() => store.admit('b'), { code: 'REFUSED' }, 'the first server has no name yet');
  store.apply({ type: 'formCluster', server: server('a') });
  t.same(store.controller.newest.groups[0]?.servers, ['g1n1@a', 'g1n2@a', 'g1n3@a']);
  store.admit('b');
  store.admit('c');
  t.same(needed(), ['a']);
  store.settle();
  t.ok(store.isSpread);
  t.same(store.counts, { a: 3, b: 3, c: 3 });
  t.ok(allGroups(store.layout).every(({ nodes }) => nodes.every((it) => it.includes('@'))));
  t.same(needed(), []);
});

test('placement: a new server gets its share, and a drained one has none', async (t) => {
  const store = new Store('a', 'b', 'c');
  store.admit('d');
  store.settle();
  t.same(Object.values(store.counts).sort(), [2, 2, 2, 3]);
  store.ask({ type: 'drain', server: 'b' });
  store.settle();
  t.same(store.counts, { a: 3, b: 0, c: 3, d: 3 });
  store.ask(join(3));
  t.equal(store.counts['b'], 0);
  store.ask({ type: 'undrain', server: 'b' });
  store.settle();
  t.same(store.counts, { a: 3, b: 3, c: 3, d: 3 });
  t.ok(store.isSpread);
});

test('placement: a drain that could not finish is refused', async (t) => {
  const store = new Store('a', 'b', 'c');
  store.admit('d');
  store.unreachable = ['d'];
  t.throws(() => store.ask({ type: 'drain', server: 'a' }), { message: /start d first/ });
  store.unreachable = [];
  store.ask({ type: 'drain', server: 'a' });
  for (const type of ['drain', 'remove'] as const) {
    t.throws(() => store.ask({ type, server: 'd' }), { message: /start another server/ });
  }
});

test('placement: a move to a server that dies is abandoned, and keeps the old replica', async (t) => {
  const store = new Store('a', 'b', 'c');
  store.admit('d');
  store.place();
  const { gid = 0, from = '' } = store.layout.moving ?? {};
  const { founders = [], epoch = 0 } = groupOf(store.layout, gid) ?? {};
  store.unreachable = ['d'];
  store.place();
  store.apply({ type: 'membersCommitted', gid, generation: founders[0] ?? '', epoch });
  t.ok(groupOf(store.layout, gid)?.nodes.includes(from), 'a report of the old epoch is ignored');
  store.settle();
  t.same(store.counts, { a: 3, b: 3, c: 3, d: 0 });
});

test('placement: a lost replica does not take the server that a drain needs', async (t) => {
  const store = new Store('a', 'b', 'c');
  store.apply({ type: 'loseDisk', server: 'b', disk: server('b').disk, unreachable: ['b'] });
  store.admit('b', 'empty');
  store.apply({ type: 'addReplica', gid: 1, count: 4, server: 'b', unreachable: [] });
  store.commitMembers();
  store.admit('d');
  store.ask({ type: 'drain', server: 'c' });
  store.settle();
  t.same(store.counts, { a: 3, b: 4, c: 0, d: 3 });
  t.equal(store.layout.lost, undefined);
});

test('placement: replicas on a lost disk are replaced under new names', async (t) => {
  const store = new Store('a', 'b', 'c');
  const had = nodesOn(store.layout, 'b');
  const replace = { type: 'replace', server: 'b', by: 'b' } as const;
  t.throws(() => store.admit('b', 'empty'), { code: 'REFUSED', message: /admin replace b b/ });
  t.throws(() => store.ask(replace), { message: /is running, with its data/ });
  store.unreachable = ['b'];
  const late = commandFor(replace, store.layout, ['b']);
  store.ask(replace);
  t.same(store.layout.lost, had);
  t.throws(
    () => store.apply(commandFor({ ...replace, server: 'c', by: 'c' }, store.layout, ['c'])),
    {
      message: /no majority/,
    },
  );
  store.unreachable = [];
  store.settle();
  t.same(nodesOn(store.layout, 'b'), had, 'nothing goes to a server without a known disk');
  store.admit('b', 'empty');
  store.settle();
  t.same(store.counts, { a: 3, b: 3, c: 3 });
  t.ok(nodesOn(store.layout, 'b').every((node) => !had.includes(node)));
  store.apply(late);
  t.equal(store.layout.lost, undefined, 'a late copy of the command does not affect the new disk');
});
