import { test } from 'tap';
import { clusterOf } from '../../../src/store/bootstrap/cluster-file.js';
import {
  type Decision,
  decide,
  type Introduction,
  introductionOf,
  type PeerReply,
  whyIncompatible,
} from '../../../src/store/bootstrap/introduction.js';

const LIST = ['a:1', 'b:1', 'c:1'];

function introduction(name: string, also: Partial<Introduction> = {}): Introduction {
  return {
    instance: `process of ${name}`,
    disk: `disk of ${name}`,
    name,
    place: `${name}:1`,
    list: LIST,
    wishes: { groups: 1, replicas: 3, shards: 16 },
    consent: null,
    cluster: null,
    ...also,
  };
}

const ABC = ['a', 'b', 'c'].map((name) => introduction(name)) as [Introduction, ...Introduction[]];

/** The first server's decision once it has a reply from every server. */
function decided(replies: readonly PeerReply[], self = replies[0] as Introduction): Decision {
  return decide(self, new Map(replies.map((it, at) => [LIST[at] as string, it])), clusterOf);
}

function reasonsOf(decision: Decision): string {
  return decision.type === 'wait' ? decision.reasons.join('; ') : decision.type;
}

test('bootstrap: a restored server warns that a running cluster may have newer writes', async (t) => {
  const restored = introduction('a', { restore: { checksum: 'sum', versionFloor: 1 } });
  const reasons = reasonsOf(decided([restored, introduction('b', { cluster: 'old' })]));
  t.match(
    reasons,
    /b:1 belongs to cluster old, which may have newer writes\. To keep that cluster/,
  );
});

test('bootstrap: servers start only when all have agreed on the same cluster', async (t) => {
  const first = decided(ABC);
  t.equal(first.type, 'agree');
  if (first.type !== 'agree') return;
  const { cluster, founders } = first;
  t.same(
    founders.map(({ name }) => name),
    ['a', 'b', 'c'],
  );
  for (const self of ABC) t.same(decided(ABC, self), first, 'every server makes the same decision');
  const agreed = ABC.map((it) => ({ ...it, consent: cluster }));
  t.same(
    decided([...agreed.slice(0, 2), ABC[2] as PeerReply], agreed[0]),
    first,
    'one has not yet',
  );
  t.same(decided(agreed), { ...first, type: 'found' });
});

test('bootstrap: a server waits for missing or disagreeing peers, and names them', (t) => {
  const [a, b, c] = ABC as [Introduction, Introduction, Introduction];
  const gone = { failure: 'connection refused' };
  t.equal(reasonsOf(decided([a, gone, c])), 'b:1: connection refused');
  const shorter = { ...b, list: LIST.slice(0, 2) };
  t.match(reasonsOf(decided([a, shorter, gone])), /^c:1: .*; b:1: .*another list, a:1,b:1/);
  const larger = { ...b, wishes: { ...b.wishes, replicas: 5 } };
  t.match(reasonsOf(decided([a, larger, c])), /--replicas 5, not 3/);
  t.match(reasonsOf(decided([a, { ...b, name: 'a' }, c])), /called 'a' too.*--name/);
  const unknownServer = { ...a, instance: 'elsewhere', name: null, place: null };
  t.match(reasonsOf(decided(ABC, unknownServer)), /does not name this server/);
  t.end();
});

test('bootstrap: a server with a wiped disk does not create a new cluster', (t) => {
  const [a, b, c] = ABC as [Introduction, Introduction, Introduction];
  const agreed = decided(ABC);
  const consent = agreed.type === 'agree' ? agreed.cluster : null;
  const emptied = { ...b, disk: 'another' };
  const decision = decided([{ ...a, consent }, emptied, { ...c, consent }]);
  t.match(reasonsOf(decision), /data directory changed after it agreed/);
  const member = { ...a, consent, cluster: consent };
  t.same(decided([member, emptied, c], emptied), { type: 'join', cluster: consent, place: 'a:1' });
  t.end();
});

test('bootstrap: servers of two clusters are never joined', (t) => {
  const [a, b, c] = ABC as [Introduction, Introduction, Introduction];
  const [red, blue] = [
    { ...b, cluster: 'red' },
    { ...c, cluster: 'blue' },
  ];
  t.match(reasonsOf(decided([a, red, blue])), /b:1 belongs to cluster red, c:1 to blue/);
  t.end();
});

test('introduction: only the server whose code differs from the majority gives up', (t) => {
  const runs = (code: string) => ({ ...introductionOf('x', 'a', 'a:1'), content: 'c', code });
  const replies = new Map([
    ['a', runs('1')],
    ['b', runs('1')],
    ['c', runs('2')],
  ]);
  t.equal(
    whyIncompatible(runs('1'), replies, () => false),
    undefined,
  );
  t.match(
    whyIncompatible(runs('2'), replies, () => false),
    /with a, because it runs .* code 1/,
  );
  t.match(
    whyIncompatible(runs('1'), replies, () => true),
    /with c/,
    'unless that one is serving',
  );
  t.end();
});
