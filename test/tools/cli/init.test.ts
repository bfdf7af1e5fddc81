/** `test/installation/init.extended.test.ts` covers the project that `init` writes. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { conclaveHere } from './in-process.js';

test('init writes nothing if the folder has one of its files', async (t) => {
  const folder = t.testdir({ src: { 'main.ts': 'mine' }, '.gitignore': '' });
  const { code, stderr } = await conclaveHere(['init', folder]);
  t.equal(code, 1);
  t.match(stderr, /already has 'src\/main.ts', '.gitignore', and init overwrites nothing/);
  t.equal(readdirSync(folder, { recursive: true }).length, 3);
  t.equal(readFileSync(join(folder, 'src/main.ts'), 'utf8'), 'mine');
});
