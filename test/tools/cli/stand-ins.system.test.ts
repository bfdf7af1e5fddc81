import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { test } from 'tap';
import { until } from '../../until.js';
import { conclave } from './child.js';
import { runHere } from './in-process.js';
import { projectWith } from './user-project.js';

const HEAD = "import { createMachine } from 'xstate';";

test('charts: names the stand-ins, and blocks the network, writes and processes', async (t) => {
  const server = createServer((_, response) => response.end()).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const cwd = projectWith(t, {
    'lamp.ts': `import { Events } from '$app/events'; import './client'; ${HEAD}
      import { writeFileSync } from 'node:fs';
      writeFileSync('written', ''); window.open('/');
      const { process, fetch } = Function('return this')();
      const allowed = ['fs.write', 'child'].map((it) => process.permission.has(it));
      setTimeout(() => { throw new Error('in the background'); });
      await new Promise((end) => setTimeout(end));
      allowed.push('PATH' in process.env);
      const url = 'http://127.0.0.1:${(server.address() as AddressInfo).port}';
      const description = [...allowed, await fetch(url).catch((it) => it.cause.code)].join();
      const makeLamp = (api) => createMachine({ description, on: { [Events.FLIP]: {} } });`,
    'client.ts': "throw new Error('SHOP_URL is not set');",
  });
  const { stdout, stderr } = await conclave(['charts', 'lamp.ts', '--list'], { cwd });
  t.match(stdout, /^makeLamp +false,false,false,ERR_ACCESS_DENIED/);
  t.notOk(existsSync(join(cwd, 'written')));
  const lines = [
    'lamp.ts runs with stand-ins for:',
    '$app/events (not found)',
    './client (SHOP_URL is not set)',
    'node:fs (needs Node.js)',
    'open (global)',
    'api (argument)',
  ];
  t.match(stderr, lines.join('\n  '));
  t.match(stderr, "'makeLamp' is incomplete, because states or events come from ‹Events·FLIP›");
});

test('charts: with stand-ins, a mistake still has its line', async (t) => {
  const component = (line: string): string => `<b />\n<script>${HEAD}\n${line}\n</script>`;
  const cwd = projectWith(t, {
    'Target.vue': component("const make = () => createMachine({ on: { go: '.gone' } });"),
    'Syntax.vue': component('const = 1;'),
    'old/Lamp.vue': component('createMachine({});'),
    'old/package.json': '{ "dependencies": { "xstate": "^4.38.0" } }',
  });
  const messages = {
    'Target.vue': /'gone' does not exist.*Target\.vue:3: const make/s,
    'Syntax.vue': /Unexpected token.*Syntax\.vue:3: const = 1/s,
    'old/Lamp.vue': /uses XState 4/,
  };
  for (const [file, message] of Object.entries(messages)) {
    await t.rejects(runHere(['charts', join(cwd, file), '--list']), { code: 'INPUT', message });
  }
});

test('charts: reports the error that a stand-in hides, and its effect on the chart', async (t) => {
  const cwd = projectWith(t, {
    'lamp.mjs': `${HEAD} import fs from 'node:fs';
      export default createMachine({ on: fs.existSync('a') ? {} : { go: {} } });`,
  });
  const { stderr } = await conclave(['charts', 'lamp.mjs', '--list'], { cwd });
  t.match(stderr, /without stand-ins, .*existSync is not a function\n {2}at lamp\.mjs:2/);
  t.match(stderr, /'lamp' may differ from the real machine, .* in line 2\./);
});

test('viz FOLDER: runs only the chosen file, and says that it is still loading', async (t) => {
  const module = (id: string): string => `${HEAD} import fs from 'node:fs';
    fs.writeFileSync('${id}.ran', '');
    while (!fs.existsSync('go')) await new Promise((end) => setTimeout(end, 50));
    export default createMachine({ id: '${id}' });`;
  const cwd = projectWith(t, {
    'src/a&b.mjs': module('door'),
    'src/deep/lamp.mjs': module('lamp'),
    'src/node_modules/other/index.js': module('other'),
    'src/notes/comment.js': '// createMachine({})',
  });
  await t.rejects(runHere(['viz', join(cwd, 'src/notes')]), /no file in .* calls createMachine/);
  const address = await new Promise<string>((resolve) => {
    const ended = conclave(['viz', 'src', '--port', '0', '--no-open'], {
      cwd,
      onStdout: (text, kill) => {
        t.teardown(() => Promise.all([kill('SIGINT'), ended]));
        resolve(text.trim());
      },
    });
  });
  const get = async (path: string): Promise<string> => (await fetch(address + path)).text();
  const links = (await get('')).match(/(?<=<a href="\d\/">)[^<]*/g);
  t.same(links, ['src/a&amp;b.mjs', 'src/deep/lamp.mjs']);
  await get('1/');
  await until(async () => (await get('1/build-status')).includes('Still loading src/deep/lamp'));
  writeFileSync(join(cwd, 'go'), '');
  await until(async () => (await get('1/')).includes('"name":"lamp"'));
  t.notOk(existsSync(join(cwd, 'door.ran')));
});
