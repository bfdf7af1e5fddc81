import { once } from 'node:events';
import { renameSync, rmSync, watch, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { inChromium, openBrowser } from '../viz/chromium.js';
import { press } from '../viz/play/controls.js';
import { conclave, type Ended } from './child.js';
import { runHere } from './in-process.js';
import { moduleWith, projectWith } from './user-project.js';

const wordIs = (word: string): string => `export const word: string = '${word.padEnd(70, '_')}';`;

test('viz FILE: replays the run after each save, and shows errors', inChromium, async (t) => {
  const cwd = projectWith(t, {
    'order.ts': moduleWith("import { word } from './lib/word.js';", 'word'),
    'lib/word.ts': 'export const = 1;',
  });
  const save = (text: string, name = 'lib/word.ts'): void => {
    writeFileSync(join(cwd, 'saved.tmp'), text);
    renameSync(join(cwd, 'saved.tmp'), join(cwd, name));
  };
  let stop = (): void => {};
  let ended: Promise<Ended> | undefined;
  const address = await new Promise<string>((resolve) => {
    ended = conclave(['viz', 'order.ts', '--port', '0', '--no-open'], {
      cwd,
      env: { CONCLAVE_LOAD_SECONDS: '1000' },
      onStdout: (text, kill) => {
        stop = () => kill('SIGINT');
        resolve(text.trim());
      },
    });
  });
  t.teardown(stop);
  t.match(address, /^http:\/\/127\.0\.0\.1:\d+\/\w{32}\/$/);
  t.equal((await fetch(new URL('/', address))).status, 404);
  const page = await (await openBrowser(t)).newPage();
  page.on('pageerror', (error) => t.fail(error.message));
  const shows = (selector: string, hasText: string): Promise<void> => {
    return page.locator(selector, { hasText }).waitFor();
  };
  await page.goto(address);
  await shows('.build-error', 'at lib/word.ts:1');
  save(wordIs('paid'));
  await press(page, 'after 100ms');
  await page.getByRole('button', { name: 'full view' }).click();

  save("const = '<b>markup</b>';");
  await shows('.build-error', '<b>markup</b>');
  await shows('main', 'paid');
  const looping = watch(join(cwd, 'in.txt'));
  save("require('node:fs').writeFileSync('in.txt', 'looping'); for (;;) require('node:os').EOL;");
  await once(looping, 'change');
  looping.close();
  save("export * from './later';");
  await shows('.player details', './later (not found)');
  save(wordIs('shipped'), 'lib/later.ts');
  await shows('main', 'shipped');
  save(
    "import { createMachine } from 'xstate'; createMachine({ on: { go: { cond: 'a' } } });",
    'order.ts',
  );
  await shows('.build-error b', 'The player needs XState 5.');
  rmSync(join(cwd, 'order.ts'));
  await shows('.build-error', 'there is no file');
  save(moduleWith(wordIs('returned'), 'word'), 'order.ts');
  await shows('.player-state', 'Done in returned');
  await shows('[aria-pressed=true]', 'full view');
  t.ok(await page.locator('.build-error').isHidden());

  stop();
  t.equal((await ended)?.code, 0);
  await shows('.build-error', 'has stopped');
});

test('charts --watch: serves the same player', async (t) => {
  const cwd = projectWith(t, { 'order.json': '{ "id": "order" }' });
  let page: Promise<string> | undefined;
  const { code } = await conclave(['charts', 'order.json', '--watch', '--no-open'], {
    cwd,
    onStdout: (address, kill) => {
      page ??= fetch(address)
        .then((it) => it.text())
        .finally(() => kill('SIGINT'));
    },
  });
  t.equal(code, 0);
  t.ok((await page)?.includes('id="gallery:player"'));
});

test('viz FILE: refuses names and the options for a cluster', async (t) => {
  await t.rejects(runHere(['viz', 'raft']), /'raft' is not a path/);
  await t.rejects(runHere(['viz', 'a.ts', '--seed', '1']), /--seed cannot be combined/);
  await t.rejects(runHere(['viz', 'a.ts', '--export', 'a.html']), /charts a.ts --format html/);
});

test('charts --watch: refuses mistakes that no save can fix', async (t) => {
  const messages = {
    'raft --watch': /needs a file/,
    'gone.ts --watch': /there is no file/,
    'a.ts --watch --out x': /remove --out/,
    'a.ts --port 9000': /add --watch/,
  };
  for (const [line, message] of Object.entries(messages)) {
    await t.rejects(runHere(['charts', ...line.split(' ')]), { message });
  }
});
