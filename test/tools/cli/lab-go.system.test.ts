/** `conclave lab` and `conclave playground` on a Raft in Go, as a student uses them. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file } from 'tap';
import { repeatTest, test } from '../../repeats.js';
import { courseOf, edit, withGo } from '../labs/go/course.js';
import { inChromium, openBrowser, openPage } from '../viz/chromium.js';
import { conclave, MAIN } from './child.js';

file.setTimeout(0);
const withBoth = { ...withGo, skip: withGo.skip || inChromium.skip };

function contentsOf(root: string): string[] {
  const names = (readdirSync(root, { recursive: true }) as string[]).sort();
  return names
    .filter((it) => !it.includes('.conclave'))
    .map((it) => (/\.(go|mod)$/.test(it) ? readFileSync(join(root, it), 'utf8') : it));
}

repeatTest('a busy loop is stopped, and reported as a limit', withGo, async (t) => {
  const folder = courseOf(2024, t.testdir());
  const words = ['lab', '3A/Search', folder, '--seeds', '4..9', '--jobs', '1'];
  t.match(await conclave(words, { env: { MISTAKE: 'spins' } }), {
    code: 1,
    stderr: /cannot run 3A\/Search, seed 4: a goroutine loops .*\bspin\b.*a limit of Conclave/,
  });
});

repeatTest('endless recursion is reported as a limit, with its line', withGo, async (t) => {
  const folder = courseOf(2024, t.testdir());
  t.match(await conclave(['lab', 'InitialElection', folder], { env: { MISTAKE: 'recurses' } }), {
    code: 1,
    stdout: /cannot run +InitialElection.*The story.*mistakes\.go:\d+.*0 failed, 1 cannot run/s,
  });
});

test("a stricter check does not hide the course's verdict", withGo, async (t) => {
  const words = ['lab', 'InitialElection', 'BasicAgree', courseOf(2024, t.testdir())];
  const { code, stdout } = await conclave(words, { env: { MISTAKE: 'resigns' } });
  t.equal(code, 1);
  t.match(stdout, /FAILED +InitialElection.*stricter.*passed +BasicAgree/s);
  t.match(stdout, /The course's tests: +passed .*\nThe stricter checks: FAILED in 1 run/);
});

repeatTest("a limit after a stricter check is not the course's failure", withGo, async (t) => {
  const words = ['lab', '3A', courseOf(2024, t.testdir())];
  const { stdout } = await conclave(words, { env: { MISTAKE: 'resigns-then-allocates' } });
  t.match(stdout, /FAILED +InitialElection.*stricter.*The course's tests: +cannot run/s);
});

repeatTest('a busy loop in later seeds does not hide the first failure', withGo, async (t) => {
  const folder = courseOf(2024, t.testdir());
  const words = ['lab', '3A/Search', folder, '--seeds', '2..12', '--jobs', '1'];
  t.match(await conclave(words, { env: { MISTAKE: 'panics-or-spins' } }), {
    code: 1,
    stdout: /The shortest failure.*server\s+0\s+leads/s,
  });
});

repeatTest('the command and the playground show the same failure', withBoth, async (t) => {
  const cwd = t.testdir();
  const folder = courseOf(2024, cwd);
  const before = contentsOf(cwd);
  const env = { MISTAKE: 'panics', UNREAD: 'a secret of the user' };
  const { code, stdout } = await conclave(['lab', '3A/InitialElection', 'raft'], { cwd, env });
  t.equal(code, 1);
  t.match(stdout, /do not publish.*go test -race/s);
  t.match(stdout, 'give MISTAKE the same value');
  t.notMatch(readFileSync(join(folder, '.conclave/raft.html'), 'utf8'), env.UNREAD);
  t.same(contentsOf(cwd), before, 'the folder is unchanged');
  const [failure = '?'] = /s\d, after RequestVoteReply from s\d at raft\.go:\d+/.exec(stdout) ?? [];
  const browser = await openBrowser(t);
  const linked = await openPage(t, browser, /^Playground: (\S+)/m.exec(stdout)?.[1]);
  t.match(await linked.textContent('#broken:visible'), failure);
  await linked.close();

  const words = [MAIN, 'playground', 'raft', '--no-open', '--port', '0'];
  const server = spawn(process.execPath, words, { cwd, env: { ...process.env, ...env } });
  const closed = once(server, 'close');
  t.teardown(() => server.kill() && closed);
  const address = String(await Promise.race([once(server.stdout, 'data'), closed])).trim();
  const page = await openPage(t, browser, address);
  const shown = (selector: string, hasText: string | RegExp) =>
    page.locator(selector, { hasText }).first().waitFor({ timeout: 0 });
  await shown('#search', failure);

  const mistakes = join(folder, 'mistakes.go');
  edit(mistakes, ['"mistake"', 'missing']);
  await shown('.build-error', /mistakes\.go:\d+:\d+: undefined: missing/);
  edit(mistakes, [/var mistake = .*/g, 'var mistake = strings.ToLower("spins")']);
  await shown('.build-error', 'a goroutine loops without waiting');
  edit(mistakes, ['Lower("spins")', 'Lower("spins-later")']);
  await shown('#search', /The search has stopped in 3A.*loops without waiting/);
  edit(mistakes, [/var mistake = .*/g, 'var mistake = strings.ToLower("")']);
  await shown('#search', /Lab 3A: no violation in \d+ run/);
  await page.close();
});
