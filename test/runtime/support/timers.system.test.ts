import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { test } from 'tap';

const MAIN = fileURLToPath(new URL('../../fixtures/fake-timers-main.js', import.meta.url));

test('fake timers: a store starts, fails over, expires a lock and closes in real time', async (t) => {
  const { stdout } = await promisify(execFile)(process.execPath, [MAIN, t.testdir()], {
    timeout: 120_000,
  });
  t.same(stdout.trim().split('\n'), ['v', '2', 'n1']);
});
