/** The timeout of `migrate` takes real time. */
import { test } from 'tap';
import { createMachine } from 'xstate';
import type { Migrate } from '../../../src/entry/durable.js';
import { TestCluster } from './test-cluster.js';

test('a migrate that never returns fails the calls to its instance only', async (t) => {
  const cluster = new TestCluster();
  const old = cluster.start(createMachine({}));
  for (const id of ['bad', 'good']) await old.create(id);
  let hangs = 0;
  const m: Migrate = (it) => {
    if (it.id === 'bad') for (hangs++; ;);
    return it;
  };
  const process = cluster.start(createMachine({ version: '2' }), { migrate: { m }, leaseMs: 100 });
  const bad = process.get('bad');
  for (const call of [() => bad.send({ type: 'a' }), () => bad.getSnapshot(), () => bad.timers()]) {
    await t.rejects(async () => await call(), {
      code: 'INCOMPATIBLE',
      message: /'migrate' did not return/,
    });
  }
  await t.resolves(process.get('good').send({ type: 'a' }));
  t.same([(await process.count(true)).total, hangs], [2, 1]);
});
