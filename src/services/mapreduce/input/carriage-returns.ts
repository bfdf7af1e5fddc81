/**
 * Detects and converts UTF-8 files whose lines end in CR alone. One LF anywhere in a file makes its
 * CRs data, so the decision is made for the whole file, before the file is split.
 */
import { open } from 'node:fs/promises';
import { readFully } from '../../../runtime/storage/files/full-transfers.js';
import type { AppTraits } from '../app.js';

const LINE_FEED = 10;
const CARRIAGE_RETURN = 13;
const BLOCK_BYTES = 1 << 16;

/** Returns true if the first `sizeBytes` contain a CR and no LF. Stops reading at the first LF. */
export function hasCrLineEndings(fd: number, sizeBytes: number): boolean {
  const buffer = Buffer.allocUnsafe(Math.min(BLOCK_BYTES, sizeBytes));
  let hasReturn = false;
  for (let position = 0; position < sizeBytes;) {
    const wanted = buffer.subarray(0, sizeBytes - position);
    const block = buffer.subarray(0, readFully(fd, wanted, position));
    if (block.length === 0) break;
    if (block.includes(LINE_FEED)) return false;
    hasReturn ||= block.includes(CARRIAGE_RETURN);
    position += block.length;
  }
  return hasReturn;
}

/**
 * Returns `TextOptions.keepsCr` for a module that maps whole files. Such a module parses its own
 * format, in which CR may be a separator, as in HL7. The first such file causes a warning.
 */
export function keepCrAndWarn(
  { streamsFiles }: AppTraits,
  warn: (message: string) => void,
): (file: string) => boolean {
  let hasWarned = false;
  return (file) => {
    const remedy = streamsFiles
      ? 'check that its parser accepts them'
      : 'to read each CR as an LF, export splittable';
    if (!hasWarned) warn(`${file} has CR line endings, which map receives unchanged; ${remedy}`);
    hasWarned = true;
    return true;
  };
}

/** Replaces CR line endings with LF, in place. `path` must be the job's own copy of an input. */
export async function convertCrLineEndings(
  path: string,
  sizeBytes: number,
  isKept: () => boolean,
  signal: AbortSignal | undefined,
): Promise<void> {
  const handle = await open(path, 'r+');
  try {
    if (!hasCrLineEndings(handle.fd, sizeBytes) || isKept()) return;
    const buffer = Buffer.allocUnsafeSlow(BLOCK_BYTES);
    for (let position = 0; ;) {
      signal?.throwIfAborted();
      const { bytesRead } = await handle.read(buffer, 0, BLOCK_BYTES, position);
      if (bytesRead === 0) return;
      for (let at = 0; at < bytesRead; at++) {
        if (buffer[at] === CARRIAGE_RETURN) buffer[at] = LINE_FEED;
      }
      position += (await handle.write(buffer, 0, bytesRead, position)).bytesWritten;
    }
  } finally {
    await handle.close();
  }
}
