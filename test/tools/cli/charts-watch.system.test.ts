import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { inChromium, openBrowser } from '../viz/chromium.js';
import { conclave, type Ended } from './child.js';
import { runHere } from './in-process.js';
import { moduleWith, projectWith } from './user-project.js';

const wordIs = (word: string): string => `export const word: string = '${word.padEnd(70, '_')}';`;
const POSITION = "[scrollY, document.querySelector('.view[data-view=full]').scrollLeft]";

test('charts --watch: redraws after each save, and shows errors', inChromium, async (t) => {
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
    ended = conclave(['charts', 'order.ts', '--watch', '--no-open'], {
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
  const page = await (await openBrowser(t)).newPage({ viewport: { width: 375, height: 250 } });
  page.on('pageerror', (error) => t.fail(error.message));
  const shows = (selector: string, hasText: string): Promise<void> => {
    return page.locator(selector, { hasText }).waitFor();
  };
  await page.goto(address);
  await shows('#watch-status', 'at lib/word.ts:1');
  save(wordIs('paid'));
  await page.getByRole('button', { name: 'full' }).click();
  await page.evaluate(
    "scrollTo(0, 60); document.querySelector('.view:not([hidden])').scrollTo(40, 0)",
  );

  save("throw new Error('<b>markup</b>');");
  await shows('#watch-status', 'failed to load: <b>markup</b>');
  await shows('main', 'paid');
  save('for (;;) {}');
  await shows('#watch-status', 'Drawing');
  save("export * from './later';");
  await shows('#watch-status', "Cannot find module './later'");
  save(wordIs('shipped'), 'lib/later.ts');
  await shows('main', 'shipped');
  rmSync(join(cwd, 'order.ts'));
  await shows('#watch-status', 'there is no file');
  save(moduleWith(wordIs('returned'), 'word'), 'order.ts');
  await shows('main', 'returned');
  await shows('#watch-status', 'Watching order.ts');
  t.same(await page.evaluate(POSITION), [60, 40]);

  stop();
  t.equal((await ended)?.code, 0);
  await shows('#watch-status', 'has stopped');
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
