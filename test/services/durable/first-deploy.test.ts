/** Cluster version 2 stores no fingerprints, so its index may describe another machine. */
import { test } from 'tap';
import { createMachine } from 'xstate';
import { DEPLOYS_KEY, READ } from '../../../actors/durable/protocol.js';
import { decode } from '../../../src/services/durable/record/values.js';
import { TestCluster } from './test-cluster.js';

test('the index is stale until the first sweep ends', async (t) => {
  const cluster = new TestCluster();
  const deploys = () => decode(cluster.store.ask(0, READ, { host: '', key: DEPLOYS_KEY }).record);
  await cluster.start(createMachine({})).create('1');
  cluster.sweeps = true;
  cluster.start(createMachine({}));
  await cluster.advance(100);
  t.match(deploys(), [['m', { isIndexStale: true }]]);
  await cluster.advance(15_000);
  t.match(deploys(), [['m', { isIndexStale: false }]]);
});
