import { test } from 'tap';
import { linearizableHistory } from '../../../bench/histories.js';
import { verify } from '../../../src/tools/checker/index.js';
import { models } from '../../../src/tools/checker/public.js';
import { get, put } from './operations.js';
import { verdict } from './verdict.js';

test('checker: a violation in a long history is reduced to the failing operations', (t) => {
  const shape = {
    seed: 3,
    model: 'kv',
    operations: 3000,
    clients: 8,
    keys: 1,
    inFlight: 6,
  } as const;
  const history = linearizableHistory(shape);
  t.equal(verdict(history), 'linearizable');
  const last = Math.max(...history.map((operation) => operation.return ?? 0));
  const key = 'key-0';
  const early = history.find(({ op, result }) => op === 'get' && result?.value !== null);
  const stale = { ...get('z', early?.result?.value as string, [last + 1, last + 2]), key };
  const more = { ...put('y', 'later', [last + 3, last + 4]), key };
  // Without a clock: on a busy machine it would stop cutting before it is done.
  const result = verify([more, ...history, stale], models.kv, {});
  t.match(result, { verdict: 'violation', failure: { failing: { client: 'z' } } });
  const failure = result.verdict === 'violation' ? result.failure : undefined;
  t.equal(failure?.operations.length, 3002);
  const core = failure?.core ?? [];
  t.ok(core.length <= 6, `${core.length} are left`);
  t.equal(verdict(core), 'violation', 'and they do fail');
  t.end();
});
