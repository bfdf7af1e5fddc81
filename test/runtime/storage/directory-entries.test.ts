/** The entries of a data directory next to the logs: log ids, layouts, locks and retired files. */
import { mkdirSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { HAS_FILE_MODES, SYNCS_DIRECTORIES } from '../../../src/runtime/platform/system.js';
import {
  DataDirectory,
  isUnusedEntry,
} from '../../../src/runtime/storage/directory/data-directory.js';
import { holdDirectory } from '../../../src/runtime/storage/directory/process-lock.js';
import { hasIncompleteLog } from '../../../src/runtime/storage/directory/replica-check.js';
import {
  deleteRetired,
  retireActorDirectory,
} from '../../../src/runtime/storage/directory/retired-files.js';
import { openDiskLog } from '../../../src/runtime/storage/disk/disk-log.js';
import {
  allowNewLogs,
  readLogIdentity,
  whyLogMissing,
} from '../../../src/runtime/storage/disk/disk-log-identity.js';
import {
  assertContent,
  assertLayoutKind,
  readLayoutFile,
  writeLayoutFile,
} from '../../../src/runtime/storage/files/layout-file.js';
import { DirectoryWatch } from '../../../src/runtime/storage/files/missing-files.js';
import { diskRecorder } from './disk-recorder.js';
import { FaultyFs } from './faulty-fs.js';

test('log ids: a replica starts only with its own log and its newest segment', async (t) => {
  const { root } = new FaultyFs(t.testdir({ actors: { a: {}, b: {} } }));
  const actors = join(root, 'actors');
  const [a, b] = [join(actors, 'a'), join(actors, 'b')];
  const run = (directory: string): void => {
    const identity = diskRecorder(directory);
    const segmentSizes = { firstBytes: 1024, maxBytes: 1024 };
    const log = openDiskLog({ directory, identity, segmentSizes });
    log.append(new Uint8Array(600), 1);
    log.close();
  };
  t.match(whyLogMissing(a), /are missing/, 'a new log needs permission');
  allowNewLogs([a, b]);
  run(a);
  run(b);
  t.strictSame(
    [a, b].map((it) => readLogIdentity(it)?.syncedEnd),
    [2, 2],
  );
  t.strictSame([a, b].map(whyLogMissing), [undefined, undefined]);
  writeFileSync(join(root, 'log-ids', '.a.tmp'), 'x');
  t.equal(hasIncompleteLog(actors), false);
  const newest = '00000002.log';
  rmSync(join(a, newest));
  t.match(whyLogMissing(a), /02\.log, the newest part/);
  t.equal(hasIncompleteLog(actors), true);
  renameSync(join(b, newest), join(a, newest));
  t.match(whyLogMissing(a), /another replica/);
  writeFileSync(join(a, newest), 'x');
  t.equal(whyLogMissing(a), undefined, 'recovery reports a corrupt header');
});

test('retired files: only old files of actors that are not kept are deleted', async (t) => {
  const actors = { a: {}, b: {}, '%43': {}, live: {} };
  const { root } = new FaultyFs(t.testdir({ actors, 'log-ids': { a: '', gone: '', live: '' } }));
  deleteRetired(root, 10);
  for (const name of ['a', 'C', 'gone']) retireActorDirectory(root, name, 10);
  retireActorDirectory(root, 'b', 11);
  writeFileSync(join(root, 'retired', 'notes'), '');
  deleteRetired(root, 10, ['C']);
  t.same(readdirSync(join(root, 'retired')).sort(), ['%43.10', 'b.11', 'notes']);
  for (const folder of ['actors', 'log-ids']) t.same(readdirSync(join(root, folder)), ['live']);
});

test('layout file: an unreadable, corrupt or newer file does not count as absent', async (t) => {
  const disk = new FaultyFs(t.testdir());
  const path = join(disk.root, 'raft.json');
  const read = (): unknown => readLayoutFile(path, 2, ({ version = 0 }) => ({ version }));
  t.equal(read(), undefined);
  for (const version of [0, 1, 1.5, 2, 3]) {
    writeLayoutFile(path, { version });
    if (version === 1 || version === 2) t.same(read(), { version });
    else t.throws(read, { code: 'DATA_VERSION' });
  }
  assertLayoutKind(disk.root, 'group');
  t.throws(() => assertLayoutKind(disk.root, 'shards'), { code: 'USAGE' });
  for (const found of [undefined, 'kv']) assertContent(disk.root, found, 'kv');
  t.throws(() => assertContent(disk.root, 'durable', 'kv'), { code: 'USAGE' });
  writeFileSync(path, '{');
  t.throws(read, { code: 'DATA_CORRUPT' });
  disk.fault = (name) => (/^(open|readFile)/.test(name) ? 'EIO' : undefined);
  t.throws(read, { code: 'STORAGE' });
  t.throws(() => writeLayoutFile(path, { version: 1 }), { code: 'STORAGE' });
});

test('data directory: it is private, and unused until it has an actor', async (t) => {
  const { root } = new FaultyFs(t.testdir({ 'lost+found': {}, '.a.atomic.tmp': '' }));
  const data = await DataDirectory.open(root);
  t.teardown(() => data.close());
  const used = (): string[] => readdirSync(root).filter((name) => !isUnusedEntry(root, name));
  t.same(used(), []);
  data.actorDirectory('a');
  writeFileSync(join(root, 'raft.json'), '');
  t.same(used().sort(), ['actors', 'raft.json']);
  if (HAS_FILE_MODES) t.equal(statSync(root).mode & 0o777, 0o700);
});

test('directory watch: a deleted entry or a replaced directory is reported once', async (t) => {
  const disk = new FaultyFs(t.testdir({ data: { file: '' } }));
  const path = join(disk.root, 'data');
  const replace = (): void => {
    renameSync(path, `${path}.old`);
    mkdirSync(path);
  };
  for (const change of [
    () => rmSync(join(path, 'file')),
    ...(SYNCS_DIRECTORIES ? [replace] : []),
  ]) {
    const codes: string[] = [];
    const watch = new DirectoryWatch(path, ['file'], ({ code }) => codes.push(code));
    watch.check();
    t.same(codes, []);
    change();
    watch.check();
    watch.check();
    t.same(codes, ['DATA_MISSING']);
    t.equal(disk.descriptors.size, 0);
    watch.close();
  }
});

test('lock file: without a boot id, the process id alone decides', async (t) => {
  const root = t.testdir({ 'lock-1-00': JSON.stringify({ pid: process.pid }) });
  await t.rejects(holdDirectory(root), { code: 'DATA_LOCKED' });
  t.same(readdirSync(root), ['lock-1-00']);
  for (const pid of [2 ** 30, 0, 'x']) {
    writeFileSync(join(root, 'lock-1-00'), JSON.stringify({ pid }));
    (await holdDirectory(root))();
    t.same(readdirSync(root), []);
  }
});

test('lock file: a zombie holds the lock only while one of its threads runs', async (t) => {
  const root = t.testdir();
  const disk = new FaultyFs(root);
  const pid = 2 ** 30;
  const stat = (state: string): string => `${pid} (a) b) ${state} ${'0 '.repeat(18)}77 0`;
  for (const states of ['S', 'Z', 'X', 'ZS', 'ZX']) {
    disk.contents = new Map<unknown, unknown>([
      ['/proc/sys/kernel/random/boot_id', 'boot'],
      [`/proc/${pid}/stat`, stat(states.charAt(0))],
      [`/proc/${pid}/task`, ['0', '1', '2']],
      ...[...states].map((it, id) => [`/proc/${pid}/task/${id}/stat`, stat(it)] as const),
    ]);
    writeFileSync(
      join(root, 'lock-1-00'),
      JSON.stringify({ pid, startTime: '77', bootId: 'boot' }),
    );
    const held = holdDirectory(root).then((release) => release());
    if (states.includes('S')) await t.rejects(held, { code: 'DATA_LOCKED' }, states);
    else await t.resolves(held, states);
  }
});
