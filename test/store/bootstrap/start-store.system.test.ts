import { join } from 'node:path';
import { t as file, test } from 'tap';
import { startStore } from '../../../src/entry/lazy.js';
import { openStore } from '../../../src/store/store.js';
import { until } from '../../until.js';
import { freePorts } from './fleet.js';

file.setTimeout(0);

const KV = {
  name: 'kv',
  module: new URL('../../../src/services/kv/kv-replica.js', import.meta.url),
};

test('startStore: joined programs share one store, which survives the loss of any of them', async (t) => {
  const ports = await freePorts(3);
  const list = ports.map((port) => `127.0.0.1:${port}`);
  const folder = t.testdir();
  const start = async (peerPort: number) => {
    const dataDir = join(folder, String(peerPort));
    const store = await startStore({ join: list, peerPort, dataDir });
    t.teardown(() => store.close());
    return store;
  };
  const [a, b, c] = await Promise.all(ports.map(start));
  await a?.clerk().put('key', 'a');
  await b?.clerk().append('key', 'b');
  await a?.close();
  const clerk = c?.clerk();
  await clerk?.append('key', 'c');
  t.equal(await clerk?.get('key'), 'abc');
});

test('a restarted server sends no request to a replica before its server has connected', async (t) => {
  const ports = await freePorts(3);
  const list = ports.map((port) => `127.0.0.1:${port}`);
  const folder = t.testdir();
  const start = (peerPort: number) => {
    const options = { join: list, peerPort, dataDir: join(folder, String(peerPort)), threads: 1 };
    return openStore(KV, options, async (store) => {
      t.teardown(() => store.close());
      const { layout, isDead } = store.replicas;
      const remote = layout.nodes.filter((node) => !layout.isHere(node));
      const aliveAtStart = remote.filter((node) => !isDead(node));
      await store.started;
      return { store, remote, aliveAtStart };
    });
  };
  const [first] = await Promise.all(ports.map(start));
  await first?.store.close();
  const { store, remote, aliveAtStart } = await start(ports[0] as number);
  t.not(remote.length, 0);
  t.same(aliveAtStart, [], 'a request would be lost, and the start would wait for its timeout');
  await until(() => !remote.some(store.replicas.isDead));
});
