/** A data directory at the root of a mounted volume, which is never completely empty. */
import { readdirSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { DataDirectory } from '../../../src/runtime/storage/directory/data-directory.js';
import { findInputs } from '../../../src/services/mapreduce/input/inputs.js';
import { diskSpaceReader } from '../../../src/store/replicas/disk-space.js';

const VOLUME = { 'lost+found': { '#12': '' }, 'System Volume Information': {}, '.Trashes': {} };

test('volume: it can be a data directory, and its reserve counts only the data', async (t) => {
  const top = t.testdir(VOLUME);
  (await DataDirectory.open(top)).close();
  const { reserveBytes } = await diskSpaceReader(top)();
  truncateSync(join(top, 'lost+found', '#12'), reserveBytes + 1);
  t.equal((await diskSpaceReader(top)()).reserveBytes, reserveBytes);
});

test('volume: a volume with unrelated files is refused and left unchanged', async (t) => {
  const top = t.testdir({ ...VOLUME, '.profile': '' });
  const before = readdirSync(top);
  await t.rejects(DataDirectory.open(top), { code: 'DATA_VERSION' });
  t.same(readdirSync(top), before);
});

test("volume: a job reads a volume's system folders only if they are named", async (t) => {
  const cwd = t.testdir({ top: { ...VOLUME, 'a.txt': '' } });
  const found = (arg: string) => findInputs([arg], { cwd, out: 'out' }).map((it) => it.file);
  t.same(found('top'), ['top/a.txt']);
  t.same(found('top/lost+found'), ['top/lost+found/#12']);
});
