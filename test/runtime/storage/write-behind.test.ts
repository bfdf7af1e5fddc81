import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { WriteBehind } from '../../../src/runtime/storage/disk/write-behind.js';

const BLOCK_BYTES = 1000;

function blockOf(byte: number): Uint8Array {
  return new Uint8Array(BLOCK_BYTES).fill(byte);
}

test('write-behind: data queued during a write lands at the right offset, and its memory is freed', async (t) => {
  const path = join(t.testdir(), 'file');
  closeSync(openSync(path, 'w'));
  const file = new WriteBehind(path);
  for (let at = 1; at <= 20; at++) file.write(at * BLOCK_BYTES, blockOf(at));
  // The head of a file comes last.
  file.write(0, blockOf(99));
  await new Promise<void>((resolve) => t.ok(file.whenWritten(resolve), 'it is not done at once'));
  const bytes = readFileSync(path);
  t.equal(bytes.byteLength, 21 * BLOCK_BYTES);
  const heads = Array.from({ length: 21 }, (_, at) => bytes[at * BLOCK_BYTES]);
  t.same(heads, [99, ...Array.from({ length: 20 }, (_, at) => at + 1)]);
  t.notOk(file.whenWritten(() => {}));
  const block = blockOf(7);
  t.equal(file.write(21 * BLOCK_BYTES, block).byteLength, BLOCK_BYTES, 'to be written over');
  await new Promise<void>((resolve) => file.whenWritten(resolve));
  t.equal(readFileSync(path)[21 * BLOCK_BYTES], 7);
  file.close();
});
