import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { conclave, type Ended } from './child.js';
import { moduleWith, projectWith, runAll, TYPESCRIPT } from './user-project.js';

/** Each fault is on line 3 of an imported file with the given extension. */
const FAULTS: readonly (readonly [code: string, extensions: string[], message: RegExp])[] = [
  ['const = 5;', ['ts', 'mjs', 'cjs'], /Unexpected token/],
  ["throw new Error('no database');", ['ts'], /failed to load: no database/],
  ["import './gone.js';", ['ts', 'mjs'], /Cannot find module .*gone\.js/],
  ['process.exit(0);', ['ts', 'mjs'], /called process\.exit\(0\)/],
  ['await new Promise(() => {});', ['ts'], /awaits a promise that never settles/],
  ['await new Promise(() => setInterval(() => {}, 1000));', ['mjs'], /within 3 s/],
  ['for (;;) {}', ['mjs'], /within 3 s/],
];

for (const [fault, extensions, message] of FAULTS) {
  for (const extension of extensions) {
    test(`modules: every command names the line of "${fault}" in .${extension}`, async (t) => {
      const files = {
        [extension === 'ts' ? 'app.ts' : 'app.mjs']: `import './part.${extension}';`,
        [`part.${extension}`]: `// A comment.\n\n${fault}\n`,
      };
      const cwd = projectWith(t, files);
      const env = { CONCLAVE_LOAD_SECONDS: message.source.includes('3 s') ? '3' : '100' };
      for (const { code, stdout } of await runAll(files, { cwd, env })) {
        const [first, ...positions] = JSON.parse(stdout).error.message.split('\n');
        t.equal(code, 1);
        t.match(first, message);
        t.same(positions, [`  at part.${extension}:3: ${fault}`]);
      }
      t.notOk(existsSync(join(cwd, 'charts')));
    });
  }
}

test('modules: only a drawing ignores the import of an image', async (t) => {
  const head = "import image from './a.svg?raw'; export const size = image.length;";
  const files = { 'app.ts': moduleWith(head), 'a.svg': '<svg/>' };
  const [charts, ...others] = await runAll(files, { cwd: projectWith(t, files) });
  t.equal(charts?.code, 0);
  for (const ended of others) t.match(ended, { code: 1, stdout: /failed to load/ });
});

test('modules: one signal stops a command whose module is in an endless loop', async (t) => {
  // The restricted load of `charts` replaces the global `process`.
  const files = { 'app.mjs': "console.log('pid', Function('return process.pid')()); for (;;) {}" };
  const ended = await runAll(files, {
    cwd: projectWith(t, files),
    env: { CONCLAVE_LOAD_SECONDS: '1000' },
    onStderr: (text, kill) => text.startsWith('pid') && kill('SIGINT'),
  });
  for (const { code, stderr } of ended) {
    t.equal(code, 130);
    t.throws(() => process.kill(Number(/pid (\d+)/.exec(stderr)?.[1]), 0), { code: 'ESRCH' });
  }
});

test('modules: filters and planned tasks use the same loader', async (t) => {
  const cwd = projectWith(t, { ...TYPESCRIPT, 'exits.mjs': 'process.exit(0);' });
  const run = (line: string): Promise<Ended> => {
    return conclave(['mapreduce', ...line.split(' ')], { cwd });
  };
  await run('app.ts in.txt --on elsewhere --reduces 1');
  for (const kind of ['map', 'reduce']) await run(`--task ${kind} --number 0`);
  t.equal(readFileSync(join(cwd, 'mr-out/mr-out-0'), 'utf8'), 'paid 1\n');
  const reduced = await conclave(['mapreduce', 'reduce', 'app.ts'], { cwd, stdin: 'a\t1\na\t1\n' });
  t.match(reduced.stdout, /^a\s2\n$/);
  t.match(await run('map exits.mjs'), { code: 1, stderr: /at exits\.mjs:1/ });
});

test('modules: process.exit(0) after loading fails the command', async (t) => {
  const cwd = projectWith(t, {
    'sim.mjs': moduleWith('export const invariant = () => process.exit(0);'),
    'app.mjs': 'export const map = () => {}, reduce = () => process.exit(0);',
  });
  for (const line of ['sim sim.mjs --seed 1', 'mapreduce reduce app.mjs']) {
    const ended = await conclave(line.split(' '), { cwd, stdin: 'a\t1\n' });
    t.match(ended, { code: 1, stderr: /called process\.exit\(0\)/ });
  }
});

test('modules: charts draws a default export and UTF-16 JSON, and keeps its input', async (t) => {
  const config = '{ "initial": "a", "states": { "a": {} } }';
  const cwd = projectWith(t, {
    'door.ts': `import { createMachine } from 'xstate'; export default createMachine(${config});`,
    'wide.json': Buffer.from(`\ufeff${config}`, 'utf16le'),
    'own.json': config,
  });
  await conclave(['charts', 'door.ts', 'wide.json'], { cwd });
  t.same(readdirSync(join(cwd, 'charts')), ['door.svg', 'wide.svg']);
  const ended = await conclave(['charts', 'own.json', '--format', 'json', '--out', '.'], { cwd });
  t.match(ended, { code: 2, stderr: /would overwrite the input/ });
  t.equal(readFileSync(join(cwd, 'own.json'), 'utf8'), config);
});

test('modules: only a drawing replaces a missing import', async (t) => {
  const files = { 'app.ts': moduleWith("import 'gone';") };
  const [charts, ...others] = await runAll(files, { cwd: projectWith(t, files) });
  t.match(charts, { code: 0, stderr: /^(Still loading.*\n)?$/ });
  for (const ended of others) t.match(ended, { code: 1, stdout: /Cannot find package 'gone'/ });
});

test('modules: an endless loop also times out with stand-ins', async (t) => {
  const cwd = projectWith(t, { 'Loop.vue': '<script>for (;;) {}</script>' });
  const ended = await conclave(['charts', 'Loop.vue'], {
    cwd,
    env: { CONCLAVE_LOAD_SECONDS: '1' },
  });
  t.match(ended, { code: 1, stderr: /did not finish loading within 1 s/ });
});

test("modules: the player's imports resolve without the resolver's binary", async (t) => {
  const cwd = projectWith(t, {
    'Lamp.vue': `<script>import { createMachine } from 'xstate'; import { id } from './names';
      import 'gone'; createMachine({ id })</script>`,
    'names.ts': "export const id = 'imported';",
  });
  const env = { NODE_OPTIONS: '--no-addons' };
  const ended = await conclave(['charts', 'Lamp.vue', '--list', '--verbose'], { cwd, env });
  t.match(ended, { code: 0, stdout: /^imported/, stderr: /gone \(not found\)/ });
});
