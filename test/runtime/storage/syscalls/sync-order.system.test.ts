/**
 * The simulator replaces the file layer, so this test checks that layer's real system calls against
 * the rules in `sync-rules.ts`.
 */
import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { t as file, test } from 'tap';
import { NO_STRACE, parseTrace, traceNode } from './strace.js';
import { SyncRules } from './sync-rules.js';

file.setTimeout(0);

const PROGRAM = fileURLToPath(new URL('./run-workload.js', import.meta.url));

/** Each workload, with the files that it must rename or delete to be of use. */
const WORKLOADS: Readonly<Record<string, readonly RegExp[]>> = {
  log: [/00000004\.log/],
  unsyncedLog: [/00000001\.log/, /00000008\.log/],
  snapshots: [/00000001\.snapshot/],
  journal: [/journal\.0\/00000001\.log/],
  shardedStore: [/g\dn1\/00000001\.log/, /\.snapshot/, /journal\.0/],
  replicatedStore: [/n1\.copy/],
  backup: [/restored\/restore\.backup/],
};

for (const [name, removals] of Object.entries(WORKLOADS)) {
  test(`system calls: '${name}' syncs each change in time`, { skip: NO_STRACE }, async (t) => {
    const root = realpathSync(mkdtempSync(join(tmpdir(), 'conclave-')));
    t.teardown(() => rmSync(root, { recursive: true }));
    const calls = await traceNode([PROGRAM, name, join(root, 'data')], join(root, 'trace'));
    const rules = new SyncRules(root, calls);
    t.strictSame([...rules.violations].slice(0, 10), []);
    t.ok(rules.promiseCount > 0, 'the trace has the promises');
    for (const removal of removals) t.match(rules.moved.join(), removal);
  });
}

test('system calls: a sync must start after the write, and return before the rename', async (t) => {
  const open = '1 openat(AT_FDCWD</>, "/d/a.tmp", O_RDWR|O_CREAT) = 7</d/a.tmp>';
  const write = '1 write(7</d/a.tmp>, "x", 1) = 1';
  const start = '2 fsync(7</d/a.tmp> <unfinished ...>';
  const end = '2 <... fsync resumed>) = 0';
  const rename = '1 rename("/d/a.tmp", "/d/a") = 0';
  const check = (...lines: string[]) => {
    return [...new SyncRules('/d', parseTrace([open, ...lines].join('\n'))).violations];
  };
  const violation = 'the write of a.tmp is not synced before the rename to a';
  t.strictSame(check(write, start, end, rename), []);
  t.strictSame(check(start, write, end, rename), [violation]);
  t.strictSame(check(write, start, rename, end), [violation]);
});
