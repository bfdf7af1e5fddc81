import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { startStore } from '../../../src/entry/lazy.js';

file.setTimeout(0);

for (const layout of [{}, { groups: 1 }]) {
  test(`a log is never replayed with another session TTL: ${JSON.stringify(layout)}`, async (t) => {
    const dataDir = t.testdir();
    const append = async (sessionTtlMs: number) => {
      const store = await startStore({ ...layout, replicas: 1, dataDir, sessionTtlMs });
      try {
        await store.clerk().append('k', 'x');
        return await store.clerk().get('k');
      } finally {
        await store.close();
      }
    };
    await append(600_000);
    for (const other of [60_000, 900_000]) {
      await t.rejects(append(other), { code: 'USAGE', message: /sessionTtlMs: 600000/ });
    }
    const path = join(dataDir, 'sessions.json');
    rmSync(path);
    await t.rejects(append(60_000), { code: 'DATA_MISSING' });
    const advice = await append(600_000).catch(String);
    writeFileSync(path, /write (\S+) into sessions/.exec(advice ?? '')?.[1] ?? '');
    t.equal(await append(600_000), 'xx');
  });
}
