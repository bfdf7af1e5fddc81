import { join } from 'node:path';
import { type Test, test } from 'tap';
import { chartModel } from '../../../../src/runtime/chart-model/extract.js';
import { bundleModule } from '../../../../src/tools/cli/player/bundle-module.js';
import { MachineWatch, type WatchResult } from '../../../../src/tools/viz/play/machine-watch.js';
import { type Files, projectWith } from '../../cli/user-project.js';

const HEAD = "import { createActor, createMachine, setup } from 'xstate';";
const STATES = "states: { dark: { on: { flip: 'lit' } }, lit: {} }";
const lampIn = (initial: string): string => `createMachine({ initial: ${initial}, ${STATES} })`;
const LAMP = lampIn("'lit'");
const LIT = "export const lit = 'lit';";
const importing = (id: string): string => `import { lit } from '${id}'; ${lampIn('lit')}`;

/** The first file is the entry. A script gets the imports from XState. */
async function watch(t: Test, given: string | Files): Promise<WatchResult> {
  const files: Record<string, Files[string]> =
    typeof given === 'string' ? { 'main.tsx': given } : { ...given };
  const [entry = ''] = Object.keys(files);
  if (/[jt]sx?$/.test(entry)) files[entry] = HEAD + files[entry];
  const path = join(projectWith(t, files), entry);
  return await MachineWatch.run(await bundleModule(path, { hasStandIns: true }));
}

const FILES_WITH_LAMP: Readonly<Record<string, string | Files>> = {
  'a private constant': `const lamp = ${LAMP}; export const use = () => createActor(lamp);`,
  'a renamed import': `import { createMachine as make } from 'xstate';
    make({ initial: 'lit', ${STATES} })`,
  'a factory': `export const make = (api) => setup({ actors: api.actors }).extend({}).${LAMP}`,
  'a curried factory': `export default function (a) { return ({ b }) => ${LAMP} }`,
  'an asynchronous factory': `async function make(api) {
    await api.connect(); await new Promise((end) => setTimeout(() => end(), 1)); return ${LAMP} }`,
  'a factory with defaults': `function make({ a = 'l' }, given, c = 't') {
    return ${lampIn("a + (given.b ?? 'i') + c")} }`,
  'a factory that checks its arguments': `function make(url, cache) {
    if (typeof url !== 'string') throw new Error('no'); const { host } = new URL(url)
    if (cache.has(host)) { return cache.get(host) }
    if (!cache.current) cache.current = ${LAMP} }`,
  'a case of a switch': `function make(kind) { switch (kind) { case 'lamp': return ${LAMP} } }`,
  'a lazy reference': `function use() { const ref = useRef()
    ref.current ??= ${LAMP} }`,
  'a factory with a cache': `const make = (kind) => cache.get(kind) ?? (kind === 1 && ${LAMP})`,
  'a script that awaits its actor': `import { toPromise } from 'xstate'; const lamp = ${LAMP};
    const { total } = await toPromise(createActor(lamp).start());`,
  'a file that checks its environment': `const { HOST } = process.env;
    if (!HOST) throw new Error('no'); const url = new URL(HOST); ${LAMP}`,
  'an imported factory': {
    'main.ts': "import { make } from './make'; const lamp = make('lit');",
    'make.ts': `${HEAD} createMachine({}); export const make = (it) => ${lampIn('it')}`,
  },
  'a hook in a component': `import React from 'react';
    export const Lamp = React.memo(() => {
      const [on] = React.useState(); React.useMemo(() => ${LAMP}); return <b>{on}</b> })`,
  'a field of a decorated class': `import { Base, Inject } from 'framework';
    @Inject() class Lamp extends Base { @Inject() start = 'lit'
      machine = ${lampIn('this.start')}
      constructor(@Inject() private api: Api) { super(); } }`,
  'a private method': `class Lamp { #at = 'lit'; #make(a) { return ${lampIn('this.#at')} } }`,
  'a class whose constructor throws': `class Lamp { constructor() { throw new Error('no') }
    get machine() { this.api.log(); return ${LAMP} } }`,
  'a method of an object': `defineComponent({ setup(props) { useMachine(${LAMP}) } })`,
  'a Vue component': {
    'Lamp.vue': `\ufeff<template><b v-if="a < b" /></template>\r\n<!-- <script>(</script> -->
      <script setup lang="ts" generic="T extends Set<string>">\r\n${HEAD}
      const { a } = defineProps<{ a: T }>(); ${LAMP}\r\n</script><style>b {}</style>`,
  },
  'a Svelte component': { 'Lamp.svelte': `<script>${HEAD} $: a = $state(1); ${LAMP}</script>` },
  'a file that uses a browser': `window.open('/').focus(); new BroadcastChannel(__NAME__); ${LAMP}`,
  'a file that loops over a stand-in': `while (queue.next()) {} ${LAMP}`,
  'a file that needs its environment': `const url = new URL(import.meta.env.URL); ${LAMP}`,
  'a file whose import throws after its constants': {
    'main.ts': `import { client } from './client'; client.post(); ${importing('./client')}`,
    'client.ts': `${LIT} if (!process.env.URL) throw new Error('no'); export const client = {};`,
  },
  'a file whose import exports all of a missing package': {
    'main.ts': `import { other } from './all'; other(); ${importing('./all')}`,
    'all.ts': `export * from 'missing'; ${LIT}`,
  },
  'a SvelteKit project that is not built': {
    'src/main.ts': `import { goto } from '$app/navigation'; goto('/'); ${importing('$lib/names')}`,
    'src/lib/names.ts': LIT,
    'package.json': '{}',
  },
  'a workspace that is not installed': {
    'app/main.ts': importing('@shop/names'),
    'package.json': '{ "workspaces": ["*"] }',
    'names/package.json': '{ "name": "@shop/names", "main": "dist/index.js" }',
    'names/src/index.ts': LIT,
  },
};

for (const [place, files] of Object.entries(FILES_WITH_LAMP)) {
  test(`the whole machine is found in ${place}`, async (t) => {
    const found = (await watch(t, files)).machines.map(({ machine, unknown }) => {
      return [Object.keys(machine.states), machine.config.initial, unknown];
    });
    t.same(found, [[['dark', 'lit'], 'lit', []]]);
  });
}

test('only the functions that create a machine are called', async (t) => {
  const source = `const calls = [];
    export function main() { calls.push('main'); make(); }
    onMounted(() => calls.push('callback')).then(() => calls.push('then'));
    const make = () => { calls.push('make'); return createMachine({ context: { calls } }); };
    class Door { open() { calls.push('open'); this.createMachine(1); } createMachine() {} }`;
  const { machines } = await watch(t, source);
  t.same(machines[0]?.machine.config.context, { calls: ['make'] });
});

test('a state or an event from a stand-in makes the chart incomplete', async (t) => {
  const configs = {
    '{ initial: x.A, states: { [x.A]: { on: { go: x.B } }, [x.B]: {} } }': ['‹x·A›', '‹x·B›'],
    '{ on: { [x.GO]: {} } }': ['‹x·GO›'],
    "{ initial: 'a', states: { a: { on: { go: 'b.c', stop: '#end' } }, ...x } }": ['‹x›'],
    "{ initial: 'a', states: { a: x.step('a') } }": ['‹x·step(a)›'],
    '{ on: { ...x.on } }': ['‹x·on›'],
    '{ on: Object.freeze(x) }': ['‹x›'],
    '{ on: JSON.parse(x.read(process.env.PATH)) }': ['‹x·read()›'],
    '{ initial: { target: x.A }, states: { a: {} } }': ['‹x·A›'],
    "{ initial: 'a', states: { a: {}, last: { type: 'history', target: x.A } } }": ['‹x·A›'],
    'x.config': ['‹x·config›'],
    '{ id: x.id, entry: x.log, invoke: { src: x.job }, after: { [2 * x.ms]: { guard: x } } }': [],
  };
  for (const [config, unknown] of Object.entries(configs)) {
    const [found] = (await watch(t, `import { x } from 'x'; createMachine(${config})`)).machines;
    t.same(found?.unknown, unknown, config);
    t.doesNotThrow(() => structuredClone(found && chartModel(found.machine)));
  }
});

test('a stand-in that decides the states or transitions is reported with its line', async (t) => {
  const linesOf = async (code: string): Promise<unknown> => {
    const source = `import { x } from 'x'; function make({ kind }) { let on = {};
      ${code}
      return createMachine({ on }) }`;
    return (await watch(t, source)).machines[0]?.uncertainLines;
  };
  const deciding = [
    "on = kind === 'a' ? { go: {} } : {};",
    'on = { ...(process.env.BETA && { go: {} }) };',
    'on = { [import.meta.env.EVENT]: {} };',
    'const isOld = x?.a.b < 2; if (isOld) on.go = {};',
    "switch (kind as string) { case 'a': Object.assign(on, { go: {} }) }",
    'for (let at = 0; at < x.count; at++) on[at] = {};',
    'x.events.map((name) => (on[name] = {}));',
    'const { a: renamed, b: [first = 1], ...rest } = x; if (renamed) on.go = {};',
    'x.merge(on, { go: {} });',
    'const events = (has) => (has ? { input: {} } : {}); on = events(!kind);',
    'on[new URL(kind).host] = {};',
  ];
  for (const code of deciding) t.same(await linesOf(code), [2], code);
  const others = [
    'if (kind) x.log(); on.go = { guard: () => x.a > 1, actions: kind ? x.a : [] };',
    "['go'].forEach((name) => { on[name] = { actions: x.log } });",
    "const a = {}; if (!a.b?.c.d() && new Intl.Locale('en').toString()) on.go = {};",
  ];
  for (const code of others) t.same(await linesOf(code), [], code);
});

test('a guard keeps its code or the name of its stand-in as its label', async (t) => {
  const source = `import { x } from 'x'; import { and, not, stateIn } from 'xstate';
    const when = (guard) => ({ guard });
    const b = when(and([x.a, not(x.b), stateIn(x.C)]));
    createMachine({ on: { a: when((it) => it.context.size > 1), b } })`;
  const [found] = (await watch(t, source)).machines;
  const [a] = found?.machine.root.transitions.values() ?? [];
  t.match(String(a?.[0]?.guard), /=> it\.context\.size > 1$/);
  const label = found && chartModel(found.machine).root.transitions[1]?.guard;
  t.equal(label, '‹x·a› and not ‹x·b› and in ‹x·C›');
});

test("a guard's label has the user's names for imports", async (t) => {
  const texts = [
    'it.tier === Tier.Gold',
    'it.a > rules.MAX + LIMIT',
    'isOk(it) && check(it)',
    'it.a instanceof Rule || new Rule().ok',
    '_own.a > import.meta.env.MIN',
    'rules.isOk(rules.MAX)',
    'within({ LIMIT })',
  ];
  const { machines } = await watch(t, {
    'main.ts': `import check, { Tier, MAX as LIMIT, isOk, Rule } from './rules';
      import * as rules from './rules'; const _own = {};
      createMachine({ on: { go: [${texts.map((it) => `{ guard: (it) => ${it} }`)}] } })`,
    'rules.ts': `export enum Tier { Gold } export const MAX = 1, isOk = () => true;
      export class Rule {} export default isOk;`,
  });
  const { transitions = [] } = machines[0] ? chartModel(machines[0].machine).root : {};
  t.same(
    transitions.map((it) => it.guard),
    [...texts.slice(0, -1), 'within({ LIMIT: LIMIT })'],
  );
});

const PACKAGE = {
  'node_modules/flags/index.js': `try { require('fs') } catch {} process.env.DEBUG; process.cwd().x;
    exports.isProduction = () => process.env.NODE_ENV === 'production';
    exports.isOn = (name) => Boolean(process.env[name]);`,
};

test('a use of a stand-in or a variable while the project loads is recorded', async (t) => {
  const uses = {
    "import fs, { a } from 'node:fs'; import * as os from 'node:os'; import 'gone';": undefined,
    "import fs from 'node:fs'; const f = () => [fs.a, fetch(process.env.A)]; await 0;": undefined,
    "import { isProduction } from 'flags'; isProduction();": undefined,
    'export const make = (api) => createMachine({ context: api.load(process.env.A) });': undefined,
    "import fs from 'node:fs'; fs.readFileSync('a');": 'node:fs',
    "export { machine } from 'gone';": 'gone',
    "import { isOn } from 'flags'; isOn('BETA');": 'process.env.BETA',
    "import './settings';": 'process.env.NODE_ENV',
    'const all = { ...process.env };': 'process.env',
    "const has = 'A' in import.meta.env;": 'process.env',
    "const isServer = typeof document === 'undefined';": 'document',
    "const isBrowser = typeof window === 'object';": 'window',
    "const isBrowser = typeof globalThis.window === 'object';": 'window',
    "const isBrowser = 'document' in globalThis;": 'document',
    "const hasMaps = 'Map' in globalThis;": undefined,
    'const isNode = Boolean(process.versions.node);': 'process.versions',
    "process.argv.includes('--beta');": 'process.argv',
    "for (const it of ['a']) await import(`./${it}.js`);": './a.js',
    "const id = './a.js'; require(id);": './a.js',
    "await (() => import('./settings'))();": './settings',
    "import './large';": './large',
    'process.cwd();': 'process.cwd',
    "import './throws';": './throws',
  };
  const others = {
    'settings.ts': 'export const mode = process.env.NODE_ENV;',
    'throws.ts': 'null.a;',
    'large.ts': ' '.repeat(5_000_001),
  };
  for (const [code, use] of Object.entries(uses)) {
    const files = { 'main.ts': `${code} ${LAMP}`, ...others, ...PACKAGE };
    t.equal((await watch(t, files)).firstUse, use, code);
  }
});

test('a loop over a stand-in in any file is recorded', async (t) => {
  const loops = {
    'for (const it of x) {}': true,
    'for (const it in x) {}': true,
    'for (let at = 0; at < x.length; at++) {}': true,
    'for (let at = 0; at < x; at++) {}': true,
    'x.forEach(() => {})': true,
    'x.filter(Boolean)': true,
    'Object.entries(x)': true,
    'Array.from(x)': true,
    'const [state, send] = x()': false,
    'x.connect().log(`${x.name}`)': false,
  };
  for (const [code, isLoop] of Object.entries(loops)) {
    const { machines } = await watch(t, {
      'main.ts': `import { x } from 'x'; import { help } from './help'; help(x); ${LAMP}`,
      'help.ts': `export function help(x) { ${code} }`,
    });
    t.equal(machines[0]?.iterated?.includes('‹x›'), isLoop, code);
  }
});

test('a missing export is reported only if the machine uses it', async (t) => {
  const missingIn = async (code: string): Promise<unknown> => {
    const { machines } = await watch(t, {
      'main.ts': `import other, { gone, type Shape, Size } from './names'; export { Size };
        import * as all from './names'; import { stale } from './index'; import { x } from 'x';
        import { assign } from 'xstate'; import View from './View.vue'; ${code}`,
      'names.ts': 'export const here = 1; export type Size = 1; export interface Shape {}',
      'index.ts': "export { stale, Size } from './names';",
      'View.vue': '<script setup>import "x";</script>',
    });
    return /uses '(\w+)', which '.\/names'/.exec(machines[0]?.missingExport ?? '')?.[1];
  };
  const uses = {
    'createMachine({ on: { go: { guard: gone } } })': 'gone',
    'createMachine({ on: { go: { guard: () => gone() } } })': 'gone',
    'createMachine({ on: { [gone.GO]: {} }, entry: x })': 'gone',
    'createMachine({ entry: assign({ a: () => gone }) })': 'gone',
    'setup({ guards: { gone } }).createMachine({})': 'gone',
    'const on = gone ? {} : { go: {} }; createMachine({ on })': 'gone',
    'createMachine({ after: { [2 * gone]: {} } })': 'gone',
    'createMachine({ context: { other } })': 'default',
    'createMachine({ entry: stale })': 'stale',
    'createMachine({ on: { go: { guard: all.isRedy } } })': 'isRedy',
    'createMachine({ on: { go: { guard: (it) => all.isRedy(it) } } })': 'isRedy',
    'createMachine({ entry: all.extra ? [all.extra] : (all) => all.count })': undefined,
    'const unrelated = [gone, () => gone()]; createMachine({})': undefined,
    'createMachine({ context: { a: all.extra ?? 1, View, x } as Shape | Size })': undefined,
  };
  for (const [code, name] of Object.entries(uses)) t.equal(await missingIn(code), name, code);
});

test('a circular import through a barrel file has no missing exports', async (t) => {
  for (const id of ['./index', './inner', './guards']) {
    const { machines } = await watch(t, {
      'main.ts': `import { isFull } from '${id}'; createMachine({ on: { go: { guard: isFull } } })`,
      'index.ts': "export * from './inner';",
      'inner.ts': "export * from './guards'; export * from './limits';",
      'guards.ts': "import { LIMIT } from './index'; export const isFull = (it) => it.n > LIMIT;",
      'limits.ts': 'export const LIMIT = 3;',
    });
    t.same(
      machines.map((it) => it.missingExport),
      [undefined],
      id,
    );
  }
});

test('the globals of CommonJS are not reported as undeclared', async (t) => {
  const source = "require('xstate').createMachine({ entry: () => [__dirname, __filename] });";
  const path = join(projectWith(t, { 'main.cjs': source }), 'main.cjs');
  const { replaced } = await MachineWatch.run(await bundleModule(path, { hasStandIns: true }));
  t.same(
    replaced.map((it) => it.reason),
    ['global', 'global'],
  );
});

test('two delays from stand-ins stay two transitions', async (t) => {
  const { machines } = await watch(t, 'createMachine({ after: { [2 * MS]: {}, [3 * MS]: {} } })');
  t.same(Object.keys(machines[0]?.machine.config.after ?? {}), ['‹2 * MS›', '‹3 * MS›']);
});

test('undeclared names, environment variables and missing machines are listed', async (t) => {
  const source = `enum Size { Big } type Read = (a: Other) => void; const url = process.env.SHOP;
    createMachine({ on: { go: { guard: () => (context as Counter).size === Size.Big } } });
    for (const name of []) createMachine({});`;
  const { replaced, warnings } = await watch(t, source);
  t.same(
    replaced.map((it) => it.name),
    ['context in line 2', 'SHOP'],
  );
  t.same(warnings, ['the machine in line 3 is not shown: its line has not run']);
});

test('an invalid machine is an error even if the file catches it', async (t) => {
  await t.rejects(watch(t, "try { createMachine({ on: { go: '.gone' } }) } catch {}"), /'gone'/);
});

test('a mistake in the file is not replaced', async (t) => {
  const mistakes = {
    'const a = null; const b = a.b;': /properties of null/,
    "throw new Error('no');": /^no$/,
    'function make() { const b = [][0].b; return createMachine({}) }': /properties of undefined/,
    'const = 1;': /main.tsx:1: Unexpected token/,
    'const save = assign(x);': /assign is not defined/,
    "const make = () => createMachine({ entry: x, on: { go: '.gone' } });": /'gone' does not/,
    "createMachine({ on: { go: { cond: 'isOld' } } });": /XState 4/,
  };
  for (const [mistake, message] of Object.entries(mistakes)) {
    await t.rejects(watch(t, `import { x } from 'x'; ${LAMP}; ${mistake}`), { message });
  }
});
