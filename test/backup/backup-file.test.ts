/** The backup format: a valid file is read back, and no damaged file is accepted. */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { BackupEncoder, BackupReader, verifyFile } from '../../src/backup/backup-file.js';
import { restore } from '../../src/backup/restore.js';
import type { ConclaveError } from '../../src/support/errors.js';

const HEADER = { content: 'kv', isSharded: true, createdMs: 0, unixMicros: 0, lagMicros: 0 };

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
