/** The backup format: a valid file is read back, and no damaged file is accepted. */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { test } from 'tap';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import type { ConclaveError } from '../../../src/runtime/support/errors.js';
import {
  BackupEncoder,
  BackupReader,
  type BackupStream,
  verifyFile,
} from '../../../src/store/backup/backup-file.js';
import { restore, verifyBackup } from '../../../src/store/backup/restore.js';
import { saveBackup } from '../../../src/store/backup/save-backup.js';

const WATERMARKS = { unixMicros: 0, lagMicros: 0, versionFloor: 0 };
const HEADER = { content: 'kv', isSharded: true, createdMs: 0, ...WATERMARKS };

/** Each attempt is a list of shards. */
function fileOf(...attempts: readonly (readonly string[])[]): Buffer {
  const encoder = new BackupEncoder();
  const pieces = attempts.flatMap((shards) => [
    encoder.begin({ ...HEADER, shards: 2 }),
    ...shards.flatMap((it) => [encoder.shard(), ...encoder.data(Buffer.from(it))]),
  ]);
  return Buffer.concat([...pieces, ...encoder.end()]);
}

/** Returns the error code, or `valid`. */
function verdictOn(path: string, bytes: Uint8Array): string {
  writeFileSync(path, bytes);
  const reader = new BackupReader(path);
  try {
    for (const _ of reader.verify());
    return 'valid';
  } catch (error) {
    return (error as ConclaveError).code;
  } finally {
    reader.close();
  }
}

test('backup file: every truncation, flipped byte and added byte is refused', async (t) => {
  const path = join(t.testdir(), 'file');
  const file = fileOf(['a', 'b']);
  const verdicts = (change: (at: number) => Uint8Array) => {
    return new Set([...file.keys()].map((at) => verdictOn(path, change(at))));
  };
  t.equal(verdictOn(path, file), 'valid');
  t.same(
    verdicts((at) => file.subarray(0, at)),
    new Set(['DATA_CORRUPT']),
  );
  t.same(
    verdicts((at) => file.map((byte, place) => (place === at ? byte ^ (1 << (at % 8)) : byte))),
    new Set(['INPUT', 'DATA_VERSION', 'DATA_CORRUPT']),
  );
  t.equal(verdictOn(path, Buffer.concat([file, Buffer.of(0)])), 'DATA_CORRUPT');
});

test('backup file: only the last attempt counts', async (t) => {
  const path = join(t.testdir(), 'file');
  writeFileSync(path, fileOf(['abandoned'], ['a', 'b']));
  const { offsets } = await verifyFile(path);
  const reader = new BackupReader(path);
  const shards = offsets.map((at) => Array.from(reader.shardAt(at), String).join(''));
  reader.close();
  t.same(shards, ['a', 'b']);
});

test('backup file: from cluster version 7, the file has the version of its data', async (t) => {
  const path = join(t.testdir(), 'file');
  const header = { ...HEADER, shards: 0 };
  for (const [clusterVersion, fileVersion, verdict] of [
    [6, 1, 'valid'],
    [7, 7, 'valid'],
    [CLUSTER_VERSION + 1, CLUSTER_VERSION + 1, 'DATA_VERSION'],
  ] as const) {
    const encoder = new BackupEncoder();
    const file = Buffer.concat([encoder.begin(header, clusterVersion), ...encoder.end()]);
    t.same([file.readUInt32LE(8), verdictOn(path, file)], [fileVersion, verdict]);
  }
  const encoder = new BackupEncoder();
  encoder.begin(header, 6);
  t.throws(() => encoder.begin(header, 7), { code: 'BUSY' }, 'a later attempt has newer data');
});

test('restore: a damaged file or a used directory is refused, and nothing is written', async (t) => {
  const root = t.testdir();
  const [from, dataDir] = [join(root, 'file'), join(root, 'data')];
  writeFileSync(from, fileOf(['a', 'b']).subarray(0, -1));
  await t.rejects(restore({ from, dataDir }), { code: 'DATA_CORRUPT', message: /truncated/ });
  t.notOk(existsSync(dataDir));
  writeFileSync(from, fileOf(['a', 'b']));
  mkdirSync(dataDir);
  writeFileSync(join(dataDir, 'notes'), 'mine');
  await t.rejects(restore({ from, dataDir }), { code: 'USAGE', message: /is not empty/ });
  t.same(readdirSync(dataDir), ['notes']);
  t.equal(readFileSync(join(dataDir, 'notes'), 'utf8'), 'mine');
});

test('restore: it names a gzip, RDB or AOF file, and says what to do', async (t) => {
  const root = t.testdir();
  const [path, dataDir] = [join(root, 'file'), join(root, 'data')];
  for (const [bytes, message] of [
    [gzipSync(fileOf(['a', 'b'])), /compressed with gzip.*gunzip/],
    ['REDIS0010', /RDB file.*from-redis\.md/],
    ['VALKEY080', /RDB file.*from-redis\.md/],
    ['*2\r\n$6\r\nSELECT\r\n', /AOF.*from-redis\.md/],
    ['REDISTRIBUTION', /conclave admin backup/],
  ] as const) {
    writeFileSync(path, bytes);
    for (const from of [path, Readable.from([bytes])]) {
      await t.rejects(restore({ from, dataDir }), { code: 'INPUT', message });
    }
  }
  t.notOk(existsSync(dataDir));
});

test('restore: a stream needs no temporary directory, and a bad one leaves nothing', async (t) => {
  const root = t.testdir({ empty: {} });
  const missing = join(root, 'missing');
  t.intercept(process, 'env', { value: { ...process.env, TMPDIR: missing, TEMP: missing } });
  const file = fileOf(['a', 'b']);
  const bytewise = (bytes: Buffer) => Readable.from([...bytes].map((byte) => Buffer.of(byte)));
  t.match(await verifyBackup({ from: bytewise(file) }), { sizeBytes: file.length });
  for (const dataDir of [join(root, 'empty'), join(root, 'new')]) {
    for (const bytes of [file.subarray(0, -1), Buffer.concat([file, Buffer.of(0)])]) {
      await t.rejects(restore({ from: bytewise(bytes), dataDir }), { code: 'DATA_CORRUPT' });
    }
  }
  t.same(readdirSync(root, { recursive: true }), ['empty']);
  const endless = () => new Readable({ read: () => {} });
  const other = endless();
  other.push('a file of another kind');
  await t.rejects(verifyBackup({ from: other }), /is not a Conclave backup/);
  const abort = new AbortController();
  const stalled = verifyBackup({ from: endless(), signal: abort.signal });
  abort.abort();
  await t.rejects(stalled, { code: 'INTERRUPTED' });
  await restore({ from: Readable.from([file]), dataDir: join(root, 'new') });
  t.same(readFileSync(join(root, 'new', 'restore.backup')), file);
});

test('restore: it warns if the clock is behind the time of the backup', async (t) => {
  const encoder = new BackupEncoder();
  const header = { ...HEADER, shards: 1, createdMs: Date.parse('2200-01-01') };
  const from = Readable.from([encoder.begin(header), encoder.shard(), ...encoder.end()]);
  const warnings = t.capture(process, 'emitWarning');
  await restore({ from, dataDir: join(t.testdir(), 'data') });
  t.match(warnings.args(), [[/clock .* is behind .*2200-01-01/, { code: 'CONCLAVE_CLOCK' }]]);
});

test('backup: it replaces only an empty file, or a backup with its id or with none', async (t) => {
  async function* backupOf(ids: object, version = CLUSTER_VERSION): BackupStream {
    const encoder = new BackupEncoder();
    yield encoder.begin({ ...HEADER, shards: 0, ...ids }, version);
    return yield* encoder.end();
  }
  const bytesOf = async (ids: object, version?: number) => {
    return Buffer.concat(await Readable.from(backupOf(ids, version)).toArray());
  };
  const [a, cluster] = [{ store: 'a' }, { cluster: 'c' }];
  const folder = t.testdir();
  const path = join(folder, 'file');
  for (const [existing, ids, refusal] of [
    [Buffer.of(), a, undefined],
    [await bytesOf({}, 6), a, undefined],
    [await bytesOf(a), a, undefined],
    [(await bytesOf(a)).subarray(0, -1), a, undefined],
    [await bytesOf(cluster, 6), cluster, undefined],
    [await bytesOf(a), { store: 'b' }, /backup of another store/],
    [await bytesOf(a), {}, /backup of another store/],
    [await bytesOf(cluster, 6), a, /backup of another store/],
    [await bytesOf({}, CLUSTER_VERSION + 1), a, /not a backup that this release can read/],
    [(await bytesOf(a)).subarray(0, 30), a, /not a backup/],
    [gzipSync(await bytesOf(a)), a, /not a backup/],
    [Buffer.from('notes'), a, /not a backup.*choose another name/],
  ] as const) {
    writeFileSync(path, existing);
    const saved = saveBackup(backupOf(ids), path);
    await (refusal ? t.rejects(saved, { code: 'OUTPUT', message: refusal }) : saved);
    t.ok(readFileSync(path).equals(refusal ? existing : await bytesOf(ids)));
    t.same(readdirSync(folder), ['file']);
  }
});
