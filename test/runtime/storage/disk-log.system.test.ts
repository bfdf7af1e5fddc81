/** A log on a real disk after every truncation, every flipped bit and repeated kills. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  copyFileSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import type { ConclaveError } from '../../../src/runtime/support/errors.js';
import { FIRST, open, recordsIn, texts } from './small-logs.js';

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
