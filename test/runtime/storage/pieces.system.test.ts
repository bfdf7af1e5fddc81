/** Logs and snapshots return the same data however their writes and reads are split. */
import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import * as fc from 'fast-check';
import { test } from 'tap';
import { openDiskLog } from '../../../src/runtime/storage/disk/disk-log.js';
import { NodeFiles } from '../../../src/runtime/storage/disk/node-files.js';
import { WriteBehind } from '../../../src/runtime/storage/disk/write-behind.js';
import { SNAPSHOT_NAME, StoredSnapshots } from '../../../src/runtime/storage/log/snapshot-files.js';
import { inPieces } from '../../pieces.js';

function content(sizeBytes: number, salt: number): Uint8Array {
  return Uint8Array.from({ length: sizeBytes }, (_, at) => at * 31 + (at >> 8) + salt * 7);
}

/** A number is the size of a record. */
const turns = fc.array(
  fc.oneof(
    { weight: 12, arbitrary: fc.nat(300) },
    { weight: 2, arbitrary: fc.constantFrom(4096, 9000, 70_000) },
    { weight: 5, arbitrary: fc.constant('sync') },
    { weight: 1, arbitrary: fc.constantFrom('restart', 'truncate') },
  ),
  { maxLength: 80, size: 'max' },
);

test('disk log: records are read back in order after any batching and restarts', async (t) => {
  const root = t.testdir();
  await fc.assert(
    fc.property(turns, fc.iterator(fc.nat(200), { minLength: Infinity }), (all, cuts) => {
      const directory = mkdtempSync(join(root, 'log-'));
      const segmentSizes = { firstBytes: 4096, maxBytes: 8192 };
      const open = () => openDiskLog({ directory, segmentSizes, fsync: 'never' });
      let log = open();
      const written: Uint8Array[] = [];
      for (const [token, turn] of all.entries()) {
        if (typeof turn === 'number') {
          const record = content(turn, token);
          written.push(record);
          // In parts of memory that is used again.
          const cut = Math.min(turn, cuts.next().value as number);
          const parts = [record.slice(0, cut), record.slice(cut)];
          log.append(parts, token + 1);
          for (const part of parts) part.fill(255);
        } else if (turn === 'sync') log.sync();
        else if (turn === 'truncate') log.truncateBefore(1 + (written.length >> 1));
        else {
          log.sync();
          log.close();
          log = open();
        }
      }
      log.sync();
      log.close();
      const next = open();
      const first = next.firstSequence();
      const records = [...next.records()];
      next.close();
      assert.equal(first - 1 + records.length, written.length);
      for (const [at, record] of records.entries()) {
        const isSame = Buffer.compare(record, written[first - 1 + at] as Uint8Array) === 0;
        assert.ok(isSame, `record ${first + at}`);
      }
    }),
    { seed: 1, numRuns: 20 },
  );
});

test('snapshot files: chunks written inline or in the background can be read in any other sizes', async (t) => {
  const snapshots = new StoredSnapshots({
    files: new NodeFiles(t.testdir(), SNAPSHOT_NAME),
    crc: crc32,
    randomId: () => content(8, 1),
    blockBytes: 64,
    writeBehind: (path) => new WriteBehind(path),
  });
  const cuts = fc.iterator(fc.nat(150), { minLength: Infinity });
  await fc.assert(
    fc.property(fc.nat(2000), fc.boolean(), cuts, async (sizeBytes, inBackground, lengths) => {
      const bytes = content(sizeBytes, sizeBytes);
      const writer = snapshots.create(inBackground);
      for (const piece of inPieces(bytes, lengths)) writer.append(piece);
      writer.end();
      await new Promise<void>((resolve) => {
        if (!writer.whenWritten(resolve)) resolve();
      });
      const file = writer.finish();
      const source = snapshots.open(file);
      const pieces: Uint8Array[] = [];
      for (let at = 0; at < sizeBytes; at += (pieces.at(-1) as Uint8Array).length) {
        pieces.push(source.read(at, 1 + (lengths.next().value as number)));
      }
      source.close();
      snapshots.keepOnly([]);
      assert.ok(Buffer.concat(pieces).equals(bytes));
    }),
    { seed: 1, numRuns: 40 },
  );
  t.end();
});
