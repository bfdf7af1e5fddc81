/** Compressed input is read completely or rejected, both as a whole file and as a stream. */
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { test } from 'tap';
import { type Compression, detectCompression } from '../../../src/runtime/text/compression.js';
import { decodeText, loadEncoding } from '../../../src/runtime/text/text-encoding.js';
import { ZstdFrameSplitter } from '../../../src/runtime/text/zstd-frames.js';

const FORMATS = { gzip: gzipSync, zstd: zstdCompressSync };

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');
const LARGE = Array.from({ length: 30_000 }, (_, n) => `${Math.imul(n, 2654435761)}\n`).join('');
/** A skippable frame, a raw and an RLE block, an empty frame with a checksum, a 4-byte size. */
const FRAMES = [
  hex('532a4d18 02000000 ffff'),
  hex('28b52ffd 00 58 100000 6162 1b0000 63'),
  hex('28b52ffd 24 00 010000 99e9d851'),
  hex('28b52ffd a0 01000000 090000 64'),
];

function cut(file: Buffer, size: number): Buffer[] {
  const length = Math.ceil(file.length / size);
  return Array.from({ length }, (_, index) => file.subarray(index * size, (index + 1) * size));
}

/** Every way of reading the file: whole, and streamed in chunks of several sizes. */
function readers(file: Buffer): (() => Promise<string>)[] {
  const compression = detectCompression(file) as Compression;
  const sizes = file.length < 1000 ? [1, 1000] : [4099, 1 << 20];
  return [
    async () => String(compression.decompress(file, 1e7)),
    ...sizes.map((size) => async () => {
      return String(await buffer(compression.stream(Readable.from(cut(file, size)))));
    }),
  ];
}

for (const [format, pack] of Object.entries(FORMATS)) {
  test(`${format}: all parts of a concatenated file are read`, async (t) => {
    for (const texts of [
      ['a\n', '', 'b\n'],
      [LARGE, 'a\n', LARGE],
    ]) {
      const file = Buffer.concat(texts.map((text) => pack(text)));
      for (const read of readers(file)) t.ok((await read()) === texts.join(''));
    }
    const twice = Buffer.concat([pack('123456'), pack('123456')]);
    t.throws(() => decodeText(twice, { bytesMax: 10 }), 'the limit applies to the sum');
  });

  test(`${format}: a truncated file and trailing data are rejected`, async (t) => {
    const [part, large] = [pack('one fish\n'), pack(LARGE)];
    const two = Buffer.concat([part, part]);
    const files = [
      ...Array.from({ length: two.length - 4 }, (_, n) => two.subarray(0, n + 4)),
      large.subarray(0, large.length >> 1),
      Buffer.concat([part, Buffer.from('plain text\n')]),
      Buffer.concat([part, Buffer.alloc(1), part]),
      Buffer.concat([large, Buffer.alloc(10_000), large]),
    ].filter((file) => file.length !== part.length);
    for (const file of files) {
      for (const read of readers(file)) await assert.rejects(read, `${file.length} bytes`);
    }
    t.pass(`${files.length} files`);
  });
}

test('gzip: zero padding at the end is allowed', async (t) => {
  for (const text of ['a\n', LARGE]) {
    const file = Buffer.concat([gzipSync(text), Buffer.alloc(text.length)]);
    for (const read of readers(file)) t.ok((await read()) === text);
  }
});

test('zstd: frames of every layout are found, wherever the chunks end', async (t) => {
  const file = Buffer.concat(FRAMES);
  for (let size = 1; size <= file.length; size++) {
    const splitter = new ZstdFrameSplitter();
    const pieces = cut(file, size).flatMap((chunk) => [...splitter.split(chunk)]);
    splitter.end();
    const found = pieces.map(
      (it) => Buffer.from(it.bytes).toString('hex') + (it.isLast ? ' ' : ''),
    );
    assert.equal(found.join(''), FRAMES.map((frame) => `${frame.toString('hex')} `).join(''));
  }
  for (const read of readers(file)) t.equal(await read(), 'abcccd');
});

test('compressed files: naming an encoding never reads them as text', async (t) => {
  const options = { bytesMax: 1000, encoding: await loadEncoding('windows-1252') };
  const heads = ['425a6839314159265359', 'fd377a585a00', '04224d18', '1f9d90', '504b0304'];
  for (const head of heads) t.throws(() => decodeText(hex(head), options), /decompress it/, head);
  t.equal(decodeText(gzipSync(gzipSync('nested')), options), 'nested');
});
