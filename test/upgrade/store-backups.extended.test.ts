/** Backups of a key/value store, written by each earlier release that has backups. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { t as file, test } from 'tap';
import { type KvStore, restore, startStore } from '../../src/entry/lazy.js';
import { previousRelease, skip } from './previous-release.js';
import { checkRevisions } from './revisions.js';

file.setTimeout(0);

const RELEASES = ['0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0'] as const;

for (const release of RELEASES) {
  test(`a backup of ${release} is restored with revisions`, { skip }, async (t) => {
    const from = join(t.testdir(), 'backup');
    const dataDir = join(t.testdirName, 'restored');
    const earlier = await import(pathToFileURL(previousRelease('src/index.js', release)).href);
    const old: KvStore = await earlier.startStore({ groups: 1, replicas: 1 });
    t.teardown(() => old.close());
    const braced = ['{a}1', 'x{a}{b}', '{}{a}', '{{a}}', '}a{'];
    for (const key of ['key-0', 'key-1', ...braced]) await old.clerk().put(key, key);
    await old.backup(from);
    await restore({ from, dataDir });
    await using store = await startStore({ dataDir, replicas: 1 });
    const clerk = store.clerk();
    await checkRevisions(t, clerk, 2);
    for (const key of braced) t.match((await clerk.list({ prefix: key }).next()).value, { key });
  });
}
