import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testSystem } from 'conclave/testing';
import shop from './shop.ts';

test('an order expires after 15 minutes, unless it is paid', async () => {
  const system = testSystem(shop);
  const orders = system.families.order;
  await orders.get('A').send({ type: 'add', cents: 300 });
  await orders.get('B').send({ type: 'add', cents: 500 });
  await orders.get('A').send({ type: 'pay' });

  await system.advance(15 * 60_000);

  assert.equal((await orders.get('A').getSnapshot())?.value, 'paid');
  assert.equal((await orders.get('B').getSnapshot())?.value, 'expired');
  await system.close();
});
