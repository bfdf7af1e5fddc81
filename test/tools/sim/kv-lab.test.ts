import { test } from 'tap';
import { models, verify } from '../../../src/tools/checker/index.js';
import { SimulationSession } from '../../../src/tools/sim-api/index.js';

const SECOND = 1_000_000;

test('kv-lab: manual and automatic requests form one linearizable history', (t) => {
  const session = new SimulationSession({ scenario: 'kv-lab', seed: 7, isCalm: true });
  const ask = (request: { type: string; [field: string]: unknown }): void => {
    session.act({ type: 'ask', request });
  };
  session.runUntil(2 * SECOND);
  ask({ type: 'propose' });
  session.runUntil(3 * SECOND);
  ask({ type: 'read' });
  ask({ type: 'change', to: 'n1', voters: ['n1', 'n2', 'n3'], learners: [] });
  session.runUntil(6 * SECOND);
  const history = session.run.histories?.()['kv'] ?? [];
  const mine = history.filter(({ client }) => client === 'you');
  t.match(mine, [{ op: 'append' }, { op: 'get', result: { ok: true, value: /you\.1;/ } }]);
  t.ok(history.length > 10, 'the automatic clients also run');
  t.equal(verify(history, models.kv).verdict, 'linearizable');
  t.throws(() => ask({ type: 'dance' }), RangeError);
  t.same(session.violations, []);
  t.end();
});

test('kv-lab: the user may put the same value many times', async (t) => {
  const session = new SimulationSession({ scenario: 'kv-lab', seed: 7, isCalm: true });
  const put = (key: unknown, value: unknown) =>
    session.act({ type: 'ask', request: { type: 'put', key, value } });
  for (const key of ['a', 'größe', 'a', 'k0']) put(key, 'blue');
  session.runUntil(2 * SECOND);
  session.act({ type: 'ask', request: { type: 'get', key: 'größe' } });
  session.runUntil(3 * SECOND);
  const mine = session.run.histories?.()['kv']?.filter(({ client }) => client === 'you');
  t.same(mine?.[4]?.result, { ok: true, value: 'blue' });
  t.same(session.violations, []);
  t.equal(session.run.check?.(), undefined);

  t.throws(() => put('', 'blue'), /Enter a key/);
  t.throws(() => put('a', 7), /Enter a value/);
  t.throws(() => put('a', 'x'.repeat(41)), /1 to 40 characters/);
  t.throws(() => put('a', '\ud800'), /invalid character/);
  t.throws(() => put('v0', 'blue'), /reserved/);
  t.throws(() => put('a', 'c1.1;'), /reserved/);
});
