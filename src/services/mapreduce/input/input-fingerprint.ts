/**
 * Detects input files that change while a job runs, as happens with log rotation. The planner
 * records a fingerprint of each file, and a task checks it before and after reading. Appending is
 * allowed, because it leaves the planned bytes as they are.
 *
 * Planning must not read a large input in full, so the checksum of a large file covers samples
 * only. Inode numbers are not compared: some shared file systems report different ones to each
 * machine.
 */
import { fstatSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import type { InputFingerprint } from '../../../../machines/mapreduce/job-spec.js';
import { readFully } from '../../../runtime/storage/files/full-transfers.js';
import { BadInputError } from '../attempt-errors.js';

/**
 * The approximate number of bytes that planning reads for the checksums of all files together. Each
 * file's share also has a minimum and a maximum.
 */
const JOB_SAMPLE_BYTES = 32 << 20;
const FILE_SAMPLE_BYTES_MAX = 1 << 20;
const BLOCK_BYTES_MIN = 4096;
/** The blocks are evenly spaced, and always include the start and the end of the file. */
const BLOCKS_MIN = 2;
const BLOCKS_MAX = 16;

/** Fingerprints an open file, which is one of the job's `filesCount` inputs. */
export function takeFingerprint(fd: number, filesCount: number): InputFingerprint {
  const { size, mtimeMs, ctimeMs } = fstatSync(fd);
  const share = Math.min(FILE_SAMPLE_BYTES_MAX, Math.floor(JOB_SAMPLE_BYTES / filesCount));
  const sampleBytes = Math.max(BLOCKS_MIN * BLOCK_BYTES_MIN, share);
  return {
    sizeBytes: size,
    modifiedMs: Math.trunc(mtimeMs),
    changedMs: Math.trunc(ctimeMs),
    sampleBytes,
    checksum: checksumOf(fd, size, sampleBytes),
  };
}

/** Throws BadInputError if the file named `file` has changed since the job was planned. */
export function requireUnchanged(fd: number, file: string, planned?: InputFingerprint): void {
  if (planned === undefined) return;
  const { sizeBytes, sampleBytes } = planned;
  const { size, mtimeMs, ctimeMs } = fstatSync(fd);
  const isModified = Math.trunc(mtimeMs) !== planned.modifiedMs;
  if (size === sizeBytes && !isModified && Math.trunc(ctimeMs) === planned.changedMs) return;
  if (size < sizeBytes) throw inputChanged(file, `it shrank from ${sizeBytes} to ${size} bytes`);
  if (checksumOf(fd, sizeBytes, sampleBytes) !== planned.checksum) {
    throw inputChanged(file, 'it was rewritten or replaced');
  }
  // A write that did not grow the file may have changed bytes between the samples. The size is read
  // again because an append updates the modification time just before it updates the size.
  if (isModified && sizeBytes > sampleBytes && fstatSync(fd).size === sizeBytes) {
    throw inputChanged(file, 'it has the same size but a new modification time');
  }
}

export function inputChanged(file: string, how: string): BadInputError {
  return new BadInputError(
    `${file} changed after the job started: ${how}; run the job again, on a copy if the file is ` +
      'rotated or rewritten regularly',
  );
}

/** Returns the CRC-32 of the first `sizeBytes`, or of samples if they exceed `sampleBytes`. */
function checksumOf(fd: number, sizeBytes: number, sampleBytes: number): number {
  const sampledBlocks = Math.min(BLOCKS_MAX, Math.floor(sampleBytes / BLOCK_BYTES_MIN));
  const blocks = sizeBytes <= sampleBytes ? 1 : sampledBlocks;
  const block = Buffer.allocUnsafe(Math.floor(Math.min(sizeBytes, sampleBytes) / blocks));
  let checksum = 0;
  for (let index = 0; index < blocks; index++) {
    const position = Math.floor((sizeBytes - block.length) * (index / Math.max(1, blocks - 1)));
    checksum = crc32(block.subarray(0, readFully(fd, block, position)), checksum);
  }
  return checksum;
}
