import { test } from 'tap';
import { models, verify } from '../../../src/tools/checker/index.js';
import { SimulationSession } from '../../../src/tools/sim/index.js';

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
