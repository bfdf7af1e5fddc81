/**
 * Decompresses gzip and zstd. A file may consist of several members or frames, as `cat a.gz b.gz`
 * produces. Every byte of the file is either decoded or reported as an error, so truncated and
 * corrupt files never pass as complete.
 */
import type { Transform } from 'node:stream';
import * as zlib from 'node:zlib';
import { type FramePiece, startsWithZstdFrame, ZstdFrameSplitter } from './zstd-frames.js';

export interface Compression {
  /** Decompresses a whole file. Throws if the result would be larger than `bytesMax`. */
  decompress(file: Uint8Array, bytesMax: number): Buffer;
  /** Decompresses a stream with bounded memory. */
  stream(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer>;
}

type Decompressor = Transform & zlib.Zlib;

const GZIP: Compression = {
  decompress(file, maxOutputLength) {
    const result: unknown = zlib.gunzipSync(file, { maxOutputLength, info: true });
    const { buffer, engine } = result as { buffer: Buffer; engine: zlib.Zlib };
    requirePadding(file.subarray(engine.bytesWritten));
    return buffer;
  },
  stream: (chunks) => runDecompressor(zlib.createGunzip(), chunks),
};

const ZSTD: Compression = {
  decompress(file, bytesMax) {
    const splitter = new ZstdFrameSplitter();
    const parts: Buffer[] = [];
    let size = 0;
    for (const { bytes, isLast } of splitter.split(file)) {
      if (!isLast) break;
      const part = zlib.zstdDecompressSync(bytes, { maxOutputLength: bytesMax });
      size += part.length;
      if (size > bytesMax) throw new RangeError(`it expands to more than ${bytesMax} bytes`);
      // A short result is a view of a much larger buffer, which must not stay allocated.
      if (part.length > 0) parts.push(Buffer.from(part));
    }
    splitter.end();
    return Buffer.concat(parts);
  },
  async *stream(chunks) {
    const pieces = framePieces(chunks);
    for (let first = await pieces.next(); first.done !== true; first = await pieces.next()) {
      yield* runDecompressor(zlib.createZstdDecompress(), oneFrame(first.value, pieces));
    }
  },
};

async function* framePieces(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<FramePiece> {
  const splitter = new ZstdFrameSplitter();
  for await (const chunk of chunks) yield* splitter.split(chunk);
  splitter.end();
}

/** Yields the frame that starts with `first`, and leaves the following frames in `rest`. */
async function* oneFrame(
  first: FramePiece,
  rest: AsyncIterator<FramePiece>,
): AsyncGenerator<Uint8Array> {
  // `rest` throws if the input ends inside a frame.
  for (let piece = first; ; piece = (await rest.next()).value) {
    yield piece.bytes;
    if (piece.isLast) return;
  }
}

async function* runDecompressor(
  decompressor: Decompressor,
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Buffer> {
  const feeding = feed(decompressor, chunks);
  feeding.catch((error: Error) => decompressor.destroy(error));
  yield* decompressor;
  await feeding;
}

/** Writes the chunks to the decompressor, and checks any input that it leaves unread. */
async function feed(decompressor: Decompressor, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  let offset = 0;
  for await (const chunk of chunks) {
    const hasStopped = decompressor.bytesWritten < offset;
    if (!hasStopped) await write(decompressor, chunk);
    requirePadding(chunk.subarray(Math.max(0, decompressor.bytesWritten - offset)));
    offset += chunk.length;
  }
  decompressor.end();
}

/** Resolves when the chunk is processed or the stream closes. The reader receives any error. */
function write(stream: Transform, chunk: Uint8Array): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      stream.off('close', done);
      resolve();
    };
    stream.on('close', done).write(chunk, done);
  });
}

/** zlib treats a zero byte after a gzip member as padding and ignores everything that follows. */
function requirePadding(unread: Uint8Array): void {
  if (unread.every((byte) => byte === 0)) return;
  throw new Error('unexpected data after the end of the compressed data: the file is corrupt');
}

/** Detects the format from the first bytes. Returns undefined for any other format. */
export function detectCompression(head: Uint8Array): Compression | undefined {
  if (head[0] === 0x1f && head[1] === 0x8b) return GZIP;
  return startsWithZstdFrame(head) ? ZSTD : undefined;
}
