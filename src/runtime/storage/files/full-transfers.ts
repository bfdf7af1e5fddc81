/**
 * Reads and writes that transfer a whole buffer. One system call may transfer fewer bytes than it
 * was asked to, for example on a nearly full disk or on a network file system.
 */
// biome-ignore lint/style/noRestrictedImports: this file repeats the short calls.
import { readSync, writeSync } from 'node:fs';

/** Node refuses to transfer 2 GiB or more in one call. */
const CALL_BYTES_MAX = 1 << 30;

/** Writes all of `bytes` at `position`, or by default at the descriptor's current position. */
export function writeFully(fd: number, bytes: Uint8Array, position?: number): void {
  for (let done = 0; done < bytes.length;) {
    const wanted = Math.min(CALL_BYTES_MAX, bytes.length - done);
    const count = writeSync(
      fd,
      bytes,
      done,
      wanted,
      position === undefined ? null : position + done,
    );
    if (count === 0) throw new Error(`wrote 0 of ${wanted} bytes`);
    done += count;
  }
}

/** Fills `buffer` from `position`. Returns fewer bytes than its length only if the file ends. */
export function readFully(fd: number, buffer: Uint8Array, position: number): number {
  let done = 0;
  while (done < buffer.length) {
    const wanted = Math.min(CALL_BYTES_MAX, buffer.length - done);
    const count = readSync(fd, buffer, done, wanted, position + done);
    if (count === 0) break;
    done += count;
  }
  return done;
}
