/** Each test has its own replicated store in memory, so the tests need no server. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { startStore } from 'conclave';
import { Mirror, register } from './discovery.js';

test('an instance is listed until it closes its registration', async (t) => {
  const store = await startStore({ memory: true });
  t.after(() => store.close());
  const clerk = store.clerk();
  await register(clerk, 'mail', 'a', 'smtp://a', 60_000);
  const registration = await register(clerk, 'web', 'b', 'http://b', 60_000);
  const web = await Mirror.open(clerk, 'services/web/');
  assert.deepEqual([...web.entries], [['b', 'http://b']]);

  await Promise.all([once(web, 'change'), registration.close()]);
  assert.equal(web.entries.size, 0);
});

test('every change of the configuration arrives, although the leader dies', async (t) => {
  const store = await startStore({ memory: true });
  t.after(() => store.close());
  const clerk = store.clerk();
  const config = await Mirror.open(clerk, 'config/');
  const seen = [];
  config.on('change', () => seen.push(config.entries.get('color')));

  await clerk.put('config/color', 'red');
  await store.kill(store.leader());
  await clerk.put('config/color', 'green');
  await clerk.put('config/color', 'blue');
  await config.until((entries) => entries.get('color') === 'blue');
  assert.deepEqual(seen, ['red', 'green', 'blue']);
});

test('waiting for a mirror ends when its clerk closes', async (t) => {
  const store = await startStore({ memory: true });
  t.after(() => store.close());
  const clerk = store.clerk();
  const config = await Mirror.open(clerk, 'config/');
  const hasColor = (entries) => entries.has('color');
  await Promise.all([
    assert.rejects(Mirror.open(clerk, 'services/'), { code: 'CLOSED' }),
    assert.rejects(config.until(hasColor), { code: 'CLOSED' }),
    clerk.close(),
  ]);
  await assert.rejects(config.until(hasColor), { code: 'CLOSED' });
});
