import { test } from 'tap';
import { drainWaitsFor } from '../../../machines/topology/drain-progress.js';
import { newGroup, type StoreLayout } from '../../../machines/topology/layout.js';

const LAYOUT: StoreLayout = {
  version: 1,
  content: 'redis',
  shards: 16,
  first: { groups: 1, replicas: 3 },
  controllers: newGroup(0, [...'bcd']).nodes,
  groups: [newGroup(1, [...'abc'])],
  servers: [...'abcd'].map((name) => ({ name, place: name, disk: name, isLeaving: name === 'a' })),
};

test('drain progress: the reason names the server that the operator must start', (t) => {
  t.equal(drainWaitsFor(LAYOUT, 'b', []), undefined);
  t.equal(drainWaitsFor(LAYOUT, 'a', []), '1 replica is left; the next move is about to start');
  t.match(drainWaitsFor(LAYOUT, 'a', ['d']), /group 1 needs a running server .*: start d, or add/);
  t.match(drainWaitsFor(LAYOUT, 'a', ['b', 'c']), /group 1 has no majority without g1n2@b, g1n3@c/);
  t.end();
});

test('drain progress: the reason names the move in flight', (t) => {
  const group = newGroup(1, [...'abc']);
  const layout: StoreLayout = {
    ...LAYOUT,
    groups: [{ ...group, nodes: [...group.nodes, 'g1n4@d'], adding: ['g1n4@d'] }],
    moving: { gid: 1, from: 'g1n1@a', to: 'g1n4@d' },
  };
  t.match(drainWaitsFor(layout, 'a', []), /g1n1@a is moving to server d, where g1n4@d must first/);
  t.match(drainWaitsFor(layout, 'a', ['d']), /server d, which is unreachable: start that server/);
  t.end();
});
