import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  closeSync,
  copyFileSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { test } from 'tap';
import { openDiskLog } from '../../../src/runtime/storage/disk/disk-log.js';
import { NodeFiles } from '../../../src/runtime/storage/disk/node-files.js';
import { type FsyncPolicy, RECORD_BYTES_MAX } from '../../../src/runtime/storage/log/actor-log.js';
import { LOG_ID_BYTES } from '../../../src/runtime/storage/log/log-format.js';
import { SegmentedLog } from '../../../src/runtime/storage/log/segmented-log.js';
import type { ConclaveError } from '../../../src/runtime/support/errors.js';

const SMALL = { firstBytes: 4096, maxBytes: 8192 };
const FIRST = '00000001.log';

function open(directory: string, fsync: FsyncPolicy = 'always'): SegmentedLog {
  return fsync === 'always' ? openDiskLog({ directory, segmentSizes: SMALL }) : hasty(directory);
}

/** Never waits for its disk, not even to say so: for thousands of logs. */
function hasty(directory: string): SegmentedLog {
  const files = new NodeFiles(directory);
  const logId = randomBytes(LOG_ID_BYTES);
  return new SegmentedLog({ files, crc: crc32, logId, segmentSizes: SMALL, fsync: 'never' });
}

/** The records that a restart reads. */
function recordsIn(directory: string, fsync: FsyncPolicy = 'always'): string[] {
  const log = open(directory, fsync);
  try {
    return texts(log.records());
  } finally {
    log.close();
  }
}

function texts(records: Iterable<Uint8Array>): string[] {
  return [...records].map((record) => Buffer.from(record).toString());
}

/** Writes the batches and returns where each of them ends in the first segment. */
function writeBatches(directory: string, batches: readonly (readonly string[])[]): number[] {
  const log = open(directory);
  const ends: number[] = [];
  let token = 0;
  for (const batch of batches) {
    for (const text of batch) log.append(Buffer.from(text), ++token);
    log.sync();
    ends.push(log.stats().writtenBytes);
  }
  log.close();
  return ends;
}

function directoryIn(root: string, name: string): string {
  const path = join(root, name);
  mkdirSync(path);
  return path;
}

function changed(bytes: Buffer, at: number, byte: number): Buffer {
  const copy = Buffer.from(bytes);
  copy[at] = byte;
  return copy;
}

function codeOf(run: () => unknown): { code: string; message: string } {
  try {
    run();
  } catch (error) {
    return { code: (error as ConclaveError).code, message: (error as ConclaveError).message };
  }
  return { code: 'none', message: '' };
}

const BATCHES = [
  ['one'],
  ['two', 'three'],
  ['', 'x'.repeat(40)],
  ['last', 'of all', 'y'.repeat(300)],
];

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

test('disk log: a file truncated at any byte recovers all earlier batches, and appends continue', async (t) => {
  const root = t.testdir();
  const source = directoryIn(root, 'source');
  const ends = writeBatches(source, BATCHES);
  const size = ends.at(-1) as number;
  for (let cut = 512; cut <= size; cut++) {
    const directory = directoryIn(root, `cut-${cut}`);
    copyFileSync(join(source, FIRST), join(directory, FIRST));
    truncateSync(join(directory, FIRST), cut);
    const whole = BATCHES.filter((_, n) => (ends[n] as number) <= cut).flat();
    // The tested behavior does not depend on real syncs, so most rounds skip them.
    const fsync = cut % 32 === 0 ? 'always' : 'never';
    const log = open(directory, fsync);
    const found = texts(log.records());
    log.append(Buffer.from('appended'), 1);
    log.close();
    const later = recordsIn(directory, fsync);
    if (JSON.stringify([found, later]) !== JSON.stringify([whole, [...whole, 'appended']])) {
      t.same({ cut, found, later }, { cut, found: whole, later: [...whole, 'appended'] });
    }
  }
  t.pass(`${size - 512} cuts`);
});

test('disk log: any flipped bit is reported with file and offset, and nothing changes', async (t) => {
  const root = t.testdir();
  const source = directoryIn(root, 'source');
  const ends = writeBatches(source, BATCHES);
  const sound = readFileSync(join(source, FIRST));
  const directory = directoryIn(root, 'flipped');
  const file = join(directory, FIRST);
  writeFileSync(file, sound);
  const fd = openSync(file, 'r+');
  const starts = [0, 512, ...ends];
  let wrong = 0;
  for (let bit = 0; bit < 8 * (ends.at(-1) as number); bit++) {
    const at = bit >>> 3;
    const flipped = (sound[at] as number) ^ (1 << (bit & 7));
    writeSync(fd, Uint8Array.of(flipped), 0, 1, at);
    const { code, message } = codeOf(() => recordsIn(directory));
    const start = starts.filter((offset) => offset <= at).at(-1);
    const isRight =
      code === 'DATA_CORRUPT' &&
      message.includes(`${file} is damaged at byte ${start}:`) &&
      readFileSync(file).equals(changed(sound, at, flipped));
    if (!isRight && ++wrong < 5) t.fail(`bit ${bit} (byte ${at}): ${code} ${message}`);
    writeSync(fd, sound, at, 1, at);
  }
  t.equal(wrong, 0);
  closeSync(fd);
  t.same(recordsIn(directory), BATCHES.flat(), 'the file itself is sound');
});

/** Writes batches until it is killed, and prints the number of durable records after each sync. */
const WRITER = `
  const [module, directory] = process.argv.slice(1);
  const { openDiskLog } = await import(module);
  const log = openDiskLog({ directory, segmentSizes: { firstBytes: 65_536, maxBytes: 262_144 } });
  let count = 0;
  for (const record of log.records()) count = Number(Buffer.from(record.subarray(0, 10)));
  const filler = new Uint8Array(3_000).fill(120);
  for (;;) {
    for (let n = 0; n < 20; n++) {
      log.append([Buffer.from(String(++count).padStart(10)), filler], count);
    }
    log.sync();
    process.stdout.write(count + '\\n');
    await new Promise(setImmediate);
  }`;

test('disk log: synced records survive repeated kills, in order', async (t) => {
  const directory = t.testdir();
  const module = new URL('../../../src/runtime/storage/disk/disk-log.js', import.meta.url).href;
  for (let incarnation = 1; incarnation <= 4; incarnation++) {
    const child = spawn(
      process.execPath,
      ['--input-type=module', '-e', WRITER, '--', module, directory],
      { stdio: ['ignore', 'pipe', 'inherit'] },
    );
    let said = '';
    child.stdout.on('data', (chunk) => {
      said += chunk;
      if (said.length > 100 * incarnation) child.kill('SIGKILL');
    });
    await once(child, 'close');
    const durable = Number(said.slice(0, said.lastIndexOf('\n')).split('\n').at(-1));
    const log = open(directory);
    let count = 0;
    for (const record of log.records()) {
      count++;
      if (Number(Buffer.from(record.subarray(0, 10))) !== count || record.length !== 3010) {
        t.fail(`incarnation ${incarnation}: record ${count} is wrong`);
      }
    }
    log.close();
    t.ok(
      durable > 0 && count >= durable,
      `incarnation ${incarnation}: ${count} of at least ${durable}`,
    );
    t.equal(count % 20, 0, 'batches are whole or not there');
  }
  t.ok(readdirSync(directory).length > 3, 'it went through several segments');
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
