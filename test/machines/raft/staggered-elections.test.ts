import { test } from 'tap';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { ScriptCluster } from './script-cluster.js';

/** The voter `e` is down. `a` has the newest log, and `b` has the second newest. */
function fourOfFive(): ScriptCluster {
  const cluster = new ScriptCluster();
  const configuration = simpleConfiguration({ voters: [...'abcde'], learners: [] });
  for (const [name, terms] of Object.entries({ a: [1, 1, 1], b: [1, 1], c: [1], d: [1] })) {
    cluster.add(name, configuration, { terms, term: 1, staggeredElections: true });
  }
  return cluster;
}

/** `b` starts a pre-vote. The pre-vote of `a` reaches `b` before the other voters' replies do. */
function crossPreVotes(cluster: ScriptCluster): void {
  cluster.campaign('b');
  cluster.deliver(['b->a']);
  cluster.campaign('a');
  cluster.deliver(['a->b']);
  cluster.stabilize();
}

function elected(cluster: ScriptCluster): string[] {
  return cluster.takeOutput().filter((line) => line.includes('-> leader'));
}

test('staggered elections: crossed pre-votes elect the better candidate in one term', (t) => {
  const cluster = fourOfFive();
  crossPreVotes(cluster);
  t.same(elected(cluster), ['a: candidate -> leader T2']);
  t.end();
});

test('staggered elections: a better candidate without a majority cannot block the others', (t) => {
  const cluster = fourOfFive();
  // Only `b` can win now: `a` reaches no majority, and `c` and `d` need the vote of `b`.
  for (const other of ['c', 'd']) {
    cluster.cut('a', other);
    cluster.cut(other, 'a');
  }
  crossPreVotes(cluster);
  crossPreVotes(cluster);
  t.same(elected(cluster), ['b: candidate -> leader T2']);
  t.end();
});
