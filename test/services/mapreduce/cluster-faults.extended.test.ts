/** A cluster fault ends in the right result, or in a one-line error with the node and the cause. */
import {
  mkdirSync,
  readdirSync,
  renameSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import type { Ended } from '../../tools/cli/child.js';
import { BOOKS, outputOf, workshop } from '../../tools/cli/workshop.js';
import { faulty, plan } from './shared-folder.js';

file.setTimeout(0);

const COUNTS = ['and 1', 'cat 1', 'dog 1', 'the 2'];
const DONE = { code: 0, stderr: '' };
const DAY_MS = 86_400_000;

/** Counts words, once two processes have come to the phase. */
const IN_PAIRS = `import { mkdirSync, readdirSync } from 'node:fs';
async function meet(phase) {
  mkdirSync(phase + '/' + process.pid, { recursive: true });
  while (readdirSync(phase).length < 2) await new Promise((resolve) => setTimeout(resolve, 2));
}
export async function map(file, contents, emit) {
  await meet('maps');
  for (const word of contents.split(' ')) emit(word, 1);
}
export const reduce = (word, ones) => meet('reduces').then(() => ones.length);`;

function failsWith(t: Test, { code, stderr }: Ended, cause: RegExp): void {
  t.equal(code, 1);
  const errors = stderr.split('\n').filter((line) => !/^$|^warning|: attempt /.test(line));
  t.equal(errors.length, 1, stderr);
  t.match(errors[0], /^error: node n7: /);
  t.match(errors[0], cause);
}

const allIn = (out: string) => readdirSync(out, { recursive: true, encoding: 'utf8' }).sort();

test('cluster: a folder with old output, in which the plan and results become visible late', async (t) => {
  const cwd = workshop(t, BOOKS);
  const old = join(cwd, 'mr-out', 'mr-out-0');
  mkdirSync(join(cwd, 'mr-out'));
  writeFileSync(old, 'old 1\n');
  utimesSync(old, 0, 0);
  const late = faulty({ FOLDER_LATE_MS: '500' });
  const { run, out } = await plan(t, cwd, 'wc in/a.txt --reduces 2 --force', late);
  t.match(await run('map', 0), { ...DONE, stdout: /^map task 0: / });
  // Neither sees that the other is done.
  t.match(await Promise.all([run('reduce', 0), run('reduce', 1)]), [DONE, DONE]);
  t.same(readdirSync(out), ['mr-out-0', 'mr-out-1']);
  t.same(outputOf(out), COUNTS);
});

for (const visibilityTimeoutMs of ['', '300']) {
  test(`cluster: two attempts end together${visibilityTimeoutMs && ', and see it late'}`, async (t) => {
    const cwd = workshop(t, { ...BOOKS, 'app.mjs': IN_PAIRS });
    const job = './app.mjs in/a.txt --reduces 1 --task-timeout 3600000';
    const { run, out } = await plan(t, cwd, job, faulty({ FOLDER_LATE_MS: visibilityTimeoutMs }));
    for (const kind of ['map', 'reduce']) {
      const both = await Promise.all([run(kind, 0), run(kind, 0)]);
      t.match(both, [{ code: 0 }, { code: 0 }]);
      t.equal(both.filter(({ stdout }) => stdout.startsWith('nothing to do')).length, 1);
    }
    t.same(readdirSync(out), ['mr-out-0']);
    t.same(outputOf(out), COUNTS);
  });
}

test('cluster: a folder without locks, and clocks that are days apart', async (t) => {
  const cwd = workshop(t, BOOKS);
  const noLocks = faulty({ FOLDER_NO_LOCKS: '1' });
  const { run, out, stderr } = await plan(t, cwd, 'wc in/a.txt --reduces 1', noLocks);
  t.match(stderr, 'a lock was refused');
  t.match(await run('map', 0, { env: { CLOCK_AHEAD_MS: String(DAY_MS) } }), DONE);
  t.match(await run('reduce', 0, { env: { CLOCK_AHEAD_MS: String(-DAY_MS) } }), DONE);
  t.same(outputOf(out), COUNTS);
});

test('cluster: a task that hit a quota runs again once there is space', async (t) => {
  const cwd = workshop(t, BOOKS);
  const { run, out } = await plan(t, cwd, 'wc in/a.txt --reduces 1 --max-attempts 1');
  for (const kind of ['map', 'reduce']) {
    const before = allIn(out);
    for (const paths of ['\\.out', 'result\\.json']) {
      const env = faulty({ FOLDER_QUOTA: paths });
      failsWith(t, await run(kind, 0, { env }), /disk quota exceeded/);
      t.same(allIn(out), before, 'it uses no space');
    }
    t.match(await run(kind, 0), DONE);
  }
  t.same(outputOf(out), COUNTS);
});

test('cluster: a node lacks the module, the input, or a part of what a map wrote', async (t) => {
  const cwd = workshop(t, { ...BOOKS, 'app.mjs': IN_PAIRS.replace('< 2', '< 1') });
  const { run, out } = await plan(t, cwd, './app.mjs in/a.txt --reduces 1 --max-attempts 1');
  const causes = { 'app.mjs': /app\.mjs failed to load/, 'in/a.txt': /a\.txt.*no such file/ };
  for (const [name, cause] of Object.entries(causes)) {
    renameSync(join(cwd, name), join(cwd, 'away'));
    failsWith(t, await run('map', 0), cause);
    renameSync(join(cwd, 'away'), join(cwd, name));
  }
  t.match(await run('map', 0), DONE);
  truncateSync(join(out, allIn(out).find((name) => name.endsWith('.out')) ?? ''), 3);
  failsWith(t, await run('reduce', 0), /map-0.* is truncated/);
});

test('cluster: SIGTERM ends a task whose app never returns, and it leaves nothing', async (t) => {
  const app = `import { writeFileSync } from 'node:fs';
export function map() { writeFileSync('begun', ''); for (;;); }
export const reduce = () => '';`;
  const cwd = workshop(t, { ...BOOKS, 'app.mjs': app });
  const { run, out } = await plan(t, cwd, './app.mjs in/a.txt --task-timeout 3600000');
  const before = allIn(out);
  const killWhen = { exists: join(cwd, 'begun'), signal: 'SIGTERM' } as const;
  const stderr = /^error: node n7: stopped by SIGTERM$/m;
  t.match(await run('map', 0, { killWhen }), { code: 143, stderr });
  t.same(allIn(out), before);
});

test('cluster: a hot key is reported when it is slow and when memory runs out', async (t) => {
  const app = `import { existsSync } from 'node:fs';
export function map(file, contents, emit) {
  for (let i = 0; i < 200_000; i++) emit('the', i);
}
export const partition = () => 0;
export async function reduce() {
  while (!existsSync('greedy')) await new Promise((resolve) => setTimeout(resolve, 20));
  for (const all = []; ; ) all.push(new Array(1e6).fill(0));
}`;
  const cwd = workshop(t, { ...BOOKS, 'app.mjs': app });
  const job = './app.mjs in/a.txt --memory 1M';
  const slow = await plan(t, cwd, `${job} --task-timeout 1000 --max-attempts 1000`);
  t.match(await slow.run('map', 0), { code: 0 });
  const { stderr } = await slow.run('reduce', 0, {
    onStderr: (text, kill) => text.includes('the key') && kill('SIGTERM'),
  });
  t.match(stderr, /^warning: reduce task 0 on n7 is slow: it has 100% of the input of 10 /);
  t.match(stderr, /on n7 is slow: the key "the" has at least \d00000 values/);
  writeFileSync(join(cwd, 'greedy'), '');
  const { run } = await plan(t, cwd, `${job} --task-timeout 3600000 --max-attempts 1 --out other`);
  t.match(await run('map', 0), DONE);
  failsWith(
    t,
    await run('reduce', 0),
    /the key "the" has at least \d00000 values .* ran out of memory/,
  );
});
