import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import type { Output } from '../../../src/tools/cli/output.js';
import { loadCharts } from '../../../src/tools/cli/player/load-charts.js';
import { firstOrRest, scaledTest, test } from '../../repeats.js';
import { conclaveHere } from './in-process.js';
import { type Files, projectWith } from './user-project.js';

const HEAD = "import { createActor, createMachine } from 'xstate';";
const REAL_LOAD = /runs the file for real, with your permissions, because (.*)/;

interface Drawn {
  readonly code: number | null;
  readonly stderr: string;
  /** The Mermaid text of each chart, by the name of its file. */
  readonly charts: Readonly<Record<string, string>>;
  /** True if the code has created the file `EFFECT`. */
  readonly hasEffect: boolean;
}

/** Draws the first `count` files of an installed project. Each gets the imports from XState. */
async function draw(t: Test, files: Readonly<Record<string, string>>, count = 1): Promise<Drawn> {
  const out = projectWith(t, {});
  const effect = join(out, 'effect');
  const operands = Object.keys(files).slice(0, count);
  const sources: Files = Object.fromEntries(
    Object.entries(files).map(([name, text]) => {
      const head = operands.includes(name) ? HEAD : '';
      return [name, head + text.replaceAll('EFFECT', JSON.stringify(effect))];
    }),
  );
  const cwd = projectWith(t, sources);
  const paths = operands.map((it) => join(cwd, it));
  const { code, stderr } = await conclaveHere([
    'charts',
    ...paths,
    '--format=mermaid',
    '--out',
    out,
  ]);
  const names = readdirSync(out).filter((it) => it.endsWith('.mmd'));
  const charts = names.map((it) => [it.slice(0, -4), readFileSync(join(out, it), 'utf8')]);
  return {
    code,
    stderr: stderr.replace(/^Still loading.*\n/m, ''),
    charts: Object.fromEntries(charts),
    hasEffect: existsSync(effect),
  };
}

test('charts: a file that only imports Node.js has no effects and no warnings', async (t) => {
  const drawn = await draw(t, {
    'job.mjs': `import { writeFileSync } from 'node:fs';
      export const job = createMachine({ entry: () => writeFileSync(EFFECT, '') });
      createActor(job).start();`,
  });
  t.match(drawn, { code: 0, stderr: /^$/, hasEffect: false });
});

test('charts: a script without exports never runs for real', async (t) => {
  const source = "import fs from 'node:fs'; fs.writeFileSync(EFFECT, ''); createMachine({});";
  t.match(await draw(t, { 'job.mjs': source }), { code: 0, stderr: /^$/, hasEffect: false });
});

test('charts: a file that uses a stand-in runs for real, with a warning', async (t) => {
  const { stderr, charts, hasEffect } = await draw(t, {
    'lamp.ts': `import fs from 'node:fs'; import { Tier as Level } from './tier';
      fs.writeFileSync(EFFECT, 'lit'); const initial = fs.readFileSync(EFFECT, 'utf8');
      const on = { go: { guard: (it) => it.tier === Level.Gold, target: initial } };
      export const lamp = createMachine({ initial, states: { [initial]: { on } } });
      const makeDoor = () => createMachine({ id: 'door', context: localStorage.getItem('a') });
      localStorage.clear();`,
    'tier.ts': 'export enum Tier { Gold }',
  });
  t.ok(hasEffect);
  t.equal(REAL_LOAD.exec(stderr)?.[1], 'it uses a stand-in for node:fs while it loads');
  t.notMatch(stderr, /incomplete|may differ/);
  t.same(Object.keys(charts), ['door', 'lamp']);
  t.match(charts['lamp'], 'lit_ --> lit_ : go [it.tier === Level.Gold]');
});

test('charts: NODE_ENV has its real value in the chart', async (t) => {
  const { stderr, charts } = await draw(t, {
    'lamp.mjs': `const mode = 'in_' + process.env.NODE_ENV;
      export default createMachine({ initial: mode, states: { [mode]: {} } });`,
  });
  t.match(stderr, REAL_LOAD);
  t.match(charts['lamp'], `in_${process.env['NODE_ENV']}`);
});

test('charts: a file that fails the restricted load runs for real, with a warning', async (t) => {
  const { stderr, charts } = await draw(t, {
    'lamp.mjs': "import hex from 'hex'; export default createMachine({ id: hex('a') });",
    'node_modules/hex/index.js': "module.exports = (it) => 'x' + Buffer.from(it).toString('hex');",
  });
  t.equal(REAL_LOAD.exec(stderr)?.[1], 'the restricted load failed');
  t.same(Object.keys(charts), ['x61']);
});

test('charts: a variable that a package reads has its real value in the chart', async (t) => {
  const { stderr, charts } = await draw(t, {
    'lamp.mjs': `import env from 'env'; const initial = env.hasPath ? 'real' : 'unset';
      export default createMachine({ initial, states: { [initial]: {} } });`,
    'node_modules/env/index.js': 'exports.hasPath = Boolean(process.env.PATH);',
  });
  t.match(REAL_LOAD.exec(stderr)?.[1], "a package's environment");
  t.match(charts['lamp'], 'real');
});

test('the player runs no code of a machine whose real events are different', async (t) => {
  const cwd = projectWith(t, {
    'lamp.mjs': `${HEAD} import fs from 'node:fs';
      const event = fs.readFileSync(new URL('in.txt', import.meta.url), 'utf8').trim();
      export const other = createMachine({ on: { [event]: {} } });
      export const same = createMachine({ on: { go: {} }, after: { [event.length]: {} } });`,
  });
  const output = { warn() {}, note() {}, detail() {} } as unknown as Output;
  const { signal } = new AbortController();
  const charts = await loadCharts(join(cwd, 'lamp.mjs'), { signal, output });
  t.same(
    charts.map((it) => it.key),
    [undefined, 'same 0'],
  );
});

test('charts: further machines take no names, and their errors are warnings', async (t) => {
  const files = {
    'shop.ts': `export const spinner = createMachine({}), slow = spinner.provide({});
      export const checkout = (api) => createMachine({ id: 'cart', on: { further: {} } });
      const broken = () => createMachine({ on: { go: '.gone' } });
      const states = Object.fromEntries(Array.from({ length: 501 }, (_, at) => ['s' + at, {}]));
      const huge = () => createMachine({ type: 'parallel', states });
      export default { till: createMachine({}) };`,
    'cart.ts': "export const cart = createMachine({ initial: 'own', states: { own: {} } });",
  };
  const { code, stderr, charts } = await draw(t, files, 2);
  t.equal(code, 0);
  t.same(Object.keys(charts), ['cart', 'cart_2', 'slow', 'spinner', 'till']);
  t.match(charts['cart'], 'own');
  t.match(stderr, /the machine in line 3 is not shown: .*'gone' does not exist/s);
  t.match(stderr, /the machine 'huge' is not shown: .*500/);
  t.notMatch(stderr, REAL_LOAD);
});

const HELPERS = {
  'for (let at = 0; at < x.length; at++) states[x[at]] = {};': /a loop, .* uses ‹x›/,
  'if (x.isBeta) states.beta = {};': /a stand-in or an environment variable decides/,
  'if (process.env.BETA) states.beta = {};': /a stand-in or an environment variable decides/,
  "if ('document' in globalThis) states.web = {};": /a stand-in or an environment variable decides/,
  "require('./' + 'steps').add(states);": /import uses ‹.\/steps›/,
  'if (x.isBeta || process.env.BETA) x.log();': /^[^\n]*for real[^\n]*\n$/,
};

for (const [helper, warning] of firstOrRest(Object.entries(HELPERS))) {
  scaledTest(`charts: after a failed real load, reports the effect of "${helper}"`, async (t) => {
    const { code, stderr } = await draw(t, {
      'wizard.ts': `import { x } from 'gone'; import { pagesOf } from './pages'; x.start();
        export default createMachine({ initial: 'intro', states: { intro: {}, ...pagesOf(x) } });`,
      'pages.ts': `export function pagesOf(x) { const states = {}; ${helper} return states; }`,
    });
    t.equal(code, 0);
    t.match(stderr, warning);
  });
}

test('charts: a machine that uses a missing export is an error', async (t) => {
  const { code, stderr } = await draw(t, {
    'lamp.ts': `import { isRedy } from './guards';
      export default createMachine({ on: { go: { guard: isRedy } } });`,
    'guards.ts': 'export const isReady = () => true;',
  });
  t.equal(code, 1);
  t.match(stderr, /^error: .* uses 'isRedy', which '.\/guards' does not export; fix the import\n$/);
});

test('charts: a missing export that decides a condition in a helper is an error', async (t) => {
  const { code, stderr } = await draw(t, {
    'lamp.ts': "import { states } from './states'; createMachine({ initial: 'a', states });",
    'states.ts': `import { BETA } from './flags';
      export const states = { a: {} }; if (BETA) states.beta = {};`,
    'flags.ts': 'export const ALPHA = true;',
  });
  t.equal(code, 1);
  t.match(stderr, /^error: .* uses 'BETA', which '.\/flags' does not export; fix the import\n$/);
});

test('charts: a misspelled name in a guard is a warning', async (t) => {
  const source = 'export default createMachine({ on: { go: { guard: () => contxt.isReady } } });';
  const { stderr } = await draw(t, { 'lamp.ts': source });
  t.match(stderr, /^warning: .*contxt in line 1 is not declared; check its spelling\n$/);
});

test('charts: an installed XState 4 is refused, whatever package.json says', async (t) => {
  const { code, stderr } = await draw(t, {
    'old/lamp.vue': "<script>import { createMachine } from 'xstate'; createMachine({})</script>",
    'old/package.json': '{ "dependencies": { "xstate": "catalog:" } }',
    'old/node_modules/xstate/package.json': '{ "version": "4.38.3" }',
    'old/node_modules/xstate/index.js': '',
  });
  t.equal(code, 1);
  t.match(stderr, 'its project uses XState 4');
});
