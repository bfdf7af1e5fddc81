/** A corrupt or missing journal keeps exactly its members down until they are replaced. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { hardStateRecord } from '../../../actors/raft/records.js';
import { VERSION_FILE, writeVersion } from '../../../src/runtime/storage/data-directory.js';
import { diskJournal } from '../../../src/runtime/storage/disk-journal.js';
import { openDiskLog } from '../../../src/runtime/storage/disk-log.js';
import { checkJournal } from '../../../src/runtime/storage/journal-record.js';
import { recoverJournals } from '../../../src/runtime/storage/journal-recovery.js';
import { checkReplica } from '../../../src/runtime/storage/replica-check.js';
import { retireCorruptReplica } from '../../../src/runtime/storage/retired-files.js';
import type { LogJournal } from '../../../src/runtime/storage/segmented-log.js';
import { rebuildReplicas } from '../../../src/store/replicas/rebuild-replicas.js';
import { diskRecorder } from './disk-recorder.js';
import { FaultyFs } from './faulty-fs.js';
import { type FileFault, fingerprint, injectFault } from './file-faults.js';

const SEGMENT = 'actors/journal.0/00000001.log';
const RECORD = 'log-ids/journal.0.members';
const segmentSizes = { firstBytes: 1024, maxBytes: 1024 };

class Directory extends FaultyFs {
  readonly actors = join(this.root, 'actors');
  readonly thread = diskJournal(this.actors, 0, () => true);

  /** The replicas `a` and `b` share a journal. `c` runs on another thread. */
  async start(version?: number): Promise<LogJournal> {
    writeVersion(join(this.root, VERSION_FILE), version);
    writeFileSync(join(this.root, 'shards.json'), '{}');
    await this.write('c');
    this.thread.join('b', true, () => {});
    await this.write('b');
    return this.thread.join('a', true, () => {});
  }

  /** Leaves the journal as a crash would, with a vote of `a`. */
  async crash(version?: number): Promise<this> {
    const journal = await this.start(version);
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

for (const version of [4, 5]) {
  test(`lost journal: without a valid record, all logs count (version ${version})`, async (t) => {
    const disk = await new Directory(t.testdir()).crash(version);
    if (version === 5) disk.inject(RECORD, 'changed in one bit');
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
  mkdirSync(join(disk.actors, 'a'));
  const log = openDiskLog({ directory: join(disk.actors, 'a'), journal });
  for (let count = 0; count < 70; count++) {
    log.append(new Uint8Array(30_000), 1);
    log.flush();
    await disk.complete((done) => log.settleSoon(done));
    log.settle();
  }
  log.close();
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
