import { join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { transformSync } from 'esbuild';
import { type Test, test } from 'tap';
import typescript from 'typescript';
import { moduleUrl, UserModule } from '../../../src/runtime/support/user-module.js';
import { loadApp } from '../../../src/services/mapreduce/app-loader.js';
import { loadService } from '../../../src/services/raft/service.js';
import { loadStateMachine } from '../../../src/services/replicated/load-machine.js';

const { ModuleKind, ScriptTarget } = typescript;
const tsc = (source: string, target = ScriptTarget.ES2022): string => {
  const compilerOptions = { module: ModuleKind.CommonJS, target };
  return typescript.transpileModule(source, { compilerOptions }).outputText;
};
const esbuild = (source: string): string => transformSync(source, { format: 'cjs' }).code;

/** One thing with a field and methods, as people and their compilers write it. */
function forms(field: string, value: string, methods: readonly string[]): Record<string, string> {
  const object = `{ ${field}: ${value}, ${methods.join(', ')} }`;
  const type = `class Own { ${field} = ${value}; ${methods.join(' ')} }`;
  return {
    'object.mjs': `export default ${object};`,
    'class.mjs': `export default ${type}`,
    'factory.mjs': `export default () => (${object});`,
    'object.cjs': `module.exports = ${object};`,
    'class.cjs': `module.exports = ${type};`,
    'names.cjs': `const it = ${object}; module.exports = it; exports.map = it.map;`,
    'tsc-object.cjs': tsc(`export default ${object};`),
    'tsc-class.cjs': tsc(`export default ${type}`),
    'tsc-es5.cjs': tsc(`export default ${type}`, ScriptTarget.ES5),
    'esbuild-object.cjs': esbuild(`export default ${object};`),
    'esbuild-class.cjs': esbuild(`export default ${type}`),
    'again.mjs': `import it from './tsc-class.cjs'; export default it;`,
    'again.cjs': `exports.__esModule = true; exports.default = require('./esbuild-class.cjs');`,
  };
}

function written(t: Test, sources: Record<string, string>): readonly [string, string][] {
  const directory = t.testdir(sources);
  return Object.keys(sources).map((name) => [name, pathToFileURL(join(directory, name)).href]);
}

test('modules: an app is found in any export form, and its methods keep their `this`', async (t) => {
  const map = 'map(file, text, emit) { for (const it of text.split(this.between)) emit(it, 1); }';
  const reduce = 'reduce(key, values) { return values.join(this.between); }';
  for (const [name, url] of written(t, forms('between', "'-'", [map, reduce]))) {
    const app = await loadApp({ type: 'module', url }, {});
    const keys: unknown[] = [];
    const place = { offset: 0, line: 1, count() {} };
    await app.map?.('file', 'a-b', (key) => keys.push(key), place);
    t.same(keys, ['a', 'b'], name);
    t.equal(await app.reduce?.('a', ['1', '2'], place), '1-2', name);
  }
});

test('modules: a state machine is found in any export form', async (t) => {
  const methods = [
    'apply(by) { return (this.total += by); }',
    'snapshot() { return this.total; }',
    'restore(total) { this.total = total; }',
  ];
  for (const [name, url] of written(t, forms('total', '5', methods))) {
    const machine = (await loadStateMachine(url))();
    t.equal(machine.apply(3, { index: 1, timeMicros: 0 }), 8, name);
    t.equal(machine.snapshot(), 8, name);
  }
  const named =
    'let n = 1; export const apply = (by) => (n += by), snapshot = () => n, restore = () => {};';
  const [[, url] = ['', '']] = written(t, { 'named.mjs': named });
  t.equal((await loadStateMachine(url))().apply(1, { index: 1, timeMicros: 0 }), 2);
});

test("modules: a node's service is found by name, or as the whole module", async (t) => {
  const own = forms('applied', '0', ['apply(index) { this.applied = index; }', 'restore() {}']);
  const service = 'export const service = ({ name }) => ({ name, apply() {}, restore() {} });';
  const named = {
    'named.mjs': service,
    'named-tsc.cjs': tsc(service),
    'in-default.mjs': `${service} export default { service };`,
    'class-named.mjs':
      'export class service { constructor({ name }) { this.name = name; } apply() {} }',
  };
  const context = { name: 'n1', incarnation: 1, input: 0, snapshot: () => true, onStop: () => {} };
  for (const [name, module] of written(t, own)) {
    const made = (await loadService({ module, exportName: 'service', input: 0 }))(context);
    made.apply(7, 1, null);
    t.match(made, { applied: 7 }, name);
  }
  for (const [name, module] of written(t, named)) {
    const create = await loadService({ module, exportName: 'service', input: 0 });
    t.match(create(context), { name: 'n1' }, name);
  }
});

test('modules: paths resolve from the current folder, and URLs and packages are unchanged', (t) => {
  const directory = t.testdir({ 'a b%.mjs': '', 'x.cjs': '' });
  const [odd, plain] = ['a b%.mjs', 'x.cjs'].map((name) => join(directory, name)) as [
    string,
    string,
  ];
  const url = pathToFileURL(odd);
  const here = relative(process.cwd(), plain);
  t.equal(moduleUrl(url), url.href);
  t.equal(moduleUrl(odd), url.href);
  t.equal(moduleUrl(url.pathname), url.href, 'with the escapes of a URL');
  t.equal(moduleUrl(`./${here}`), pathToFileURL(plain).href);
  t.equal(moduleUrl(here), pathToFileURL(plain).href);
  t.equal(moduleUrl(`${plain}?again`), `${pathToFileURL(plain).href}?again`);
  for (const it of ['decimal.js', 'conclave/actors', 'node:fs', 'data:text/javascript,1']) {
    t.equal(moduleUrl(it), it);
  }
  t.end();
});

test('modules: a module that Node.js cannot load gets advice', async (t) => {
  const directory = t.testdir({ 'none.cjs': 'throw new Error("its own")' });
  const at = (name: string): string => pathToFileURL(join(directory, name)).href;
  await t.rejects(UserModule.load(at('gone.js')), {
    message: /there is no file .*gone\.js; .*URL/,
  });
  await t.rejects(UserModule.load(at('none.cjs')), { message: 'its own' });
});
