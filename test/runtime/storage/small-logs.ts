/** Opens and reads logs with small segments on a real disk. */
import { randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { openDiskLog } from '../../../src/runtime/storage/disk/disk-log.js';
import { NodeFiles } from '../../../src/runtime/storage/disk/node-files.js';
import type { FsyncPolicy } from '../../../src/runtime/storage/log/actor-log.js';
import { LOG_ID_BYTES } from '../../../src/runtime/storage/log/log-format.js';
import { SegmentedLog } from '../../../src/runtime/storage/log/segmented-log.js';

const SMALL = { firstBytes: 4096, maxBytes: 8192 };
export const FIRST = '00000001.log';

export function open(directory: string, fsync: FsyncPolicy = 'always'): SegmentedLog {
  return fsync === 'always' ? openDiskLog({ directory, segmentSizes: SMALL }) : hasty(directory);
}

/** Never waits for its disk, not even to say so: for thousands of logs. */
function hasty(directory: string): SegmentedLog {
  const files = new NodeFiles(directory);
  const logId = randomBytes(LOG_ID_BYTES);
  return new SegmentedLog({ files, crc: crc32, logId, segmentSizes: SMALL, fsync: 'never' });
}

/** The records that a restart reads. */
export function recordsIn(directory: string, fsync: FsyncPolicy = 'always'): string[] {
  const log = open(directory, fsync);
  try {
    return texts(log.records());
  } finally {
    log.close();
  }
}

export function texts(records: Iterable<Uint8Array>): string[] {
  return [...records].map((record) => Buffer.from(record).toString());
}
