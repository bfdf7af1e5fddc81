/**
 * The links of `machines/raft/README.md` lead to the declarations that they name. `UPDATE=1`
 * rewrites their line numbers.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { linksOf, ROOT } from './documents.js';

const FOLDER = join(ROOT, 'machines/raft');
const DEFINITION = /^\[`(\w+)`\]: (\S+)#L\d+$/gm;
const read = (name: string) => readFileSync(join(FOLDER, name), 'utf8');
const page = read('README.md');

function lineOf(name: string, file: string): number {
  const declaration = new RegExp(`^(export )?(function|const|interface) ${name}\\b`);
  const lines = read(file).split('\n');
  const at = lines.findIndex((line) => declaration.test(line));
  if (at === -1) throw new Error(`${file} does not declare ${name}`);
  return at + 1;
}

test('Raft README: each link leads to the line that declares its name', async (t) => {
  const expected = page.replace(DEFINITION, (_, name, file) => {
    return `[\`${name}\`]: ${file}#L${lineOf(name, file)}`;
  });
  if (process.env['UPDATE']) writeFileSync(join(FOLDER, 'README.md'), expected);
  t.equal(read('README.md'), expected, 'run: UPDATE=1 node dist/test/docs/raft-readme.test.js');
  const namesOf = (pattern: RegExp) => new Set([...page.matchAll(pattern)].map((it) => it[1]));
  t.same(namesOf(/\[`(\w+)`\](?!:)/g), namesOf(DEFINITION), 'each used name has a target');
});

test('Raft README: every file of the folder is listed', async (t) => {
  const listed = ['README.md', ...linksOf(page)];
  const missing = readdirSync(FOLDER).filter((name) => !listed.includes(name));
  t.same(missing, []);
});
