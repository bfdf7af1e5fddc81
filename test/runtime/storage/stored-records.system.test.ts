import { randomBytes } from 'node:crypto';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import * as fc from 'fast-check';
import { test } from 'tap';
import { NodeFiles } from '../../../src/runtime/storage/disk/node-files.js';
import { LOG_ID_BYTES } from '../../../src/runtime/storage/log/log-format.js';
import { SegmentedLog } from '../../../src/runtime/storage/log/segmented-log.js';

const SIZES = { firstBytes: 4096, maxBytes: 8192 };

function open(directory: string): SegmentedLog {
  const files = new NodeFiles(directory);
  const logId = randomBytes(LOG_ID_BYTES);
  return new SegmentedLog({ files, crc: crc32, logId, segmentSizes: SIZES, fsync: 'never' });
}

/** Record n has its number, and as many bytes as follow from it. */
function recordOf(number: number): Buffer {
  return Buffer.from(`${number} `.padEnd((number * 7919) % 900, '.'));
}

function numbersIn(records: Iterable<Uint8Array>): number[] {
  return Array.from(records, (record) => {
    const number = Number.parseInt(Buffer.from(record).toString(), 10);
    return recordOf(number).equals(record) ? number : Number.NaN;
  });
}

const range = (from: number, to: number): number[] =>
  Array.from({ length: Math.max(0, to + 1 - from) }, (_, at) => from + at);

test('stored records: any record can be reread, including those from before a restart', async (t) => {
  // A directory for each run: the log of the last may still be removing a file from its own.
  const root = t.testdir();
  const step = fc.record({ batch: fc.integer({ min: 1, max: 30 }), isLast: fc.boolean() });
  await fc.assert(
    fc.property(
      fc.array(step, { minLength: 1, maxLength: 30 }),
      fc.nat(),
      fc.nat(),
      (steps, a, b) => {
        const directory = mkdtempSync(join(root, 'run-'));
        let log = open(directory);
        let last = [...log.records()].length;
        for (const { batch, isLast } of steps) {
          for (let left = batch; left > 0; left--) {
            t.equal(log.archive.position, ++last);
            log.append(recordOf(last), last);
          }
          if (log.archive.has(last)) return false;
          log.sync();
          if (!log.archive.has(last) || log.archive.has(last + 1)) return false;
          if (!isLast || last % 2 === 0) continue;
          log.close();
          log = open(directory);
          for (const record of log.records()) {
            const [number] = numbersIn([record]);
            if (log.archive.position !== number || !log.archive.has(number)) return false;
          }
        }
        const from = 1 + (a % last);
        const to = from + (b % (last + 1 - from));
        const found = numbersIn(log.archive.read(from, to));
        log.truncateBefore(from);
        const left = numbersIn(log.archive.read(1, last));
        const isWhole = String(left) === String(range(log.firstSequence(), last));
        log.close();
        return isWhole && String(found) === String(range(from, to));
      },
    ),
    { numRuns: 40 },
  );
});

test('stored records: a log that is never reread still frees the positions of dropped records', (t) => {
  const log = open(t.testdir({}));
  t.teardown(() => log.close());
  for (const number of range(1, 2000)) {
    const sequence = log.append(recordOf(number), number);
    log.sync();
    log.truncateBefore(sequence - 20);
  }
  t.ok(log.archive.markCount <= 4, `${log.archive.markCount} places, of a hundred segments`);
  t.same(numbersIn(log.archive.read(1985, 2000)), range(1985, 2000));
  t.end();
});
