import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { openDiskLog } from '../../../src/runtime/storage/disk/disk-log.js';
import { RECORD_BYTES_MAX } from '../../../src/runtime/storage/log/actor-log.js';
import { FIRST, open, recordsIn, texts } from './small-logs.js';

test('disk log: a restart recovers all records in order, and appends continue', async (t) => {
  const directory = t.testdir();
  const log = open(directory);
  t.equal(log.append([Buffer.from('a'), Buffer.from('b')], 5), 1, 'the first sequence is 1');
  t.equal(log.append(Buffer.from('c'), 6), 2);
  t.equal(log.sync(), 6, 'a sync reports the last token');
  t.equal(log.sync(), 6, 'a sync with nothing to do changes nothing');
  t.equal(log.stats().syncCount, 1);
  log.close();
  t.same(recordsIn(directory), ['ab', 'c']);
  const next = open(directory);
  t.equal(next.append(Buffer.from('d'), 1), 3, 'unread records are still counted');
  next.close();
  t.same(recordsIn(directory), ['ab', 'c', 'd']);
  t.same(readdirSync(directory), [FIRST], 'no temporary file is left');
});

test('disk log: records span many segments, and old segments can be deleted', async (t) => {
  const directory = t.testdir();
  const log = open(directory);
  const written: string[] = [];
  for (let n = 1; n <= 300; n++) {
    written.push(`${n}:${'z'.repeat((n * 37) % 500)}`);
    log.append(Buffer.from(written.at(-1) as string), n);
    if (n % 3 === 0) log.sync();
  }
  written.push('h'.repeat(20_000));
  log.append(Buffer.from(written.at(-1) as string), 301);
  log.close();
  t.ok(readdirSync(directory).length > 8);
  t.same(recordsIn(directory), written);

  const again = open(directory);
  const before = again.firstSequence();
  t.ok(again.truncateBefore(200, 1), 'one segment at a time, and there are more');
  t.ok(again.firstSequence() > before);
  t.notOk(again.truncateBefore(200));
  const first = again.firstSequence();
  t.ok(first > 150 && first <= 200, `the oldest record left is ${first}`);
  again.truncateBefore(10_000);
  t.equal(again.firstSequence(), 301, 'the segment in use stays');
  again.close();
  t.same(recordsIn(directory), written.slice(300));
});

test('disk log: a segment that was not preallocated grows ahead of small batches', async (t) => {
  const directory = t.testdir();
  const segmentSizes = { firstBytes: 2 * 1024 * 1024, maxBytes: 4 * 1024 * 1024 };
  const log = openDiskLog({ directory, segmentSizes });
  let token = 0;
  const write = (text: string): number => {
    log.append(Buffer.from(text), ++token);
    log.sync();
    return statSync(join(directory, '00000002.log'), { throwIfNoEntry: false })?.size ?? 0;
  };
  const large = 'l'.repeat(1.5 * 1024 * 1024);
  t.equal(write(large), 0, 'the first segment has free space');
  const written = write(large);
  const grown = write('a');
  t.ok(grown > written + 100_000, `from ${written} to ${grown} bytes`);
  for (let n = 0; n < 100; n++) t.equal(write('b'), grown, 'it overwrites what is there');
  log.close();
  const [first, second, ...others] = recordsIn(directory);
  t.ok(first === large && second === large);
  t.same(others, ['a', ...'b'.repeat(100)]);
});

test('disk log: appends of any size during a background sync wait for the next one', async (t) => {
  const root = t.testdir();
  for (const sizeBytes of [1, RECORD_BYTES_MAX]) {
    const directory = join(root, `${sizeBytes}`);
    mkdirSync(directory);
    const log = open(directory);
    t.teardown(() => log.close());
    t.same(texts(log.records()), []);
    log.append(Uint8Array.of(1), 1);
    log.flush();
    const synced = new Promise<void>((resolve) => log.settleSoon(resolve));
    for (const token of [2, 3, 4]) log.append(new Uint8Array(sizeBytes), token);
    t.throws(() => log.settle(), /during a background sync/);
    await synced;
    t.equal(log.settle(), 1);
  }
});
