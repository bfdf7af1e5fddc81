/**
 * Passes a file to `mapStream` as a stream, and ensures that no part of it is lost unnoticed.
 *
 * A read error never reaches the stream. The app could catch it there, and `.pipe()` would not
 * forward it, so the parser would wait forever. The stream stops instead, and the attempt fails.
 */
import { closeSync } from 'node:fs';
import { Readable } from 'node:stream';
import type { Split } from '../../../../machines/mapreduce/job-spec.js';
import { nextTurn } from '../../../runtime/support/timers.js';
import { checkInput, fill, openInput } from './split-reader.js';

const LINE_FEED = 10;
const CHUNK_BYTES = 1 << 16;
const CHARACTER_BYTES_MAX = 4;

/**
 * Calls `consume` with a stream of the whole file. Each chunk passes through `onChunk`, which may
 * replace it or throw. Rejects if `consume` leaves the stream neither finished nor destroyed.
 */
export async function withFileStream(
  split: Split,
  onChunk: (bytes: Buffer, offset: number) => Buffer,
  consume: (stream: Readable) => Promise<void>,
): Promise<void> {
  const fd = openInput(split);
  let offset = split.start;
  let isOpen = true;
  const readChunk = (): Buffer | null => {
    if (offset === split.end) return null;
    const start = offset;
    const bytes = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, split.end - start));
    fill(split, fd, bytes, start);
    const chunk = start + bytes.length === split.end ? bytes : bytes.subarray(0, chunkEnd(bytes));
    offset += chunk.length;
    return onChunk(chunk, start);
  };
  try {
    await new Promise<void>((resolve, reject) => {
      const pushChunk = (): void => {
        if (isOpen && !stream.destroyed) stream.push(readChunk());
      };
      // Each read waits for a turn of the event loop, so that the app's timers and I/O can run.
      const stream = new Readable({ read: () => void nextTurn().then(pushChunk).catch(reject) });
      consume(stream)
        .then(() => requireEnded(stream))
        .then(resolve, reject);
    });
    checkInput(split, fd);
  } finally {
    isOpen = false;
    closeSync(fd);
  }
}

function requireEnded(stream: Readable): void {
  if (stream.readableEnded || stream.destroyed) return;
  throw new Error(
    'mapStream returned before the end of its stream; await the code that reads the stream, or ' +
      'call stream.destroy() to skip the rest of the file',
  );
}

/** Ends a chunk after its last line. Within a longer line, it ends a chunk between characters. */
function chunkEnd(bytes: Buffer): number {
  const lineEnd = bytes.lastIndexOf(LINE_FEED) + 1;
  if (lineEnd > 0) return lineEnd;
  for (let end = bytes.length - 1; end > bytes.length - CHARACTER_BYTES_MAX; end--) {
    const startsCharacter = (bytes[end] as number) >= 0xc0;
    if (startsCharacter) return end;
  }
  return bytes.length;
}
