import { join } from 'node:path';
import { t as file, test } from 'tap';
import { startStore } from '../../../src/entry/lazy.js';
import { freePorts } from './fleet.js';

file.setTimeout(0);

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
