/** `conclave lab` and `conclave playground FILE`, as a student uses them in an empty folder. */

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { t as file } from 'tap';
import { skeletonFor } from '../../../src/tools/cli/lab/skeleton.js';
import { violationOf } from '../../../src/tools/labs/failures.js';
import { searchSeeds } from '../../../src/tools/labs/search/search-test.js';
import { ROOT } from '../../docs/documents.js';
import { HAS_REPEATS, repeatTest, scaledTest, test } from '../../repeats.js';
import { TSC } from '../../suites.js';
import { EXAMPLE, edited, guidedRaft, load, testOf, unusualRaft } from '../labs/own/rafts.js';
import { inChromium, openBrowser, openPage } from '../viz/chromium.js';
import { conclave, MAIN } from './child.js';

file.setTimeout(0);
const slow = { timeout: 0 };
const cwd = mkdtempSync(join(tmpdir(), 'conclave-lab-'));
file.teardown(() => rmSync(cwd, { recursive: true }));
const save = (text: string): void => writeFileSync(join(cwd, 'raft.ts'), text);
const lab = (line: string) => conclave(['lab', ...line.split(' '), '--jobs', '1'], { cwd });
const COUNTS_TWICE = edited(guidedRaft('raft.ts'), [
  ['&& !context.votes.includes(event.from)', ''],
]);

test('init writes the skeleton, and never replaces a file', slow, async (t) => {
  t.match(await lab('init'), { code: 0, stdout: /lab 3A \.\/raft\.ts/ });
  t.equal(readFileSync(join(cwd, 'raft.ts'), 'utf8'), skeletonFor('raft.ts'));
  save('mine');
  t.match(await lab('init'), { code: 1, stderr: /already exists/ });
  t.equal(readFileSync(join(cwd, 'raft.ts'), 'utf8'), 'mine');
});

test("the skeleton, the guide's result and the example have no type errors", slow, async (t) => {
  const files = { 'a.ts': skeletonFor('a.ts'), 'b.ts': guidedRaft('b.ts'), 'c.ts': EXAMPLE };
  const compilerOptions = { strict: true, noEmit: true, skipLibCheck: true, module: 'nodenext' };
  const folder = t.testdir({ ...files, 'tsconfig.json': JSON.stringify({ compilerOptions }) });
  const { status, stdout } = spawnSync(process.execPath, [TSC, '-p', folder], { encoding: 'utf8' });
  t.same([status, stdout], [0, '']);
});

scaledTest('lab 3C fails with the bug of Figure 8 in the built-in Raft', slow, async (t) => {
  // `plan.test.ts` shows that 3C includes its search.
  const words = [
    HAS_REPEATS ? '3C' : '3C/Search',
    '--bug',
    'B1-old-terms-by-counting',
    '--jobs',
    '1',
  ];
  t.match(await conclave(words, { entry: join(ROOT, 'build/lab.mjs') }), {
    code: 1,
    stdout: /Violation of Leader Completeness.*The stricter search: FAILED in 3C/s,
  });
});

repeatTest('a failure of one search does not hide a crash in a later one', slow, async (t) => {
  save(
    edited(EXAMPLE, [
      ['currentTerm: event.term, votedFor: null', 'currentTerm: event.term'],
      ['const saved = host.readState();', '$& saved?.missing.field;'],
    ]),
  );
  const { stdout } = await lab('3A/Search 3C/Search raft.ts --seeds 1..4');
  t.match(stdout, /1\. Error in the code.*2\. Violation of Availability.*shortest failure: 3C/s);
  t.match(stdout, 'The stricter search: FAILED in 3A, 3C');
});

test('the command and the playground find the same failure', {
  ...inChromium,
  ...slow,
}, async (t) => {
  save(COUNTS_TWICE);
  const { code, stdout } = await lab('3A raft.ts');
  t.equal(code, 1);
  t.match(stdout, /The course's tests: +passed .*\nThe stricter search: FAILED in 3A\n$/);
  const [failure = '?'] = /s\d and s\d both became leader of term \d+/.exec(stdout) ?? [];
  const browser = await openBrowser(t);
  const linked = await openPage(t, browser, /^Playground: (\S+)/m.exec(stdout)?.[1]);
  t.match(await linked.textContent('#broken:visible'), failure);

  save('const a = ;');
  const server = spawn(
    process.execPath,
    [MAIN, 'playground', 'raft.ts', '--no-open', '--port', '0'],
    { cwd },
  );
  const closed = once(server, 'close');
  t.teardown(() => server.kill() && closed);
  const address = String(await Promise.race([once(server.stdout, 'data'), closed])).trim();
  const page = await openPage(t, browser, address);
  const shown = (selector: string, hasText: string | RegExp) =>
    page.locator(selector, { hasText }).first().waitFor();
  const reloadWith = async (text: string): Promise<void> => {
    const loaded = page.waitForEvent('load');
    save(text);
    await loaded;
  };
  await shown('.build-error', 'raft.ts:1: Unexpected token');

  await reloadWith(COUNTS_TWICE);
  await page.getByRole('button', { name: 'Show the failure' }).click();
  await shown('#broken', failure);
  await shown('#panel-chart .arrow.taken', 'hasMajority');

  await reloadWith(EXAMPLE);
  await shown('.run-end', 'The test passed.');
  await shown('#search', /Lab 3A: no violation in \d+ run/);
  await page.getByRole('button', { name: 'Your Raft' }).click();
  await page.evaluate("conclave.jump('commit', 1)");
  await shown('.log-cells', '101');

  await reloadWith(
    edited(unusualRaft({}), [['  lead() {', "  lead() { console.log('<b>won'); for (;;);"]]),
  );
  await page.evaluate("conclave.jump('violation', 1)");
  await shown(
    '#broken',
    /Error in the code\.s\d, while handling answer .* raft\.ts:\d+.* endless loop/,
  );
  await shown('#panel-events', '<b>won');
  t.ok(await page.locator('#tab-chart').isHidden(), 'a Raft without XState has no chart');
  await page.close();
});

repeatTest('--json names every failing seed of a search', slow, async (t) => {
  save(COUNTS_TWICE);
  const { searches } = JSON.parse((await lab('3A/Search raft.ts --seeds 1..40 --json')).stdout);
  const search = testOf(await load({ 'raft.ts': COUNTS_TWICE }), 'A/Search');
  const seeds = searchSeeds(search).filter((seed) => seed <= 40 && violationOf(search, { seed }));
  t.ok(seeds.length > 1);
  t.same(searches, [{ lab: '3A', runs: 40, failedSeed: seeds[0], failedSeeds: seeds }]);
});
