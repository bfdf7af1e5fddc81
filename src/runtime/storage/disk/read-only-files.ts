/** Reads the log and the snapshots of a stopped replica without changing a file. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { SegmentFile } from '../log/log-files.js';
import { SNAPSHOT_NAME, StoredSnapshots } from '../log/snapshot-files.js';
import { NodeFiles } from './node-files.js';

/** The `RecoveryOptions` for these files. */
export const NO_REPAIR = { durable: false, isNew: false, clearedBytesMax: 0 } as const;

/** Ignores the repairs and deletions that reading a log normally makes. */
export class ReadOnlyFiles extends NodeFiles {
  readonly #names: RegExp;

  constructor(path: string, names: RegExp) {
    super(path, names);
    this.#names = names;
  }

  override list(): readonly string[] {
    const names = readdirSync(this.path).filter((name) => this.#names.test(name));
    return names.sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
  }

  override open(name: string): SegmentFile {
    const file = super.open(name);
    return {
      path: file.path,
      sizeBytes: () => file.sizeBytes(),
      read: (offset, length) => file.read(offset, length),
      write: () => {},
      sync: () => {},
      close: () => file.close(),
    };
  }

  override remove(): void {}
  override removeSoon(): void {}
  override syncDirectory(): void {}
}

/** Opens the snapshot files in a replica's directory. Their folder may be missing. */
export function readOnlySnapshots(directory: string): StoredSnapshots {
  const hasFolder = readdirSync(directory).includes('snapshots');
  const files = new ReadOnlyFiles(join(directory, 'snapshots'), SNAPSHOT_NAME);
  if (!hasFolder) files.list = () => [];
  return new StoredSnapshots({ files, crc: crc32, randomId: () => new Uint8Array() });
}
