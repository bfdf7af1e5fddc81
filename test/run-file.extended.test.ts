import { join } from 'node:path';
import { test } from 'tap';
import { runFile } from './run-file.js';

const HEAD = `import { test } from 'tap';
test('first', async (t) => t.pass());
`;

test('test files: a file that crashes, hangs or leaks a handle is reported by name', async (t) => {
  const cases = {
    crashes: [`test('last', () => process.kill(process.pid, 'SIGKILL'));`, /killed by SIGKILL/],
    ends: [`test('last', async () => process.exit(3));`, /exit code/],
    leaks: [`test('last', async () => { setInterval(() => {}, 9); });`, /left something open/],
    loops: [`test('last', () => { for (;;); });`, /it hung/],
    waits: [`test('last', () => new Promise(() => { setInterval(() => {}, 9); }));`, /it hung/],
  } as const;
  const sources = Object.entries(cases).map(([name, [code]]) => [`${name}.test.mjs`, HEAD + code]);
  const directory = t.testdir(Object.fromEntries(sources));
  process.env['CONCLAVE_TEST_IDLE_MS'] = '100';
  const ended = Object.entries(cases).map(async ([name, [, reason]]) => {
    // Long enough for the first test to begin on a busy machine.
    const run = await runFile(join(directory, `${name}.test.mjs`), name, 20_000);
    t.ok(run.failed > 0, name);
    t.match(JSON.stringify(run.failures.find((it) => it.name === name)), reason, name);
  });
  await Promise.all(ended);
});

test("test files: a file's own timeout does not end it on a busy machine", async (t) => {
  const code = `import { t as file, test } from 'tap';
file.setTimeout(1);
test('waits', () => new Promise((resolve) => setTimeout(resolve, 100)));
`;
  const directory = t.testdir({ 'bounded.test.mjs': code });
  const run = await runFile(join(directory, 'bounded.test.mjs'), 'bounded', 60_000);
  t.match(run, { passed: 1, failed: 0, failures: [] });
});

test('test files: child processes end with their file, even if it crashes', async (t) => {
  const code = `import { spawn } from 'node:child_process';
import { test } from 'tap';
test('crashes', () => {
  spawn(process.execPath, ['-e', 'setInterval(() => {}, 9)'], { stdio: 'inherit' });
  process.kill(process.pid, 'SIGKILL');
});
`;
  const directory = t.testdir({ 'starts.test.mjs': code });
  // The child has the output of the file: this would wait for it if it lived on.
  const run = await runFile(join(directory, 'starts.test.mjs'), 'starts', 60_000);
  t.match(run.failures, [{ name: 'starts', details: { reason: 'killed by SIGKILL' } }]);
});
