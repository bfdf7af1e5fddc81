/** The radix sort and the merges agree with a plain stable sort, for keys of every shape. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'tap';
import type { App } from '../../../src/services/mapreduce/app.js';
import { loadApp } from '../../../src/services/mapreduce/app-loader.js';
import { ByteBlock } from '../../../src/services/mapreduce/sort/byte-block.js';
import { Merge } from '../../../src/services/mapreduce/sort/merge.js';
import {
  PairBuffer,
  type PairBufferOptions,
} from '../../../src/services/mapreduce/sort/pair-buffer.js';
import { runEngine, scratchDirectory, writeInputs } from './engine.js';

/** As doubles, these bytes are a signaling NaN. All strings here have one byte per character. */
const NAN = '\x01\0\0\0\0\0\xf0\x7f';
const PIECES = ['\0', '\x01', 'a', 'b', '\x7f', '\x80', '\xff', NAN, 'long'.repeat(20)];

function makeBuffer(options: Partial<PairBufferOptions> = {}): PairBuffer {
  const partitioning = { partitions: 1, partitionOf: () => 0, hasRanges: false };
  return new PairBuffer({
    ...partitioning,
    capacityBytes: 1 << 20,
    onFull: assert.fail,
    spare: undefined,
    ...options,
  });
}

test('sorting: equal keys keep their order, and each key knows its common prefix', async () => {
  const keys = fc.array(fc.constantFrom(...PIECES), { maxLength: 5 }).map((it) => it.join(''));
  const runs = fc.array(fc.array(keys, { maxLength: 150, size: 'max' }), { maxLength: 5 });
  const property = fc.property(keys, runs, (prefix, all) => {
    const expected: [key: string, value: string][] = [];
    const streams = all.map((run) => {
      const buffer = makeBuffer();
      for (const key of run.map((it) => prefix + it)) {
        const value = String(expected.length);
        buffer.addBytes(new ByteBlock(Buffer.from(key, 'latin1')), 0, key.length, value);
        expected.push([key, value]);
      }
      return buffer.sorted()(0);
    });
    const merge = new Merge(streams);
    const text = (start: number, end: number) => merge.block.bytes.toString('latin1', start, end);
    let previous = '';
    for (const [key, value] of expected.sort(([a], [b]) => Number(a > b) - Number(a < b))) {
      assert.ok(merge.next());
      assert.equal(text(merge.keyStart, merge.keyEnd), key);
      assert.equal(text(merge.valueStart, merge.valueEnd), value);
      let shared = 0;
      while (shared < key.length && key[shared] === previous[shared]) shared++;
      assert.equal(merge.sharedBytes, shared);
      previous = key;
    }
    assert.ok(!merge.next() && !merge.next());
  });
  await fc.assert(property, { seed: 1, numRuns: 60 });
});

test('sorting: a full buffer is sorted within its capacity, and loses no pair', async (t) => {
  let pairs = 0;
  const onFull = (): void => {
    for (const stream = buffer.sorted()(0); stream.next();) pairs++;
    buffer.clear();
  };
  const buffer = makeBuffer({ capacityBytes: 1001, onFull });
  for (let i = 0; i < 2000; i++) buffer.addText('語'.repeat(i % 7), '語'.repeat(i % 3));
  onFull();
  t.same([pairs, buffer.block.bytes.length], [2000, 1001]);
});

test('sorting: repeated pairs all reach reduce, in their order', async (t) => {
  const directory = scratchDirectory(t);
  const inputs = writeInputs(directory, ['', '']);
  // The stretches fill the table, exceed a stored count, and finally turn the table off.
  const stretches = [
    ['', 900],
    ['ÿ', 66_000],
    ['1', 9],
    ['2', 1],
    ['1', 9],
  ] as const;
  const pairs = stretches.flatMap(([value, length]) =>
    Array.from({ length }, (_, i) => [value === '' && i % 3 === 0 ? `k${i}` : '', value] as const),
  );
  const expected = new Map(pairs.map(([key]) => [key, [] as string[]]));
  for (const [key, value] of [...pairs, ...pairs]) expected.get(key)?.push(value);
  const reduce: App['reduce'] = (key, values) =>
    String(values.join() === expected.get(key)?.join());
  const app: App = { name: 'app', map: () => pairs, reduce, granularity: 'files', output: 'pairs' };
  const { lines, spills } = await runEngine({ app, inputs, directory, job: { memoryBytes: 8192 } });
  t.equal(lines.filter((line) => line.endsWith(' true')).length, expected.size);
  t.ok(spills > 0 && spills < 10, `the repeats take little space: ${spills} spills`);
});

const SHAPES: Readonly<Record<string, readonly [count: number, line: (n: number) => string]>> = {
  'huge lines with a common prefix': [40, (n) => 'x'.repeat(40_000) + n],
  'lines that are prefixes of each other': [300, (n) => 'a'.repeat(n % 300)],
  'duplicates and empty lines': [1000, (n) => 'b'.repeat(n % 3)],
  'invalid UTF-8': [500, (n) => `${PIECES[n % 9]}\xc3\xa9${NAN}${PIECES[n % 7]}${NAN}`],
};

test('sort: the output is in byte order, with any memory limit and line ending', async (t) => {
  const directory = scratchDirectory(t);
  const app = await loadApp({ type: 'builtin', name: 'sort' }, {});
  for (const [shape, [count, line]] of Object.entries(SHAPES)) {
    const lines = Array.from({ length: count }, (_, i) => line((i * 7919) % 1009));
    const text = lines.map((it, i) => it + (i % 2 === 0 ? '\n' : '\r\n')).join('');
    const inputs = writeInputs(directory, [Buffer.from(text, 'latin1')]);
    const expected = Buffer.from(`${lines.sort().join('\n')}\n`, 'latin1');
    for (const memoryBytes of [16_384, 4 << 20]) {
      const job = { memoryBytes };
      const { bytes } = await runEngine({ app, inputs, directory, job });
      t.ok(bytes.equals(expected), `${shape}, in ${memoryBytes} bytes`);
    }
  }
});
