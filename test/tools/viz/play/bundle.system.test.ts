import { join } from 'node:path';
import { type Test, test } from 'tap';
import { bundleModule } from '../../../../src/tools/cli/player/bundle-module.js';
import { type Bundle, runBundle } from '../../../../src/tools/viz/play/bundle.js';
import { StandInHost } from '../../../../src/tools/viz/play/stand-in-host.js';
import { createActor } from '../../../../src/tools/viz/play/without-effects.js';
import { type Files, projectWith } from '../../cli/user-project.js';

const STARTS_ACTOR = `import { createActor, createMachine, fromPromise } from 'xstate';
  export const effects = [];
  const child = createMachine({ invoke: { src: fromPromise(async () => effects.push('actor')) } });
  export const actor = createActor(createMachine({
    entry: () => effects.push('action'), invoke: { src: child },
    initial: 'a', states: { a: { on: { go: 'b' } }, b: {} },
  })).start();
  actor.send({ type: 'go' });`;

function run(bundle: Bundle): Promise<unknown> {
  return runBundle(bundle, new StandInHost(bundle[0], { xstate: { createActor }, globals: {} }));
}

async function load(t: Test, files: Files): Promise<unknown> {
  return run(await bundleModule(join(projectWith(t, files), 'main.ts')));
}

test('an actor that the module starts changes state without side effects', async (t) => {
  const { effects, actor } = Object(await load(t, { 'main.ts': STARTS_ACTOR }));
  t.same(effects, []);
  t.equal(actor.getSnapshot().value, 'b');
});

test('an import that looks like a style sheet but resolves to code is bundled', async (t) => {
  const files = {
    'main.ts': "export { width } from './theme.css';",
    'theme.css.ts': 'export const width = 7;',
  };
  t.equal(Object(await load(t, files)).width, 7);
});

test('a bundle has the license of each imported package, as a comment', async (t) => {
  const project = projectWith(t, {
    'main.ts': "import 'bare'; export { width } from 'theme';",
    'node_modules/theme/package.json': '{"name":"theme","version":"1.0.0","main":"lib/index.js"}',
    'node_modules/theme/LICENSE.md': '/* Copyright Ann */\r\nAll rights reserved.',
    'node_modules/theme/license.js': 'unused();',
    'node_modules/theme/lib/package.json': '{"type":"commonjs"}',
    'node_modules/theme/lib/index.js': 'exports.width = 7;',
    'node_modules/bare/package.json': '{"name":"bare","version":"2.0.0"}',
    'node_modules/bare/index.js': '',
  });
  const bundle = await bundleModule(join(project, 'main.ts'));
  t.match(bundle[0]?.code, '/*! theme 1.0.0\n\n/* Copyright Ann * /\nAll rights reserved.\n*/');
  t.match(bundle[0]?.code, '/*! bare 2.0.0\n\nThe package has no license file.');
  t.equal(Object(await run(bundle)).width, 7);
});

test('imports resolve as in a bundler for browsers', async (t) => {
  const files = {
    'main.ts': `import { a } from '@/a.js'; import b from 'logger'; import { c } from 'modern';
      import { Stats } from 'node:fs';
      export const text: string | Stats = "require('node:os')";
      export const all = [a, b, c, (await import('./src/d')).d];`,
    'tsconfig.json': '{ "files": [], "references": [{ "path": "./tsconfig.app.json" }] }',
    'tsconfig.app.json':
      '{ "extends": "not-installed", "compilerOptions": { "paths": { "@/*": ["./src/*"] } } }',
    'src/a.ts': 'export const a = 1;',
    'src/d/index.ts': "export * from './value';",
    'src/d/value.ts': 'export const d = 4;',
    'src/d/tsconfig.json': '{ invalid',
    'node_modules/logger/package.json': '{"browser":{"./index.js":"./web.js","os":false}}',
    'node_modules/logger/index.js': "require('tty');",
    'node_modules/logger/web.js': "with (require('os')) module.exports = 2;",
    'node_modules/modern/package.json': '{"exports":{"node":"./node.js","import":"./web.js"}}',
    'node_modules/modern/web.js': 'export const c = 3;',
  };
  t.same(Object(await load(t, files)).all, [1, 2, 3, 4]);
});

test("a project's own files resolve as in Node.js", async (t) => {
  const files = {
    'main.ts': "import a from '#steps'; import b from './a.js'; export const all = [a, b];",
    'package.json': JSON.stringify({
      imports: { '#steps': { node: './a.js', default: './b.js' } },
      browser: { './a.js': './b.js' },
    }),
    'a.js': "export default 'node';",
    'b.js': "export default 'browser';",
  };
  t.same(Object(await load(t, files)).all, ['node', 'node']);
});

test('a file can import a package that has the name of the file', async (t) => {
  const files = {
    'main.ts': "export { width } from 'main';",
    'tsconfig.json': '{ "compilerOptions": { "baseUrl": "." } }',
    'node_modules/main/index.js': 'exports.width = 7;',
  };
  t.equal(Object(await load(t, files)).width, 7);
});
