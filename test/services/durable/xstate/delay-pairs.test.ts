/** Which timers of a state are still to fire after a series of deploys, without any host. */
import { test } from 'tap';
import { fingerprintOf } from '../../../../src/services/durable/xstate/fingerprint.js';
import { fail, KEEP, type Untyped, untyped } from '../fixtures.js';
import { fireUntil } from './fire-until.js';
import { definitionOf, restored, started } from './trees.js';

const TRANSITIONS: Untyped = {
  '': { actions: () => {} },
  '+': { actions: [() => {}, () => {}] },
  a: { actions: 'a' },
  b: { actions: 'b' },
  A: { actions: 'a', guard: () => true },
  B: { actions: 'b', guard: () => true },
  P: { actions: { type: 'mail', params: 'p' }, guard: () => true },
  Q: { actions: { type: 'mail', params: 'q' }, guard: () => true },
  m: { actions: { type: 'mail', params: { ms: 20 } } },
  n: { actions: { type: 'mail', params: { ms: 70 } } },
  r: { actions: { type: 'mail', params: 'r' } },
  c: { actions: ['a', 'log'] },
  p: { actions: { type: 'mail', params: 'p' } },
  q: { actions: { type: 'mail', params: 'q' } },
  x: { actions: untyped.assign({ x: 1 }) },
  y: { actions: untyped.assign({ y: 1 }) },
};

/** Each word is a number and a key of `TRANSITIONS`. The word `migrate` raises the version. */
function releaseOf(text: string) {
  const after = [...text.matchAll(/(\d+)(\S?)/g)].map(([, ms, key = '']) => [ms, TRANSITIONS[key]]);
  const config = { after: Object.fromEntries(after) };
  return text.includes('migrate')
    ? definitionOf({ ...config, version: '2' }, KEEP)
    : definitionOf(config);
}

/** The timers up to 20 fire in the first release. The result lists the pending timers. */
const CASES = {
  '20 60 → 30 70': '70',
  '20 60 → 60 70': 'refused',
  '20 60 → 10 20': 'refused',
  '20 60 → 10 20 30': 'refused',
  '20 60 → 10+ 20+': 'refused',
  '20 60 → 10 20 migrate': '10 20',
  '30 60 → 60 70': '60 70',
  '10 20 60 → 20 30 60': '60',
  '20a 60b → 60b 70a': '60',
  '20a 60b → 20b 60a': '20',
  '20p 60q → 20q 60p': '20',
  '20x 60y → 60y 70x': '60',
  '20x 60y → 30y 70x': '30',
  '20a → 20b 60a': '20',
  '20a → 20c 60a': 'refused',
  '20a 60c → 20c 60a': 'refused',
  '10 20 → 70 migrate → 10': '10',
  '20p → 20q': '',
  '20p → 70q': 'refused',
  '20p 60q → 20Q 60P': 'refused',
  '20p 60q → 20Q 70P': 'refused',
  '20m → 70n': '',
  '20m → 70m': '',
  '20p 60q → 30Q 70P': 'refused',
  '20a → 30A': '',
  '20a → 30b': 'refused',
  '20x → 70y': 'refused',
  '20a → → 30A': '',
  '20a 60b → 20B 60A': '20',
  '20p 60b → 20B 60q': 'refused',
  '20a 60b → 60A': '',
  '20p 60q → 20P 60Q': '60',
  '20p 60q → 30P 70Q': '70',
  '20p 60q → 30q 70P': '30',
  '20p 60q → 60Q 70P': 'refused',
  '20p 60q → 60q 70r': 'refused',
  '20p 60q → 60q → 30P 60q': 'refused',
  '20 60 → 20a 60b': '60',
  '20 → 20+ 60': 'refused',
  '20 60+ → 20+ 60': 'refused',
  '20 60b → 20a 60': 'refused',
  '20 60 → 60 → 20 60': '60',
  '20 60 → 60 migrate → 20 60': '60',
  '20 60 → 60 → 70': '70',
  '20 60 → 60 → 30 60': 'refused',
  '20 60 → 60 → 60 70': 'refused',
  '20 60 → 60 → 60 70a': '60 70',
  '20a → → 30a': '',
  '20a → → 20b': 'refused',
};

test('a deploy is refused if the possible pairings disagree on what has fired', async (t) => {
  for (const [history, expected] of Object.entries(CASES)) {
    const [first = '', ...later] = history.split('→');
    const run = (): string => {
      let tree = fireUntil(started(releaseOf(first)), 20);
      for (const text of later) tree = restored(tree, { definition: releaseOf(text) }).retime();
      return tree.timers
        .map(({ delayMicros }) => delayMicros / 1000)
        .sort()
        .join(' ');
    };
    if (expected === 'refused')
      t.throws(run, { code: 'INCOMPATIBLE', message: /ambiguous/ }, history);
    else t.equal(run(), expected, history);
  }
});

test("an edit of a timer's params starts a sweep, because the next deploy compares them", async (t) => {
  const hashesOf = (text: string) => fingerprintOf(releaseOf(text));
  t.notSame(hashesOf('20p 60a'), hashesOf('20q 60a'));
  t.notSame(hashesOf('20p 60q'), hashesOf('20r 60q'));
});

test("a timer's params may hold any object, and a client's state does not count", async (t) => {
  class Client {
    sent = 0;
  }
  const cycle: Untyped = { client: new Client() };
  cycle.self = cycle;
  for (const params of [
    cycle,
    new Set([Object.defineProperty({}, 'lazy', { get: fail, enumerable: true })]),
  ]) {
    const release = (ms: number) =>
      definitionOf({ after: { [ms]: { actions: { type: 'a', params } } } });
    const tree = restored(fireUntil(started(release(20)), 20));
    cycle.client.sent++;
    t.same(restored(tree, { definition: release(30) }).timers, []);
  }
});
