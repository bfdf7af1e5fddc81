/** Node.js loads a user's module. Conclave only helps with what Node.js would refuse. */
import { rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { type Test, test } from 'tap';
import { loadCurrentModule } from '../../../src/runtime/loader/current.js';
import { freshCopiesOf } from '../../../src/runtime/loader/fresh-copies.js';
import { loadModule } from '../../../src/runtime/loader/load.js';
import { type Files, projectWith } from '../../tools/cli/user-project.js';

const TYPES = ['module', 'commonjs', undefined];
/** With this line, Node.js cannot run a file. */
const ENUM = 'export enum Unused {}\n';
const PACKAGES = {
  'node_modules/common/index.js': "exports['comp' + 'uted'] = 1;",
  'node_modules/compiled/index.js': 'exports.__esModule = true; exports.default = 1;',
  'node_modules/modern/package.json': '{ "type": "module" }',
  'node_modules/modern/index.js': 'export let n = 0; export const increment = () => n++;',
  'node_modules/typed/package.json': '{ "type": "module", "exports": "./index.ts" }',
  'node_modules/typed/index.ts': "export { n } from './inner';",
  'node_modules/typed/inner.ts': 'export const n: number = 1;',
};

/** Returns a function that gives the URL of a file, by default of the first one. */
function project(t: Test, files: Files, type: string | undefined) {
  const folder = projectWith(t, {
    'package.json': JSON.stringify({ type }),
    ...PACKAGES,
    ...files,
  });
  return (name = Object.keys(files)[0] as string) => pathToFileURL(join(folder, name)).href;
}

/** The first file of each project exports `n` with the value 1. */
const WORKING: Record<string, Files> = {
  'an import of a type': {
    'a.ts': "import { N, one } from './b.ts'; export const n: N = one;",
    'b.ts': 'export type N = number; export const one = 1;',
  },
  'an import of only types does not run its file': {
    'a.ts': "import { N } from './b.ts'; import { M } from 'absent'; export const n: N & M = 1;",
    'b.ts': "export type N = number; throw new Error('ran');",
  },
  'types that are exported again': {
    'a.ts': "export { N, I, n } from './b'; import { T } from './c'; export { T };",
    'b.ts': "export * from './c'; export { T as N } from './c'; export { n as m } from './a';",
    'c.ts': 'export type T = 1; export interface I {} export type n = 1; export const n = 1;',
  },
  'JavaScript that imports TypeScript by the name of its output': {
    'a.mjs': "export { n } from './b.js';",
    'b.ts': 'export const n: number = 1;',
  },
  'CommonJS that requires TypeScript': {
    'a.cjs': "exports.n = require('./b').n;",
    'b.ts': `${ENUM}export const n = 1;`,
  },
  'TypeScript in a package': { 'a.mjs': "export { n } from 'typed';" },
  'paths, which hide a package': {
    'a.ts':
      "import { half } from 'common'; import * as b from '@/b'; export const n = half + b.half;",
    'lib/b/index.ts': 'export const half = 0.5;',
    'tsconfig.json': '{"compilerOptions":{"paths":{"@/*":["./lib/*"],"common":["./lib/b"]}}}',
  },
  'names of CommonJS that Node.js does not detect': {
    'a.ts': `export const n = computed * all.computed * own;
      import { computed } from 'common'; import * as all from 'common'; import { own } from './b.cjs';`,
    'b.cjs': 'module.exports = { own: 1 };',
  },
  'the order of CommonJS and ES modules': {
    'a.ts': "import { log } from './b'; import { at } from './c.cjs'; export const n = log && at;",
    'b.ts': 'export const log = (globalThis.loaded = [__dirname]);',
    'c.cjs': 'exports.at = Number(globalThis.loaded?.[0] === __dirname); delete globalThis.loaded;',
  },
  'a module of Node.js': {
    'a.ts': `${ENUM}import { sep } from 'node:path'; import path from 'path';
      export const n = Number(path.sep === sep);`,
  },
  'a live binding': {
    'a.ts': `${ENUM}import { n as m, increment } from 'modern'; m || increment(); export const n = m;`,
  },
  'fields of JSON': {
    'a.ts': "import all, { one } from './b.json'; export const n = one * all['a-b'];",
    'b.json': '\ufeff{ "one": 1, "a-b": 1, "default": 2 }',
  },
  'the globals of CommonJS in an ES module': {
    'a.ts': `declare const require: any;
      export const n = require.main === module ? 0 : require(__dirname + '/b.cjs');`,
    'b.cjs': 'module.exports = 1;',
  },
  'import.meta.env': { 'a.mjs': 'export const n = import.meta.env.ABSENT ?? 1;' },
  'export =': {
    'a.ts': "import b from './b'; import { one } from './b'; export const n = b.one * one;",
    'b.ts':
      "import { computed } from 'common'; import c = require('./c'); export = { one: computed * c };",
    'c.cts': 'const one: number = 1; module.exports = one;',
  },
  'an enum in CommonJS': {
    'a.mts': "import b from './b.cts'; export const n = b;",
    'b.cts': 'enum N { One = 1 } module.exports = N.One;',
  },
  'a type in the signature of a decorated method': {
    'a.ts': `import { N, one } from './b'; const mark = () => {};
      class A { @mark of(n: N) { return n; } } export const n = new A().of(one);`,
    'b.ts': 'export interface N {} export const one = 1;',
  },
  'a live binding of a file that mentions exports': {
    'a.ts': "import { v, set } from './b'; set(); export const n = v;",
    'b.ts':
      'export let v = 0; export const set = () => { const exports = { v: 1 };\nexports.v; v = 1; };',
  },
  'JavaScript that is written for a bundler': {
    'a.ts': "export { n } from './b';",
    'b.js': "import './c.js'; export const n = Number(__dirname !== '');",
    'c.js': 'export {};',
  },
  'JSON with an assertion or an attribute': {
    'a.ts': `import all from './b.json' assert { type: 'json' };
      import { one } from './b.json' with { type: 'json' }; export const n = one * all.one;`,
    'b.json': '{ "one": 1 }',
  },
  'a decorator': {
    'a.ts':
      'const mark = (it: any) => { it.n = 1; }; @mark class A {} export const { n } = A as any;',
  },
  'an import inside a function': {
    'a.mts': "export const n = async () => (await import('./b')).n;",
    'b.ts': `${ENUM}export const n = 1;`,
  },
};

test('a module that needs a compiler loads in every kind of package, and so does a copy', async (t) => {
  for (const [name, files] of Object.entries(WORKING)) {
    // TypeScript refuses `export =` in a package of ES modules.
    for (const type of TYPES.slice(name === 'export =' ? 1 : 0)) {
      const url = project(t, files, type)();
      const copy = () => freshCopiesOf(fileURLToPath(url))();
      for (const module of [await loadModule(url), copy()]) {
        const n = module.named('n');
        t.equal(typeof n === 'function' ? await n() : n, 1, `${name}, in ${type}`);
      }
    }
  }
});

test('a missing export is refused, whatever the importer and the exporter', async (t) => {
  const exporters = {
    'b.ts': 'export const isPaid = 1; export type isPayed = 1;',
    'c.ts': `${ENUM}export const isPaid = 1;`,
    'd.mjs': 'export const isPaid = 1;',
    'e.cjs': 'exports.isPaid = 1;',
    'f.json': '{ "isPaid": 1 }',
  };
  for (const from of [
    ...Object.keys(exporters).map((it) => `./${it}`),
    'common',
    'modern',
    'typed',
  ]) {
    const use = `import { isPayed } from '${from}'; const guard = () => isPayed;\n`;
    const importers = {
      'a.mjs': use,
      'a.ts': use,
      'enum.ts': use + ENUM,
      'a.cts': `${use}export = guard;`,
      ...(from !== './b.ts' && { 'again.ts': `${ENUM}export { isPayed } from '${from}';` }),
    };
    const urlOf = project(t, { ...importers, ...exporters }, 'module');
    for (const name of Object.keys(importers)) {
      const refusal = { name: 'SyntaxError', message: /'isPayed'/ };
      await t.rejects(loadModule(urlOf(name)), refusal, `${name} from ${from}`);
    }
  }
});

test('a file runs once, whoever imports it first', async (t) => {
  for (const head of ['', ENUM]) {
    for (const isProgramFirst of [true, false]) {
      const files = {
        'a.ts': `${head}export { token } from './token.ts'; export { token as same } from './b.js';`,
        'b.js': "export { token } from './token.ts';",
        'token.ts': 'export const token: object = {};',
      };
      const urlOf = project(t, files, 'module');
      if (isProgramFirst) await import(urlOf('token.ts'));
      const module = await loadModule(urlOf());
      const { token } = await import(urlOf('token.ts'));
      t.ok(module.named('token') === token && module.named('same') === token);
    }
  }
});

test('a module that Node.js can run behaves as under Node.js', async (t) => {
  const files = {
    'a.ts': `import compiled from 'compiled';
      import { unused } from './register.ts';
      import { registered } from './registry.ts';
      const typed = (n: number) => n;
      const hasRequire = typeof require === 'function' && require.length;
      const url = import.meta.url;
      export const seen = [compiled, registered, String(typed), hasRequire, import.meta.env?.A];
      export { url };`,
    'register.ts':
      "import { registered } from './registry.ts'; export const unused = registered.push(1);",
    'registry.ts': 'export const registered: number[] = [];',
  };
  const url = project(t, files, 'module')();
  const module = await loadModule(url);
  t.same(module.named('seen'), (await import(project(t, files, 'module')())).seen);
  t.equal(module.named('url'), url);
  const copy = freshCopiesOf(fileURLToPath(url))().named('seen') as unknown[];
  t.same(copy[1], [1], 'a copy runs an unused import too');
});

test("a default import of compiled CommonJS follows TypeScript's rule", async (t) => {
  const files = { 'a.ts': `${ENUM}import it from 'compiled'; export const kind = typeof it;` };
  for (const type of TYPES) {
    const module = await loadModule(project(t, files, type)());
    t.equal(module.named('kind'), type === 'module' ? 'object' : 'number', `${type}`);
  }
});

test("the program's own imports get no help", async (t) => {
  const files = { 'a.ts': ENUM, 'other.ts': ENUM, 'other.js': "import './a';" };
  const urlOf = project(t, files, 'module');
  await loadModule(urlOf());
  await t.rejects(import(urlOf('other.ts')), { code: 'ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX' });
  await t.rejects(import(urlOf('other.js')), { code: 'ERR_MODULE_NOT_FOUND' });
});

test('an edited module runs again with its edited imports, and is checked again', async (t) => {
  const files = {
    'a.ts': `import { b } from './b'; import c from './c.cjs'; import d from './d.json';
      export const all = await [b, c, d];`,
    'b.ts': 'export const b = 1;',
    'c.cjs': 'module.exports = 1;',
    'd.json': '1',
  };
  const urlOf = project(t, files, 'module');
  t.same((await loadCurrentModule(urlOf())).named('all'), [1, 1, 1]);
  for (const name of ['b.ts', 'c.cjs', 'd.json'] as const) {
    writeFileSync(new URL(urlOf(name)), files[name].replace('1', '2'));
  }
  t.same((await loadCurrentModule(urlOf())).named('all'), [2, 2, 2]);
  writeFileSync(new URL(urlOf('b.ts')), 'export const renamed = 1;');
  await t.rejects(loadCurrentModule(urlOf()), /export named 'b'/);
});

test('a module loads again after a link has moved, or a missing file has appeared', async (t) => {
  const files = { 'one/a.ts': 'export const n = 1;', 'two/a.ts': "export { n } from './b.ts';" };
  const urlOf = project(t, files, 'module');
  const link = fileURLToPath(urlOf('current'));
  symlinkSync(fileURLToPath(urlOf('one')), link, 'junction');
  t.equal((await loadCurrentModule(urlOf('current/a.ts'))).named('n'), 1);
  rmSync(link);
  symlinkSync(fileURLToPath(urlOf('two')), link, 'junction');
  await t.rejects(loadCurrentModule(urlOf('current/a.ts')), /Cannot find module/);
  writeFileSync(new URL(urlOf('two/b.ts')), 'export const n = 2;');
  t.equal((await loadCurrentModule(urlOf('current/a.ts'))).named('n'), 2);
});
