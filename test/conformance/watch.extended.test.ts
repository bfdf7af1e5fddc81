/** Follows a lab test from the command line to `replay` and to the playground. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'tap';
import { ROOT } from '../docs/documents.js';
import { inChromium, openBrowser, openPage } from '../tools/viz/chromium.js';

function run(program: string, ...args: string[]) {
  return spawnSync(process.execPath, [join(ROOT, 'dist', program), ...args], { encoding: 'utf8' });
}

test('a lab does not pass without an option that npm has consumed', async (t) => {
  const words = ['run', 'lab', '3A/ReElection', '--bug=elected-by-itself'];
  const ended = spawnSync('npm', words, { cwd: ROOT, encoding: 'utf8' });
  t.match(ended, { status: 2, stderr: /npm has taken --bug .*\nOptions follow '--'/ });
});

test('replay accepts the trace of a lab test', async (t) => {
  const trace = join(t.testdir(), 'lab.jsonl');
  const tested = run('test/conformance/run.js', 'ReElection', '--seed', '1', '--trace', trace);
  t.match(tested, { status: 0, stdout: /^raft\/A\/ReElection +1\/1 passed +3 servers/ });
  t.match(run('src/cli/main.js', 'replay', trace), { status: 0, stdout: /the same [\d,]+ events/ });
});

test(
  'the playground opens the link and the trace of a failure, and lists tests',
  inChromium,
  async (t) => {
    const trace = join(t.testdir(), 'lab.jsonl');
    const options = ['--bug', 'elected-by-itself', '--no-oracle', '--trace', trace];
    const { status, stdout } = run('test/conformance/lab.js', '3A/ReElection', ...options);
    t.equal(status, 1);
    const [, failure = '?', link] = / s: (.*)\n.*\n +Watch: +(\S+)/.exec(stdout) ?? [];
    const page = await openPage(t, await openBrowser(t), link);
    t.match(await page.locator('#broken:visible').textContent(), `The test failed.${failure}`);

    await page.locator('input[type=file]').setInputFiles(trace);
    t.match(await page.locator('#status.shown').textContent(), /all \d+ events match/);

    await page.locator('.run-title').click();
    const lists = page.locator('dialog.setup select');
    await lists.nth(0).selectOption({ label: 'Lab 3B: Raft log replication' });
    await lists.nth(1).selectOption({ label: 'RPCBytes' });
    await page.locator('dialog.setup [type=submit]').click();
    await page.locator('.run-title', { hasText: 'Lab 3B · RPCBytes · seed 1' }).waitFor();
    await page.evaluate('conclave.setSpeed(100)');
    t.match(await page.locator('.run-end:visible').textContent(), 'The test passed.');
  },
);
