import { test } from 'tap';
import { conflictWith, type IdentityReport, reportIn } from '../../../src/store/identity/rules.js';

const report = (cluster: string, name: string, rest: object = {}): IdentityReport =>
  reportIn({ cluster, name, place: `${name}:1`, support: 2, ...rest }, null);

test('identity: a caller without a known majority does not stop a healthy cluster', async (t) => {
  const own = report('new', 'a');
  const callers = {
    'a forgotten server of an earlier cluster': report('old', 'c', { expects: 'a', support: 0 }),
    'release 0.2.0 with a stale --join address': reportIn({ cluster: 'old', name: 'c' }, 'a'),
  };
  for (const [label, caller] of Object.entries(callers)) {
    t.equal(conflictWith(own, caller, false), undefined, label);
    t.match(conflictWith(own, caller, true), /expects a member/, 'but it stops a lone server');
  }
  t.match(conflictWith(own, report('old', 'c', { expects: 'a' }), false), /expects a member/);
});

test('identity: exactly one of a cluster and its restored copy stops', async (t) => {
  for (const [name, support, stops, advice] of [
    ['c', 0, 'old', /Keep the new cluster/],
    ['c', 2, 'old', /still has a majority, so each may have writes that the other lacks/],
    ['drill', 0, 'old', /Keep the new cluster/],
    ['drill', 2, 'new', /Keep that cluster, which has the newer data/],
  ] as const) {
    const old = report('old', 'a', { expects: 'c', support });
    const restored = report('new', name, { restoredFrom: 'old' });
    const reasons = {
      old: conflictWith(old, restored, false),
      new: conflictWith(restored, old, true),
    };
    t.match(reasons[stops], advice, `${name}, support ${support}`);
    t.equal(reasons[stops === 'old' ? 'new' : 'old'], undefined);
  }
});
