import { cpSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { test } from 'tap';
import { hasChanged, hashModule } from '../../../src/runtime/loader/module-hash.js';

const OWN = {
  'static.js': "export * from './deep.js';",
  'deep.js': "import './main.ts';",
  'typed.ts': 'export const fee: number = 1;',
  'required.cjs': "if (process.env.SKIP) return; require('./after-return.cjs');",
  'after-return.cjs': '',
  'template.js': '',
  'dynamic.js': '',
  'aliased.js': '',
  'rates.json': '1',
};

const PROJECT = {
  ...OWN,
  'main.ts': `import 'node:fs'; import 'dependency'; import '#alias'; import './static.js';
    import { fee } from './typed.js';
    import rates from './rates.json' with { type: 'json' };
    require('./required.cjs');
    await import(\`./template.js\`);
    await import(\`./unused.js\${fee}\`);
    await import('./dynamic.js');`,
  'unused.js': '',
  'package.json': JSON.stringify({ type: 'module', imports: { '#alias': './aliased.js' } }),
  node_modules: { dependency: { 'index.js': '' } },
};

const hashIn = (folder: string) => hashModule(pathToFileURL(join(folder, 'main.ts')).href);
const edit = (path: string): void => writeFileSync(path, '\n', { flag: 'a' });

test("module hash: covers the user's imported files, also in an installed project", async (t) => {
  const root = t.testdir({ app: PROJECT, node_modules: { app: structuredClone(PROJECT) } });
  const folder = join(root, 'app');
  const hash = await hashIn(folder);
  const expected = ['main.ts', ...Object.keys(OWN)].map((it) => join(folder, it));
  t.same(hash.files.map(([path]) => path).sort(), expected.sort());
  const installed = await hashIn(join(root, 'node_modules', 'app'));
  t.same([installed.module, installed.imports], [hash.module, hash.imports]);

  for (const name of ['unused.js', 'node_modules/dependency/index.js']) edit(join(folder, name));
  t.equal(await hasChanged(hash), false);
  edit(join(folder, 'deep.js'));
  t.equal(await hasChanged(hash), true);
  const edited = await hashIn(folder);
  t.equal(edited.module, hash.module);
  t.not(edited.imports, hash.imports);
});

test('module hash: follows a link that a deploy points at another folder', async (t) => {
  const root = t.testdir({ first: { 'main.ts': "import './fee.js';", 'fee.js': '' } });
  const current = join(root, 'current');
  symlinkSync(join(root, 'first'), current, 'junction');
  const hash = await hashIn(current);
  cpSync(join(root, 'first'), join(root, 'second'), { recursive: true });
  rmSync(current);
  symlinkSync(join(root, 'second'), current, 'junction');
  t.equal(await hasChanged(hash), false);
  edit(join(current, 'fee.js'));
  t.equal(await hasChanged(hash), true);
});

test('module hash: a module without a file is hashed by its name', async (t) => {
  const hash = await hashModule('data:text/javascript,1');
  t.not(hash.module, (await hashModule('data:text/javascript,2')).module);
  t.equal(await hasChanged(hash), false);
});
