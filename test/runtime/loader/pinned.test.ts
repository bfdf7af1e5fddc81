import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Worker } from 'node:worker_threads';
import { test } from 'tap';
import { hashModule } from '../../../src/runtime/loader/module-hash.js';
import { newPinnedCode } from '../../../src/runtime/loader/pinned.js';
import { projectWith } from '../../tools/cli/user-project.js';

const THREAD = `const { parentPort, workerData: { loader, url, code } } = require('worker_threads');
  import(loader)
    .then(({ loadPinned }) => loadPinned(url, code))
    .then((module) => parentPort.postMessage((all = module.named('all')).name));
  let all;
  parentPort.once('message', async () => parentPort.postMessage(await all()));`;

const FILES = {
  'main.ts': `import { a } from './a'; import b from './b.cjs'; import c from './c.json';
    import d from './d.json' with { type: 'json' }; import { e } from 'common'; import f from 'modern';
    export const all = async () => [a, b, c, d, e, f, (await import('./later.ts')).g];`,
  'a.ts': 'enum N { One = 1 } export const a = N.One;',
  'b.cjs': "module.exports = require('./c.json');",
  'c.json': '1',
  'd.json': '1',
  'later.ts': 'export const g: number = 1;',
  'node_modules/common/index.js': "exports.e = require('./inner');",
  'node_modules/common/inner.js': 'module.exports = 1;',
  'node_modules/modern/package.json': '{ "type": "module", "exports": "./index.js" }',
  'node_modules/modern/index.js': 'export default 1;',
};

test('each thread runs the pinned code after its files are edited or deleted', async (t) => {
  const folder = projectWith(t, FILES);
  const url = pathToFileURL(join(folder, 'main.ts')).href;
  const code = newPinnedCode((await hashModule(url)).files.map(([path]) => path));
  const loader = import.meta.resolve('../../../src/runtime/loader/pinned.js');
  const load = async () => {
    const thread = new Worker(THREAD, { eval: true, workerData: { loader, url, code } });
    await once(thread, 'message');
    return async () => {
      thread.postMessage('import the rest');
      return (await once(thread, 'message'))[0];
    };
  };
  const ones = Array(7).fill(1);
  const first = await Promise.all([load(), load()]);
  for (const [name, text] of Object.entries(FILES)) {
    writeFileSync(join(folder, name), text.replace('1', '2'));
  }
  for (const valuesOf of [...first, await load()]) t.same(await valuesOf(), ones, 'edited');
  for (const name of Object.keys(FILES)) if (name !== 'later.ts') rmSync(join(folder, name));
  t.same(await (await load())(), ones, 'deleted');
});
