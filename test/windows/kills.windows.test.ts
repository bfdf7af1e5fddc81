/** Logs and snapshots on Windows, where an open file blocks renaming and deletion. */
import { join } from 'node:path';
import { test } from 'tap';
import { startStore } from '../../src/entry/lazy.js';
import { pathsBelow } from '../paths-below.js';
import { killWriter } from '../runtime/system/writer-kills.js';

const KEYS = ['a', 'A', 'con', 'c:d'];
const ROUNDS = 3;
const APPENDS = 20;
const piece = (number: number): string => String(number).padEnd(8 * 1024, '.');

test('log: it opens again after each kill, with all that was acknowledged', async (t) => {
  await killWriter(t, { parts: 2, killsOfPart: 5 });
});

test('store: snapshots under load and kills, at a path of more than 260 characters', async (t) => {
  const dataDir = join(t.testdir(), 'é 字'.repeat(30), 'x'.repeat(180));
  const options = { replicas: 3, dataDir, maxRaftState: 128 * 1024 };
  let store = await startStore(options);
  t.teardown(() => store.close());
  for (let round = 0; round < ROUNDS; round++) {
    let killed = '';
    const write = async (key: string): Promise<void> => {
      const clerk = store.clerk();
      for (let at = 0; at < APPENDS; at++) {
        await clerk.append(key, piece(round * APPENDS + at));
        if (key !== KEYS[0] || at !== APPENDS / 2) continue;
        killed = await store.leader();
        await store.kill(killed);
      }
    };
    await Promise.all(KEYS.map(write));
    await store.restart(killed);
  }
  await store.close();
  t.ok(
    pathsBelow(dataDir).some((path) => path.endsWith('.snapshot')),
    'snapshots are files',
  );
  store = await startStore(options);
  const all = Array.from({ length: ROUNDS * APPENDS }, (_, at) => piece(at)).join('');
  for (const key of KEYS) t.ok((await store.clerk().get(key)) === all, key);
});
