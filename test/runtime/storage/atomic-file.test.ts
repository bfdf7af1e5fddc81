import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { SYNCS_DIRECTORIES } from '../../../src/runtime/platform/system.js';
import {
  syncDirectory,
  syncDirectorySoon,
  writeFileAtomic,
} from '../../../src/runtime/storage/files/atomic-file.js';

/** Linux has one file system that syncs no directory and is always there. */
const NO_SYNC = '/proc/self';

test('disk: files are written even if directories cannot be synced', async (t) => {
  const soon = (path: string): Promise<Error | null> => {
    return new Promise((resolve) => syncDirectorySoon(path, resolve));
  };
  const directory = t.testdir();
  writeFileAtomic(join(directory, 'a'), [Buffer.from('b')]);
  t.equal(readFileSync(join(directory, 'a'), 'utf8'), 'b');
  t.equal(await soon(directory), null);
  if (!SYNCS_DIRECTORIES) return;
  const missing = join(directory, 'none');
  t.throws(() => syncDirectory(missing), { code: 'ENOENT' }, 'other failures are reported');
  t.match(await soon(missing), { code: 'ENOENT' });
  if (!existsSync(NO_SYNC)) return;
  syncDirectory(NO_SYNC);
  t.equal(await soon(NO_SYNC), null);
});
