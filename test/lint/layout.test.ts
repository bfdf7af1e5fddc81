import { existsSync } from 'node:fs';
import { join, posix } from 'node:path';
import { test } from 'tap';
import { globSync } from 'tinyglobby';
import { ROOT } from '../docs/documents.js';

/** These folders test the product as a whole, or the tests' own tools. */
const WITHOUT_SOURCE = [
  'conformance',
  'frameworks',
  'installation',
  'kubernetes',
  'libraries',
  'mutants',
  'runtime/storage/syscalls',
  'upgrade',
  'windows',
];

test('the folder of each test mirrors a source folder', async (t) => {
  const files = globSync('**/*.test.ts', { cwd: join(ROOT, 'test') });
  const folders = new Set(files.map((file) => posix.dirname(file)));
  const hasSource = (folder: string) =>
    ['', 'src'].some((it) => existsSync(join(ROOT, it, folder)));
  t.same([...folders].filter((folder) => !hasSource(folder)).sort(), WITHOUT_SOURCE);
});
