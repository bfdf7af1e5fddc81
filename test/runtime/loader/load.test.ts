/** The loader compiles the files that Node.js refuses to import. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { test } from 'tap';
import { loadModule } from '../../../src/runtime/loader/load.js';
import { moduleUrl } from '../../../src/runtime/support/user-module.js';

const load = (...path: string[]) => loadModule(pathToFileURL(join(...path)).href);

test('TypeScript that Node.js cannot strip is compiled', async (t) => {
  const entries = {
    'enum.mts': 'enum N { One = 1 } export const n: number = N.One;',
    'property.mts': 'class A { constructor(public n: number) {} } export const { n } = new A(1);',
    'type.mts': "import { N } from './types.mts'; export const n: N = 1;",
    'in-commonjs.ts': 'export const n: number = 1;',
  };
  const others = { 'types.mts': 'export type N = 1;', 'package.json': '{"type":"commonjs"}' };
  const folder = t.testdir({ ...entries, ...others });
  for (const name of Object.keys(entries)) t.equal((await load(folder, name)).named('n'), 1, name);
});

test('a module in UTF-16 is refused with the name of its encoding, in each format', async (t) => {
  const names = ['a.mjs', 'a.cjs', 'a.js', 'a.ts'];
  const bytes = Buffer.from('\ufeffconst n = 1;\r\n', 'utf16le');
  const files = Object.fromEntries(names.map((it) => [it, bytes]));
  const folder = t.testdir({ ...files, 'package.json': '{}' });
  for (const name of names) await t.rejects(load(folder, name), /is encoded as UTF-16LE/, name);
});

test('a module that throws a SyntaxError runs once', async (t) => {
  const folder = t.testdir({
    'a.cjs': `require('node:fs').appendFileSync(__dirname + '/runs', 'x');
      JSON.parse('{');
      require('./later.ts');`,
    'later.ts': '',
  });
  await t.rejects(load(folder, 'a.cjs'), /JSON/);
  t.equal(readFileSync(join(folder, 'runs'), 'utf8'), 'x');
});

test('an ES module in a CommonJS package is refused with the remedy', async (t) => {
  const files = { 'a.js': "import 'node:fs';", 'b.js': 'export default 1;' };
  const folder = t.testdir({ ...files, 'package.json': '{"type":"commonjs"}' });
  for (const name of Object.keys(files)) {
    await t.rejects(load(folder, name), /run 'npm pkg set type=module'/, name);
  }
});

test("an installed package's examples are compiled, but its build is not", async (t) => {
  const conclave = {
    'package.json': '{"type":"module"}',
    dist: { 'state.js': 'export const state = {};' },
    examples: { 'a.ts': "export { state } from '../dist/state.js'; export enum N {}" },
  };
  const folder = join(t.testdir({ node_modules: { conclave } }), 'node_modules/conclave');
  const example = await load(folder, 'examples/a.ts');
  t.equal(example.named('state'), (await load(folder, 'dist/state.js')).named('state'));
});

test('a module may have the extension from before or after tsc', async (t) => {
  const names = ['a.ts', 'b.js', 'c.mts', 'both.js', 'both.ts'];
  const folder = t.testdir(Object.fromEntries(names.map((it) => [it, ''])));
  const found = { 'a.js': 'a.ts', 'b.ts': 'b.js', 'c.mjs': 'c.mts', 'both.js': 'both.js' };
  for (const [given, name] of Object.entries({ ...found, 'none.js': 'none.js' })) {
    const expected = pathToFileURL(join(folder, name)).href;
    t.equal(moduleUrl(pathToFileURL(join(folder, given))), expected);
    t.equal(moduleUrl(join(folder, given)), expected);
  }
});
