/**
 * Chooses the key boundaries between `sort`'s output files by sampling evenly spaced lines of the
 * input. The same input always gives the same boundaries.
 */
import { closeSync, openSync } from 'node:fs';
import { readFully } from '../../../runtime/storage/files/full-transfers.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import { compareStrings } from '../sort/key-order.js';
import type { InputFile } from './inputs.js';

const SAMPLES_PER_PARTITION = 200;
const SAMPLES_MAX = 10_000;
/** A sample is the first line that starts in a block of this size, truncated at the block's end. */
const BLOCK_BYTES = 8192;
const BOUND_UNITS_MAX = 256;
const LINE_FEED = 10;

/** Returns `reduces` - 1 boundaries in byte order. Equal boundaries produce an empty file. */
export function sampleBounds(inputs: readonly InputFile[], reduces: number): string[] {
  const samples = takeSamples(inputs, Math.min(SAMPLES_MAX, reduces * SAMPLES_PER_PARTITION));
  samples.sort(compareStrings);
  const bounds: string[] = [];
  for (let i = 1; i < reduces; i++) {
    const at = Math.floor((samples.length * i) / reduces);
    bounds.push(samples[at] ?? '');
  }
  return bounds;
}

function takeSamples(inputs: readonly InputFile[], wanted: number): string[] {
  const totalBytes = inputs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  const step = Math.max(1, Math.floor(totalBytes / wanted));
  const samples: string[] = [];
  const block = Buffer.allocUnsafeSlow(BLOCK_BYTES);
  /** The offset of the next sample in the current file. */
  let due = 0;
  for (const { file, path, sizeBytes } of inputs) {
    if (due < sizeBytes) {
      try {
        const fd = openSync(path, 'r');
        for (; due < sizeBytes; due += step) {
          const count = readFully(fd, block, due);
          const line = firstLine(block.subarray(0, count), due === 0);
          if (line !== undefined) samples.push(line);
        }
        closeSync(fd);
      } catch (cause) {
        throw new ConclaveError('INPUT', `cannot read ${file}: ${messageOf(cause)}`, { cause });
      }
    }
    due -= sizeBytes;
  }
  return samples;
}

/** Returns the first line that starts in the block, if any. */
function firstLine(block: Buffer, isFileStart: boolean): string | undefined {
  const start = isFileStart ? 0 : block.indexOf(LINE_FEED) + 1;
  if (!isFileStart && start === 0) return undefined;
  if (start >= block.length) return undefined;
  const end = block.indexOf(LINE_FEED, start);
  const line = block.toString('utf8', start, end < 0 ? block.length : end);
  // Truncating may split a surrogate pair. The lone surrogate becomes U+FFFD, and the result is
  // still a valid boundary.
  return line.slice(0, BOUND_UNITS_MAX).toWellFormed();
}
