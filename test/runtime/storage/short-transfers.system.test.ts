/**
 * The files outside the log survive short reads and writes. `failEachCall` tests the same for logs,
 * journals and snapshots.
 */
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Test, test } from 'tap';
import {
  makeProgressBuffer,
  ProgressWriter,
} from '../../../src/services/mapreduce/attempt/attempt-progress.js';
import { takeFingerprint } from '../../../src/services/mapreduce/input/input-fingerprint.js';
import { textsOf } from '../../../src/services/mapreduce/input/input-texts.js';
import { sampleBounds } from '../../../src/services/mapreduce/input/sample.js';
import { readWhole } from '../../../src/services/mapreduce/input/split-reader.js';
import { ByteBlock, textOf } from '../../../src/services/mapreduce/sort/byte-block.js';
import { SectionReader } from '../../../src/services/mapreduce/sort/run-reader.js';
import { RunWriter } from '../../../src/services/mapreduce/sort/run-writer.js';
import { BackupEncoder, verifyFile } from '../../../src/store/backup/backup-file.js';
import { BACKUP_FILE, readPendingRestore } from '../../../src/store/backup/pending-restore.js';
import {
  answerRestoreQuestion,
  copyRestore,
} from '../../../src/store/bootstrap/restore-transfer.js';
import { FaultyFs } from './faulty-fs.js';

const LINES = Array.from({ length: 30_000 }, (_, at) => `line ${at}`);

/** Writes a file on a disk whose later transfers are short. */
function fileWith(t: Test, bytes: Uint8Array, name = 'file') {
  const disk = new FaultyFs(t.testdir());
  const path = join(disk.root, name);
  writeFileSync(path, bytes);
  disk.shortenTransfers();
  return { disk, path, file: path, sizeBytes: bytes.length };
}

test('short transfers: a sorted run is written and read whole', async (t) => {
  const writer = new RunWriter(fileWith(t, Buffer.of()).path);
  for (const line of LINES) {
    const block = new ByteBlock(Buffer.from(line));
    writer.write({ block, keyStart: 0, keyEnd: line.length, sharedBytes: 0 }, block, 0, 1);
  }
  const file = writer.endSection(0);
  writer.commit();
  const reader = new SectionReader({ file, writer: 'm0.1', bufferBytes: 10_000 });
  const keys: string[] = [];
  while (reader.next()) keys.push(textOf(reader.block, reader.keyStart, reader.keyEnd));
  t.ok(keys.join() === LINES.join());
});

test('short transfers: an input has the same fingerprint and the same text', async (t) => {
  const bytes = Buffer.from(LINES.join('\n'));
  const { disk, path } = fileWith(t, bytes);
  const fd = openSync(path, 'r');
  t.teardown(() => closeSync(fd));
  const fingerprint = takeFingerprint(fd, 1);
  t.ok(
    readWhole({ input: 0, file: path, path, start: 0, end: bytes.length, fingerprint }).equals(
      bytes,
    ),
  );
  disk.transfer = (length) => length;
  t.strictSame(takeFingerprint(fd, 1), fingerprint);
});

test('short transfers: an input is converted whole', async (t) => {
  const input = fileWith(t, Buffer.from(`\ufeff${LINES.join('\r')}`, 'utf16le'));
  const [text] = await textsOf([input], { directory: input.disk.root });
  t.ok(readFileSync(text?.path ?? '', 'utf8') === LINES.join('\n'));
});

test('short transfers: a line feed at the end of an input prevents its conversion', async (t) => {
  const input = fileWith(t, Buffer.from(`${LINES.join('\r')}\n`));
  input.disk.transfer = (length) => Math.min(length, 1000);
  t.match(await textsOf([input], { directory: input.disk.root }), [{ path: input.path }]);
});

test('short transfers: the samples of an input give the same partitions', async (t) => {
  const input = fileWith(
    t,
    Buffer.from(
      LINES.slice(0, 200)
        .map((it) => it.padEnd(150))
        .join('\n'),
    ),
  );
  input.disk.transfer = (length) => length;
  const bounds = sampleBounds([input], 2);
  input.disk.transfer = (length) => Math.min(length, 100);
  t.strictSame(sampleBounds([input], 2), bounds);
});

test('short transfers: the position of an attempt is saved whole', async (t) => {
  const { path } = fileWith(t, Buffer.of());
  const buffer = makeProgressBuffer();
  const progress = new ProgressWriter(buffer);
  progress.keepPositionIn(path);
  progress.beginRecord(7);
  progress.close();
  t.ok(readFileSync(path).equals(new Uint8Array(buffer)));
});

test('short transfers: a backup is verified, and copied to another server', async (t) => {
  const encoder = new BackupEncoder();
  const header = { content: 'kv', shards: 1, isSharded: false, versionFloor: 0 };
  const bytes = Buffer.concat([
    encoder.begin({ ...header, createdMs: 0, unixMicros: 0, lagMicros: 0 }),
    encoder.shard(),
    ...encoder.data(Buffer.from(LINES.join())),
    ...encoder.end(),
  ]);
  const { disk, path } = fileWith(t, bytes, BACKUP_FILE);
  const { info } = await verifyFile(path);
  const other = join(disk.root, 'other');
  mkdirSync(other);
  const ask = async (question: object) => ({
    ...(await answerRestoreQuestion(disk.root, { ...question })),
  });
  const copy = () => copyRestore(other, { version: 1, ...header, ...info }, ask, undefined);
  let renameCount = 0;
  disk.fault = (call) => (call.startsWith('rename') && ++renameCount === 2 ? 'ENOSPC' : undefined);
  await t.rejects(copy(), { code: 'ENOSPC' });
  t.equal(readPendingRestore(other), undefined, 'the server can start after a failed copy');
  await copy();
  t.ok(readFileSync(join(other, BACKUP_FILE)).equals(bytes));
});
