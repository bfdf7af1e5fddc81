/** A log with a tiny cache, so that most reads go to the disk. */
import { LogCache } from '../../../actors/log-cache.js';
import type { RecordArchive } from '../../../actors/ports.js';
import { entriesIn } from '../../../actors/raft/records.js';

const CHUNK_BYTES = 256;
const RECENT_BYTES = 512;

export function smallLog(archive: RecordArchive): LogCache {
  const sizes = { chunkBytes: CHUNK_BYTES, recentBytes: RECENT_BYTES };
  return new LogCache({ archive: entriesIn(archive), isReused: true, ...sizes });
}
