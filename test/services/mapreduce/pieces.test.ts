/** Intermediate files and input splits are read correctly with buffers of any size. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { test } from 'tap';
import { ChunkReader } from '../../../src/services/mapreduce/input/split-reader.js';
import { ByteBlock } from '../../../src/services/mapreduce/sort/byte-block.js';
import { Merge } from '../../../src/services/mapreduce/sort/merge.js';
import { SectionReader } from '../../../src/services/mapreduce/sort/run-reader.js';
import { RunWriter } from '../../../src/services/mapreduce/sort/run-writer.js';

type Pair = readonly [key: Uint8Array, value: Uint8Array];

const bytes = fc.oneof(
  { weight: 8, arbitrary: fc.uint8Array({ maxLength: 8 }) },
  { weight: 1, arbitrary: fc.uint8Array({ minLength: 120, maxLength: 300 }) },
);
const sections = fc.array(fc.array(fc.tuple(bytes, bytes), { maxLength: 20 }), { maxLength: 6 });

const blockOf = (from: Uint8Array): ByteBlock => new ByteBlock(Buffer.from(from));
const sorted = (pairs: readonly Pair[]): Pair[] =>
  [...pairs].sort(([a], [b]) => Buffer.compare(a, b));
/** A slice of a `Buffer` would be a view. */
const copy = (from: Uint8Array, start: number, end: number): Uint8Array =>
  new Uint8Array(from.subarray(start, end));
const shown = (pairs: readonly Pair[]): string[] =>
  pairs.map((pair) => pair.map((it) => Buffer.from(it).toString('hex')).join(':'));

test('sections: sorted runs merge into one sequence with any buffer size', async (t) => {
  const path = join(t.testdir(), 'run');
  await fc.assert(
    fc.property(
      sections,
      fc.array(fc.integer({ min: 1, max: 64 }), { minLength: 6 }),
      (all, sizes) => {
        const writer = new RunWriter(path);
        const files = all.map((pairs, partition) => {
          let previous: Uint8Array = new Uint8Array(0);
          for (const [key, value] of sorted(pairs)) {
            let sharedBytes = 0;
            while (sharedBytes < key.length && key[sharedBytes] === previous[sharedBytes])
              sharedBytes++;
            previous = key;
            const runKey = { block: blockOf(key), keyStart: 0, keyEnd: key.length, sharedBytes };
            writer.write(runKey, blockOf(value), 0, value.length);
          }
          return writer.endSection(partition);
        });
        writer.commit();
        const readers = files.map((file, at) => {
          return new SectionReader({ file, writer: 'm0.1', bufferBytes: sizes[at] as number });
        });
        const merged = new Merge(readers);
        const got: Pair[] = [];
        while (merged.next()) {
          const { bytes } = merged.block;
          const { keyStart, keyEnd, valueStart, valueEnd } = merged;
          got.push([copy(bytes, keyStart, keyEnd), copy(bytes, valueStart, valueEnd)]);
        }
        // A sort that keeps the order of equals gives the order of (section, position).
        assert.deepEqual(shown(got), shown(sorted(all.flatMap(sorted))));
      },
    ),
    { seed: 1, numRuns: 200 },
  );
});

const text = fc.array(fc.constantFrom('a', 'é', '😀', '\n', '\r\n', ' ', 'long'.repeat(20)), {
  maxLength: 40,
});

test('splits: each line is in one part, whole, wherever the file and the buffers are cut', async (t) => {
  const path = join(t.testdir(), 'input');
  await fc.assert(
    fc.property(
      text,
      fc.array(fc.nat(1000)),
      fc.integer({ min: 1, max: 50 }),
      (parts, cuts, size) => {
        const whole = Buffer.from(parts.join(''));
        writeFileSync(path, whole);
        const places = [0, ...cuts.map((cut) => cut % (whole.length + 1)), whole.length];
        places.sort((a, b) => a - b);
        let buffer: Buffer = Buffer.alloc(size);
        const chunks: Buffer[] = [];
        for (const [at, start] of places.slice(0, -1).entries()) {
          const end = places[at + 1] as number;
          const reader = new ChunkReader({ input: 0, file: 'input', path, start, end }, buffer);
          for (let chunk = reader.next(); chunk !== undefined; chunk = reader.next()) {
            assert.equal(chunk.offset, Buffer.concat(chunks).length, 'none is missing before it');
            chunks.push(Buffer.from(chunk.bytes));
          }
          buffer = reader.buffer;
          reader.close();
        }
        assert.ok(Buffer.concat(chunks).equals(whole));
        for (const chunk of chunks.slice(0, -1)) assert.equal(chunk.at(-1), 10, 'whole lines');
      },
    ),
    { seed: 1, numRuns: 400 },
  );
});
