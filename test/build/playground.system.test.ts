/** Follows the README's "Break Raft" in a copy of the project, and makes a student's mistakes. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { t as file } from 'tap';
import { RAFT_TESTS } from '../../src/tools/labs/catalog.js';
import { commandLinesOf } from '../docs/examples.js';
import { copyInstallation, copyWorkingTree, ROOT, run } from '../installation/forms.js';
import { HAS_REPEATS, HAS_SAMPLE, scaledTest, test } from '../repeats.js';
import { inChromium, openBrowser, openPage } from '../tools/viz/chromium.js';
import { jumpTo } from '../tools/viz/controls.js';

file.setTimeout(0);
const options = { ...inChromium, timeout: 0 };

const readme = readFileSync(join(ROOT, 'README.md'), 'utf8');
const section = /^### Break Raft\n(.*?)^## /ms.exec(readme)?.[1] as string;
const [chart, right, wrong] = [/`(machines\/\S+\.ts)`/, /^- (.*)$/m, /^\+ (.*)$/m].map(
  (pattern) => pattern.exec(section)?.[1],
) as [string, string, string];
const original = readFileSync(join(ROOT, chart), 'utf8');
const edited = original.replace(right, wrong);

const cwd = mkdtempSync(join(tmpdir(), 'conclave-playground-'));
await copyWorkingTree(cwd);
copyInstallation(cwd);
const server = spawn('npm', ['run', '--silent', 'playground', '--', '--no-open', '--port', '0'], {
  cwd,
  env: { ...process.env, NODE_OPTIONS: '' },
  stdio: ['ignore', 'pipe', 'ignore'],
});
const closed = once(server, 'close');
file.teardown(async () => {
  server.kill('SIGTERM');
  await closed;
  rmSync(cwd, { recursive: true });
});
const address = String(await Promise.race([once(server.stdout, 'data'), closed])).trim();
let page: Page;

/** Saves as many editors do, by renaming a new file. */
function save(text: string, path = chart): void {
  writeFileSync(join(cwd, `${path}.tmp`), text);
  renameSync(join(cwd, `${path}.tmp`), join(cwd, path));
}

async function reloadWith(text: string, path = chart): Promise<void> {
  const loaded = page.waitForEvent('load');
  save(text, path);
  await loaded;
}

const shown = (selector: string, hasText: string | RegExp) =>
  page.locator(selector, { hasText }).first().waitFor();
const currentRun = () =>
  page.evaluate(`(({ player, story }) => JSON.stringify(
    [player.title, player.session.driven, player.position, story?.at]))(conclave)`);

async function openRun(): Promise<void> {
  page = await openPage(file, await openBrowser(file), address);
  await page.keyboard.press('e');
  await jumpTo(page, 'commit');
  await page.getByRole('button', { name: 'kill the leader' }).click();
}

test('the edit violates election safety, and undo restores the run', options, async (t) => {
  t.equal(original.split(right).length, 2, "the README's line is in the chart once");
  await openRun();
  const before = await currentRun();

  await reloadWith(edited);
  await shown('#broken', 'election safety');
  await shown('#search', 'Violation of Election Safety');
  t.notMatch(await page.textContent('#search'), /\bs\d/, 'it names no node of another run');
  await page.locator('.arrow.taken[data-to="role.leader"] .label').click();
  t.same(await page.locator('.chart-details code').allTextContents(), ['always']);
  await page.locator('.source-link').click();
  const line = edited.split('\n').findIndex((it) => it.includes(wrong)) + 1;
  t.match(await page.locator('.chart-code figure').allTextContents(), [`${chart}:${line}${wrong}`]);

  save(original.replace(right, `${right} )`));
  await shown('.build-error', `${chart}:${line}:`);
  await reloadWith(original);
  t.equal(await currentRun(), before);
  t.ok(await page.locator('.build-error').isHidden());
});

if (HAS_REPEATS) {
  scaledTest('the page shows each kind of mistake, and recovers', options, async (t) => {
    if (!HAS_SAMPLE) await openRun();
    const before = await currentRun();
    save(original.replace(right, right.replace("'leader'", "'<b>boss'")));
    await shown('.build-error', '<b>boss');
    await reloadWith(original.replace(right, right.replace(/guard: '\w+'/, "guard: 'typo'")));
    await shown('.build-error', /type errors.*typo/s);
    await reloadWith(original);
    const actor = 'actors/raft/raft-actor.ts';
    const text = readFileSync(join(cwd, actor), 'utf8');
    page.removeAllListeners('pageerror');
    await reloadWith(`${text}JSON.parse('oops');`, actor);
    await shown('.build-error', 'oops');
    await reloadWith(text, actor);
    t.equal(await currentRun(), before);
  });

  for (const hash of ['story=figure-8&part=2', 'level=power-cut']) {
    scaledTest(`a reload stays in ${hash}`, options, async (t) => {
      await page.goto('about:blank');
      await page.goto(`${address}#${hash}`);
      await page.evaluate("conclave.act({ type: 'heal' })");
      const before = await currentRun();
      await reloadWith(edited);
      await shown('#broken', 'election safety');
      t.notMatch(await page.textContent('.story'), 'You found the bug');
      await reloadWith(original);
      t.equal(await currentRun(), before);
    });
  }

  scaledTest('a failed lab test runs to its end when the fix is saved', options, async (t) => {
    await reloadWith(edited);
    await page.goto(`${address}#scenario=${RAFT_TESTS[0]?.scenario.name}&show=violation`);
    await shown('.run-title', 'Lab 3A');
    await shown('#broken', 'election safety');
    await reloadWith(original);
    await t.resolves(shown('.run-end', 'The test passed.'));
  });

  // This compiles the whole copy, because its packages have other paths.
  scaledTest("the README's simulator command fails after the edit", options, async (t) => {
    await page.close();
    server.kill('SIGTERM');
    await closed;
    save(edited);
    const [words = []] = commandLinesOf(section);
    await t.rejects(run(cwd, 'npm', 'start', '--', ...words), {
      code: 1,
      stdout: /INVARIANT=raft\.S1 /,
    });
  });
}
