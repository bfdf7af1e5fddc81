/** A user's project with one module that `charts`, `sim` and `mapreduce` all accept. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Test } from 'tap';
import { conclave, type Ended, type RunOptions } from './child.js';

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url));

export type Files = Readonly<Record<string, string | Uint8Array>>;

/** `head` starts on line 2. The expression `word` names the final state and the emitted key. */
export function moduleWith(head: string, word = "'paid'"): string {
  return `import { createMachine } from 'xstate';
${head}
const states = { open: { after: { 100: ${word} } }, [${word}]: { type: 'final' } };
export const order = createMachine({ id: 'order', initial: 'open', states });
export const map = (file, text, emit) => emit(${word}, 1);
export const reduce = (key, values) => values.length;
`;
}

/** The directory is outside the repository, whose package.json and tsconfig.json would apply. */
export function projectWith(t: Test, files: Files): string {
  const directory = mkdtempSync(join(tmpdir(), 'conclave project (1) '));
  t.teardown(() => rmSync(directory, { recursive: true }));
  for (const [name, contents] of Object.entries({ 'in.txt': 'text\n', ...files })) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), contents);
  }
  mkdirSync(join(directory, 'node_modules'), { recursive: true });
  symlinkSync(ROOT, join(directory, 'node_modules/conclave'));
  symlinkSync(join(ROOT, 'node_modules/xstate'), join(directory, 'node_modules/xstate'));
  return directory;
}

/** Runs `charts`, `sim` and `mapreduce` on the first file. */
export function runAll(files: Files, options: RunOptions): Promise<Ended[]> {
  const [file] = Object.keys(files);
  const lines = [
    `charts ${file} --format mermaid --json`,
    `sim ${file} --seed 1 --duration 1 --json`,
    `mapreduce ${file} in.txt --workers 1 --reduces 1 --json`,
  ];
  return Promise.all(lines.map((line) => conclave(line.split(' '), options)));
}

const IMPORTS = `import assert from 'node:assert';
import { ConclaveError } from 'conclave';
import { computed } from 'common';
import { Word, Box, type Shape } from './words.js';
import { count, increment } from './counter';
import * as again from './counter.ts';
import { aliased } from '@/deep';
import * as native from './native.mjs';
import data from './data.json';
import first, { viaSecond } from './first';
import nothing from './second';
import compiled from 'compiled';
assert.deepEqual([viaSecond(), nothing, compiled.default ?? compiled], [first, null, 1]);
assert.equal((await import('node:assert')).default, assert);
const tables = [data, require('./data.json'), (await import('./data.json')).default];
for (const table of tables) assert.deepEqual(Reflect.ownKeys(table), ['n']);
const both = await Promise.all([import('./left'), import('./right')]);
assert.deepEqual(both.map((it) => it.copy), [1, 1]);
assert.equal(count, 0);
increment();
assert.deepEqual([count, again.count, aliased, computed, data.n], [1, 1, 1, 1, 1]);
assert.equal(createMachine, native.createMachine);
assert.equal(ConclaveError, native.ConclaveError);
const box: Shape = await Promise.resolve(new Box(Word.Paid));`;

export const TYPESCRIPT: Files = {
  'app.ts': moduleWith(IMPORTS, 'box.word'),
  'words.ts': `export const enum Word { Paid = 'paid' }
    export interface Shape { word: Word }
    export class Box { constructor(readonly word: Word) {} }`,
  'counter.ts': 'export let count = 0; export const increment = (): number => count++;',
  'lib/deep/index.ts': 'namespace N { export const n = 1; } export const aliased = N.n;',
  'native.mjs': "export { createMachine } from 'xstate'; export { ConclaveError } from 'conclave';",
  'first.ts': "#!/usr/bin/env node\nexport { viaSecond } from './second'; export default 7;",
  'second.ts': "import it from './first'; export const viaSecond = () => it; export default null;",
  'node_modules/compiled/index.js': 'exports.__esModule = true; exports.default = 1;',
  'left.ts': "import { n } from './both'; export const copy = n;",
  'right.ts': "import { n } from './both.js'; export const copy = n;",
  'both.ts': 'await new Promise(setImmediate); export const n = 1;',
  'data.json': '{ "n": 1 }',
  'node_modules/common/index.js': "exports['comp' + 'uted'] = 1;",
  'tsconfig.json': '{ "extends": "./base.json", /* a comment */ }',
  'base.json': '{ "compilerOptions": { "paths": { "@/*": ["./lib/*"] } } }',
};
