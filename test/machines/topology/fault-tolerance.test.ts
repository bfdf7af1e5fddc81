/** The warnings of commands that lower the number of failures that a group survives. */
import { test } from 'tap';
import { warningsOfChange, warningsOfStop } from '../../../machines/topology/fault-tolerance.js';
import { newGroup, type StoreLayout } from '../../../machines/topology/layout.js';

/** Each string has the servers of one data group. An empty string is a group that has left. */
function layoutOf(...groups: readonly string[]): StoreLayout {
  return {
    ...{ version: 1, content: 'redis', shards: 16, first: { groups: 1, replicas: 3 } },
    controllers: newGroup(0, [...'abc']).nodes,
    groups: groups.map((servers, at) => newGroup(at + 1, [...servers])),
    servers: [...'abcde'].map((name) => ({ name, place: name, disk: name })),
  };
}

test('fault tolerance: only a change that lowers it warns', async (t) => {
  for (const [before, after, warning] of [
    [['abc'], ['abca'], /^group 1 now tolerates 0 server failures instead of 1, .* g1n4@a/],
    [['abc'], ['ab'], /^group 1 now tolerates 0 server failures instead of 1/],
    [['abcde'], ['abcd'], /^group 1 now tolerates 1 server failure instead of 2/],
    [['abc'], ['abc', 'd'], /^shards have moved to group 2, which tolerates 0 server/],
    [['abc', 'd'], ['', 'd'], /^shards have moved to group 2, which tolerates 0 server/],
    [['abc'], ['abcd'], /^$/],
    [['abca'], ['abcab'], /^$/],
    [['abc', 'd'], ['abc', ''], /^$/],
    [['abc'], ['abc', 'cde'], /^$/],
  ] as const) {
    const warnings = warningsOfChange(layoutOf(...before), layoutOf(...after));
    t.match(warnings.join('\n'), warning, `${before} to ${after}`);
  }
});

test('fault tolerance: stopping a server counts those that are already down', async (t) => {
  const layout = layoutOf('cde');
  t.same(warningsOfStop(layout, 'd', []), [
    'until d runs again, group 1 tolerates 0 server failures instead of 1',
  ]);
  t.same(warningsOfStop(layout, 'd', ['e']), ['until d runs again, group 1 has no majority']);
});
