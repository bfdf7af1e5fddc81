import { existsSync, readFileSync } from 'node:fs';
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

test('no test has a relative URL that leads out of the repository', async (t) => {
  const outside = globSync('test/**/*.{ts,cts}', { cwd: ROOT }).flatMap((file) => {
    const urls = readFileSync(join(ROOT, file), 'utf8').matchAll(/new URL\(\s*['`](\.[^'`]*)/g);
    // A test runs from its compiled file in `dist/`.
    const paths = [...urls].map(([, url = '']) => posix.join('dist', file, '..', url));
    return paths.filter((path) => path.startsWith('..')).map((path) => `${file}: ${path}`);
  });
  t.same(outside, []);
});
