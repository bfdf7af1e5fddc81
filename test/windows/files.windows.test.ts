/** Files on Windows: open in other processes, on drives, and with several names. */
import { closeSync, openSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type Test, test } from 'tap';
import { EXCLUSIVE_OPEN } from '../../src/runtime/platform/system.js';
import { DataDirectory } from '../../src/runtime/storage/directory/data-directory.js';
import { writeFileAtomic } from '../../src/runtime/storage/files/atomic-file.js';
import { removeFile, removeTree, renameFile } from '../../src/runtime/storage/files/held-files.js';
import { moduleUrl } from '../../src/runtime/support/user-module.js';
import { isSameFile } from '../../src/tools/cli/named-files.js';

/** Holds a file as a virus scanner does, until `change` has met that and pauses. */
function scanned(t: Test, path: string, change: (path: string) => void): void {
  const fd = openSync(path, EXCLUSIVE_OPEN as number);
  const pauses = t.capture(Atomics, 'wait', () => closeSync(fd));
  change(path);
  t.equal(pauses().length, 1, 'it had to wait');
  pauses.restore();
}

test('files: rename, replace and remove wait for a scanner to release the file', async (t) => {
  const folder = t.testdir({ a: 'old', c: '', d: { e: '' } });
  const at = (name: string) => join(folder, name);
  scanned(t, at('a'), (path) => renameFile(path, at('b')));
  scanned(t, at('b'), (path) => writeFileAtomic(path, [Buffer.from('new')]));
  scanned(t, at('c'), removeFile);
  scanned(t, at('d/e'), () => removeTree(at('d')));
  t.same(readdirSync(folder), ['b']);
  t.equal(readFileSync(at('b'), 'utf8'), 'new');
});

test('files: a missing drive is reported', async (t) => {
  await t.rejects(DataDirectory.open('Q:\\a\\data'), { code: 'STORAGE', message: /ENOENT/ });
});

test('files: all spellings of a path resolve to the same one', async (t) => {
  const folder = t.testdir({ 'my app.mjs': '' });
  const path = join(folder, 'my app.mjs');
  t.ok(isSameFile(path, path.toUpperCase()));
  t.ok(isSameFile(join(folder, 'new'), join(folder, 'NEW')));
  const { href, pathname } = pathToFileURL(path);
  for (const name of [path, pathname]) t.equal(moduleUrl(name), href, name);
  const data = await DataDirectory.open(join(folder, 'data'));
  t.teardown(() => data.close());
  await t.rejects(DataDirectory.open(join(folder, 'DATA')), { code: 'DATA_LOCKED' });
});
