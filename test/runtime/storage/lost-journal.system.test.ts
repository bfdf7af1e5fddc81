/** A corrupt or missing journal keeps exactly its members down until they are replaced. */
import assert from 'node:assert/strict';
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { hardStateRecord } from '../../../actors/raft/records.js';
import {
  VERSION_FILE,
  writeVersion,
} from '../../../src/runtime/storage/directory/data-directory.js';
import { recoverJournals } from '../../../src/runtime/storage/directory/journal-recovery.js';
import { checkReplica } from '../../../src/runtime/storage/directory/replica-check.js';
import { retireCorruptReplica } from '../../../src/runtime/storage/directory/retired-files.js';
import { openDiskLog } from '../../../src/runtime/storage/disk/disk-log.js';
import { diskJournal } from '../../../src/runtime/storage/journal/disk-journal.js';
import { JournalFiles } from '../../../src/runtime/storage/journal/journal-files.js';
import {
  checkJournal,
  readJournalRecord,
} from '../../../src/runtime/storage/journal/journal-record.js';
import type { LogJournal } from '../../../src/runtime/storage/log/segmented-log.js';
import { rebuildReplicas } from '../../../src/store/replicas/rebuild-replicas.js';
import { diskRecorder } from './disk-recorder.js';
import { FaultyFs } from './faulty-fs.js';
import { type FileFault, fingerprint, injectFault } from './file-faults.js';

const SEGMENT = 'actors/journal.0/00000001.log';
const RECORD = 'log-ids/journal.0.members';
const segmentSizes = { firstBytes: 1024, maxBytes: 1024 };

class Directory extends FaultyFs {
  readonly actors = join(this.root, 'actors');
  readonly journal = join(this.actors, 'journal.0');
  readonly thread = diskJournal(this.actors, 0);

  /** The replicas `a` and `b` share a journal. `c` runs on another thread. */
  async start(): Promise<LogJournal> {
    writeVersion(join(this.root, VERSION_FILE));
    writeFileSync(join(this.root, 'shards.json'), '{}');
    await this.write('c');
    this.thread.join('b', true, () => {});
    await this.write('b');
    return this.thread.join('a', true, () => {});
  }

  /** Leaves the journal as a crash would, with a vote of `a`. */
  async crash(): Promise<this> {
    const journal = await this.start();
    await this.write('a', journal);
    journal.keep();
    await this.stop();
    return this;
  }

  async stop(): Promise<void> {
    for (const name of ['a', 'b']) await this.complete((done) => this.thread.leave(name, done));
  }

  async write(name: string, journal?: LogJournal): Promise<void> {
    const directory = join(this.actors, name);
    mkdirSync(directory, { recursive: true });
    const log = openDiskLog({
      directory,
      journal,
      segmentSizes,
      identity: diskRecorder(directory),
    });
    log.append(hardStateRecord(2, name), 1);
    log.flush();
    await this.complete((done) => log.settleSoon(done));
    log.close();
  }

  /** Writes batches of `a`. Eight of them fit in the journal's first segment. */
  async fill(journal: LogJournal, count: number): Promise<void> {
    mkdirSync(join(this.actors, 'a'));
    const log = openDiskLog({ directory: join(this.actors, 'a'), journal });
    for (let at = 0; at < count; at++) {
      log.append(new Uint8Array(30_000), 1);
      log.flush();
      await this.complete((done) => log.settleSoon(done));
      log.settle();
    }
    log.close();
  }

  /** Moves files away, as a partial copy would omit them. Returns a function that undoes it. */
  omit(...paths: string[]): () => void {
    const moves = paths.map((it, at) => [join(this.root, it), join(this.root, `${at}`)] as const);
    for (const [from, to] of moves) renameSync(from, to);
    return () => {
      for (const [from, to] of moves) renameSync(to, from);
    };
  }

  writeJson(name: string, value: object): void {
    writeFileSync(join(this.root, name), JSON.stringify(value));
  }

  inject(path: string, fault: FileFault): void {
    injectFault(join(this.root, path), fault, '');
  }

  /** The replicas that may not start after a restart. */
  refused(): string[] {
    recoverJournals(this.actors);
    const names = readdirSync(this.actors).filter((it) => !it.includes('.'));
    return names.filter((it) => checkReplica(join(this.actors, it)).error).sort();
  }
}

const FAULTS = ['missing', 'empty', 'cut at a boundary', 'changed in one bit', 'garbage'] as const;

for (const fault of FAULTS) {
  test(`lost journal: its members stay down if its segment is ${fault}`, async (t) => {
    const disk = await new Directory(t.testdir()).crash();
    disk.inject(SEGMENT, fault);
    const before = fingerprint(disk.root);
    t.same(disk.refused(), ['a', 'b']);
    t.same(fingerprint(disk.root), before);
    retireCorruptReplica(disk.root, 'a', 1);
    await disk.write(
      'd',
      disk.thread.join('d', true, () => {}),
    );
    t.same(disk.refused(), ['b'], 'a restart in the middle of the rebuild');
    retireCorruptReplica(disk.root, 'b', 1);
    t.same(disk.refused(), []);
    t.match(readdirSync(join(disk.root, 'retired')).join(), /journal\.0\.\d+\.corrupt/);
    t.same(readdirSync(join(disk.root, 'log-ids')).sort(), ['c', 'd']);
  });
}

test('lost journal: no new journal takes the place of a missing one, which can be put back', async (t) => {
  const disk = await new Directory(t.testdir()).crash();
  const journal = join(disk.actors, 'journal.0');
  renameSync(journal, `${journal}.aside`);
  for (const name of ['c', 'd']) disk.thread.join(name, true, () => {});
  t.same(disk.refused(), ['a', 'b']);
  renameSync(`${journal}.aside`, journal);
  t.same(disk.refused(), []);
});

// A journal below cluster version 5 has no record.
for (const fault of ['missing', 'changed in one bit'] as const) {
  test(`lost journal: all logs count if its record is ${fault}`, async (t) => {
    const disk = await new Directory(t.testdir()).crash();
    disk.inject(RECORD, fault);
    disk.inject(SEGMENT, 'garbage');
    t.same(disk.refused(), ['a', 'b', 'c']);
    await disk.write('d');
    t.same(disk.refused(), ['a', 'b', 'c'], 'but not their replacements');
  });
}

test('lost journal: a log that cannot be recorded does not use the journal', async (t) => {
  const disk = new Directory(t.testdir());
  disk.fault = (_, target) => (/\.members-/.test(String(target)) ? 'ENOSPC' : undefined);
  const journal = await disk.start();
  const before = fingerprint(join(disk.actors, 'journal.0'));
  await disk.write('a', journal);
  t.same(fingerprint(join(disk.actors, 'journal.0')), before);
  await disk.stop();
});

test('lost journal: a segment that is too large to preallocate does not look truncated', async (t) => {
  const disk = new Directory(t.testdir());
  disk.freeBytes = 0;
  const journal = await disk.start();
  await disk.fill(journal, 70);
  t.equal(statSync(join(disk.actors, 'journal.0/00000004.log')).size, 2 * 2 ** 20);
  t.equal(checkJournal(join(disk.actors, 'journal.0')), undefined);
  await disk.stop();
});

test('lost journal: one server finishes a rebuild that stopped at any rename', async (t) => {
  const root = t.testdir();
  const groups = [
    ['a', 'c'],
    ['b', 'c'],
  ].map((nodes) => ({ nodes, founders: nodes }));
  for (let at = 0, left = -1; left < 0; at++) {
    const disk = await new Directory(join(root, String(at))).crash();
    const rebuild = () =>
      rebuildReplicas(groups, { dataDir: disk.root, fsync: 'always', warn() {} });
    disk.inject(SEGMENT, 'garbage');
    recoverJournals(disk.actors);
    left = at;
    disk.fault = (name) => (left < 0 || (/^rename/.test(name) && left-- === 0) ? 'EIO' : undefined);
    try {
      rebuild();
    } catch (error) {
      assert.match(String(error), /injected/);
    }
    disk.fault = () => undefined;
    recoverJournals(disk.actors);
    rebuild();
    t.same(disk.refused(), []);
    t.same(fingerprint(join(disk.actors, 'a')), fingerprint(join(disk.actors, 'c')));
    t.match(fingerprint(join(disk.root, 'retired')).join(), /journal\.0/);
    rmSync(disk.root, { recursive: true });
  }
});

test('lost journal: a copy writes neither the record nor a JSON file', async (t) => {
  const disk = new Directory(t.testdir());
  const journal = await disk.start();
  await disk.write('a', journal);
  const targets: unknown[] = [];
  disk.fault = (_, target) => void targets.push(target);
  await disk.write('a', journal);
  t.notMatch(targets.join(), /\.members|\.json/);
  await disk.stop();
});

test('lost journal: the loss of its oldest or newest segment is detected', async (t) => {
  const disk = new Directory(t.testdir());
  const journal = await disk.start();
  await disk.fill(journal, 9);
  journal.keep();
  await disk.stop();
  for (const name of ['00000001.log', '00000002.log']) {
    const putBack = disk.omit(`actors/journal.0/${name}`);
    const error = { code: 'DATA_MISSING', message: `${name} is missing` };
    t.throws(() => disk.thread.join('b', true, () => {}), error, 'a restart of the replica');
    recoverJournals(disk.actors);
    t.match(checkReplica(join(disk.actors, 'b')).error, error, 'a restart of the server');
    putBack();
  }
});

test('lost journal: no crash or failed call makes a healthy journal look lost', async (t) => {
  const root = t.testdir();
  for (let at = 0, left = -1; left < 0; at++) {
    const disk = new Directory(join(root, String(at)));
    const { files, log } = journalWithTwoSegments(disk);
    const errors: unknown[] = [];
    left = at;
    const fault = (): string | undefined => {
      disk.fault = () => undefined;
      errors.push(checkJournal(disk.journal));
      disk.fault = fault;
      return left-- === 0 ? 'ENOSPC' : undefined;
    };
    disk.fault = fault;
    // A new segment, a deletion and a new member change the record at the same time.
    const expected = [{ newestSegment: 3 }, { oldestSegment: 2 }, { members: ['a', 'b'] }];
    const results = await Promise.allSettled([
      disk.complete((done) => log.settleSoon(done)).then(() => log.settle()),
      disk.complete((done) => log.truncateSoon(2, done)).then(() => log.secure()),
      Promise.resolve().then(() => files.recordMembers(['a', 'b'])),
    ]);
    disk.fault = () => undefined;
    files.close();
    disk.drain();
    assert.deepEqual([...errors, checkJournal(disk.journal)].filter(Boolean), []);
    const record = readJournalRecord(disk.journal);
    for (const [index, result] of results.entries()) {
      if (result.status === 'rejected') assert.match(String(result.reason), /injected/);
      else assert.deepEqual(record, { ...record, ...expected[index] });
    }
    t.equal(disk.descriptors.size, 0);
  }
});

test('lost journal: a late write of the record does not undo a later change', async (t) => {
  const disk = new Directory(t.testdir());
  const { files, log } = journalWithTwoSegments(disk);
  log.settle();
  log.truncateSoon(2, () => {});
  files.recordMembers(['a', 'b']);
  disk.drain();
  t.has(readJournalRecord(disk.journal), { members: ['a', 'b'], oldestSegment: 2 });
  log.truncateSoon(3, () => {});
  files.close();
  rmSync(join(disk.root, RECORD));
  disk.drain();
  t.same(readdirSync(join(disk.root, 'log-ids')), []);
});

/** The batch that starts the third segment is flushed, but not synced. */
function journalWithTwoSegments({ journal: directory }: Directory) {
  mkdirSync(directory, { recursive: true });
  const files = new JournalFiles(directory);
  files.prepare = () => {};
  const log = openDiskLog({ directory, files, segmentSizes: { firstBytes: 2048, maxBytes: 2048 } });
  files.recordMembers(['a']);
  for (const token of [1, 2, 3]) {
    log.settle();
    log.append(new Uint8Array(1100), token);
    log.flush();
  }
  return { files, log };
}

for (const layout of ['intact', 'missing', 'garbage'] as const) {
  for (const journal of ['intact', 'lost', 'lost with its record']) {
    test(`lost journal: absent members return (journal ${journal}, layout ${layout})`, async (t) => {
      const disk = await new Directory(t.testdir()).crash();
      const writeLayout = () => disk.writeJson('shards.json', { controllers: ['a', 'b', 'c'] });
      writeLayout();
      if (layout !== 'intact') disk.inject('shards.json', layout);
      if (journal !== 'intact') disk.inject(SEGMENT, 'garbage');
      if (journal.endsWith('record')) disk.inject(RECORD, 'garbage');
      const putBack = disk.omit('actors/a', 'actors/b', 'log-ids/a', 'log-ids/b');
      const others = journal.endsWith('record') ? ['c'] : [];
      t.same(disk.refused(), others);
      t.ok(readdirSync(disk.actors).includes('journal.0'));
      putBack();
      writeLayout();
      t.same(disk.refused(), journal === 'intact' ? [] : ['a', 'b', ...others]);
    });
  }
}

for (const omitted of [['log-ids'], ['log-ids', 'actors/a']]) {
  test(`lost journal: a start without ${omitted} keeps an intact journal`, async (t) => {
    const disk = await new Directory(t.testdir()).crash();
    disk.writeJson('shards.json', { controllers: ['a', 'b', 'c'] });
    const putBack = disk.omit(...omitted);
    t.ok(disk.refused().includes('b'));
    putBack();
    t.same(disk.refused(), []);
  });
}

test('lost journal: a failed rebuild keeps the journal of an absent replica', async (t) => {
  const disk = await new Directory(t.testdir()).crash();
  const groups = [{ nodes: ['a', 'c'], founders: ['a', 'c'] }];
  const rebuild = () => rebuildReplicas(groups, { dataDir: disk.root, fsync: 'always', warn() {} });
  disk.omit('actors/a');
  recoverJournals(disk.actors);
  disk.fault = (name, target) =>
    /^open/.test(name) && /a\.copy/.test(String(target)) ? 'ENOSPC' : undefined;
  t.same(rebuild(), ['a']);
  t.ok(readdirSync(disk.actors).includes('journal.0'));
  disk.fault = () => undefined;
  t.same(rebuild(), []);
  t.same(readdirSync(disk.actors).sort(), ['a', 'b', 'c']);
  t.same(fingerprint(join(disk.actors, 'a')), fingerprint(join(disk.actors, 'c')));
});

test('lost journal: it is deleted only after the removal of its record is durable', async (t) => {
  const disk = await new Directory(t.testdir()).crash();
  rmSync(join(disk.root, RECORD));
  disk.fault = (name, target) =>
    /^open/.test(name) && target === join(disk.root, 'log-ids') ? 'EIO' : undefined;
  t.throws(() => recoverJournals(disk.actors), /injected/);
  disk.fault = () => undefined;
  t.ok(readdirSync(disk.actors).includes('journal.0'));
});

test("lost journal: a corrupt record is kept, and the new one omits other servers' replicas", async (t) => {
  const disk = await new Directory(t.testdir()).crash();
  disk.writeJson('shards.json', { servers: [], origin: 'y', controllers: ['d@x', 'e@z', 'f'] });
  disk.writeJson('server.json', { server: 'x' });
  for (const path of [SEGMENT, RECORD]) disk.inject(path, 'garbage');
  const corrupt = readFileSync(join(disk.root, RECORD));
  recoverJournals(disk.actors);
  t.same(readJournalRecord(disk.journal)?.members.toSorted(), ['a', 'b', 'c', 'd%40x']);
  const retired = join(disk.root, 'retired');
  t.same(
    readdirSync(retired).map((it) => readFileSync(join(retired, it))),
    [corrupt],
  );
});

test('lost journal: the check of a replica does not read a journal', async (t) => {
  const disk = new Directory(t.testdir());
  await disk.write('a', await disk.start());
  // The journal's thread may delete a segment at any time.
  disk.fault = (_, target) => (target === join(disk.root, SEGMENT) ? 'ENOENT' : undefined);
  t.equal(checkReplica(join(disk.actors, 'a')).error, undefined);
  disk.fault = () => undefined;
  await disk.stop();
});

test('lost journal: a journal that is put back counts only after its replay', async (t) => {
  const disk = await new Directory(t.testdir()).crash();
  const putBack = disk.omit(SEGMENT);
  recoverJournals(disk.actors);
  putBack();
  t.equal(checkReplica(join(disk.actors, 'a')).error?.code, 'DATA_MISSING');
  t.same(disk.refused(), []);
});
