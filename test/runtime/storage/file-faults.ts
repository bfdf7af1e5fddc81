/** The ways in which a test corrupts one file of a stopped store. */
import {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { isLockName } from '../../../src/runtime/storage/directory/process-lock.js';

const BATCH_MAGIC = Buffer.of(0xc5, 0xa7, 0x6b, 0x1d);

/** The start of a segment's last batch, or the middle of another file. */
function boundary(bytes: Buffer): number {
  const at = bytes.lastIndexOf(BATCH_MAGIC);
  return at < 0 ? bytes.length >> 1 : at;
}

/** Each returns the new contents. `older` is an earlier copy of the file, if it had one. */
const FILE_FAULTS = {
  missing: () => undefined,
  empty: () => Buffer.alloc(0),
  'cut at a boundary': (bytes) => bytes.subarray(0, boundary(bytes)),
  'cut off a boundary': (bytes) => bytes.subarray(0, boundary(bytes) - 5),
  'zeroed at its end': (bytes) => bytes.fill(0, boundary(bytes) - 5),
  'changed in one bit': (bytes) => {
    const at = boundary(bytes) + 9;
    return bytes.fill((bytes[at] as number) ^ 1, at, at + 1);
  },
  'an older copy': (bytes, older) => older ?? bytes,
  garbage: (bytes) => bytes.fill('\x07\xfe garbage', 'latin1'),
} satisfies Record<string, (bytes: Buffer, older: Buffer | undefined) => Buffer | undefined>;

export type FileFault = keyof typeof FILE_FAULTS;
export const ALL_FAULTS = Object.keys(FILE_FAULTS) as FileFault[];

/** Returns false if the file is unchanged. */
export function injectFault(path: string, fault: FileFault, olderPath: string): boolean {
  const before = readFileSync(path);
  const older = existsSync(olderPath) ? readFileSync(olderPath) : undefined;
  const after = FILE_FAULTS[fault](Buffer.from(before), older);
  if (after === undefined) rmSync(path);
  else writeFileSync(path, after);
  return after?.equals(before) !== true;
}

const isData = (path: string): boolean => !path.endsWith('.tmp') && !isLockName(basename(path));

/** The copy of an idle store has the files that a kill would leave. */
export function copyData(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  // The logs come last, so that a concurrent write cannot put a log's record ahead of the log.
  cpSync(from, to, { recursive: true, filter: (it) => isData(it) && !it.endsWith('.log') });
  cpSync(from, to, { recursive: true, filter: isData, force: false });
}

/** The name and the checksum of each file below a folder. */
export function fingerprint(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => isData(name) && statSync(join(folder, name)).isFile())
    .map((name) => `${name} ${crc32(readFileSync(join(folder, name)))}`)
    .sort();
}
