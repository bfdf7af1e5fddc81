import { test } from 'tap';
import { operationKey } from '../../../src/tools/viz/live/operation-log.js';
import { checkHistories } from '../../../src/tools/viz/model/verdict.js';

const put = { client: 'a', op: 'put', key: 'k', value: '1', result: { ok: true } };
const get = { client: 'b', op: 'get', key: 'k' };

test('verdict: the conflicting operation is identified by client and time', (t) => {
  const written = { ...put, call: 0, return: 10 };
  const good = { ...get, result: { ok: true, value: '1' }, call: 20, return: 30 };
  const stale = { ...get, result: { ok: true, value: null }, call: 40, return: 50 };
  const fine = checkHistories({ kv: [written, good] });
  t.match(fine, { isGood: true, text: 'kv: 2 operations, linearizable' });
  t.equal(fine.failing.size, 0);
  const wrong = checkHistories({ kv: [written, good, stale], 'versioned-kv': [] });
  t.notOk(wrong.isGood);
  t.equal(wrong.first?.call, stale.call);
  t.ok(wrong.failing.has(operationKey(stale)));
  t.end();
});
