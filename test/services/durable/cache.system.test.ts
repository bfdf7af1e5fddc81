import { setImmediate } from 'node:timers/promises';
import { test } from 'tap';
import { createMachine } from 'xstate';
import { TestCluster } from './test-cluster.js';

test('cache: onError reports the eviction of listeners, beyond 10,000 instances', async (t) => {
  const machine = createMachine({
    entry: async ({ self }) => (self.id === 'async' ? setImmediate() : self.subscribe(() => {})),
  });
  const cluster = new TestCluster();
  const process = cluster.start(machine, { cacheSize: 0 });
  await (await process.create('deleted')).delete();
  await process.create('async');
  await cluster.advance();
  for (let id = 0; id < 10_000; id++) await process.create(String(id));
  t.same(cluster.errors, []);
  await process.create('last');
  t.match(cluster.errors, [{ code: 'LIMIT', message: /1001 instances, such as m.0, .*cacheSize/ }]);
});
