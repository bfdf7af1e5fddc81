/**
 * Repairs a log that ran without fsync, after a power failure. Any block may be missing, whether in
 * a header or in the middle of a segment. A whole segment may be missing even though later ones
 * exist. Repair keeps the valid prefix, which is a state that the log once had, and discards the
 * rest. In a log with fsync the same corruption means a bad disk, and is an error.
 *
 * Use this only when a whole system starts, because then all its replicas have lost their latest
 * writes together. A replica that truncated its log while the others kept running would forget
 * votes and acknowledgements that they rely on.
 */
import type { Crc32 } from './crc32.js';
import { type LogFiles, withFile } from './log-files.js';
import { CorruptLogError, clear } from './log-recovery.js';
import { SegmentedLog } from './segmented-log.js';

/** The warning for the operator. The position of the truncation is appended to it. */
export const CUT_LOG =
  'a power failure lost part of the log because fsync was off; the log was truncated at';

export interface RepairOptions {
  /** Called for each attempt, because a log closes its files. */
  readonly files: () => LogFiles;
  readonly crc: Crc32;
  readonly logId: Uint8Array;
  /** Receives all records. Called again from the first record after each truncation. */
  readonly read?: ((records: Iterable<Uint8Array>) => void) | undefined;
}

export interface RepairedLog {
  /** The repaired log, fully read and synced. It uses fsync for further appends. */
  readonly log: SegmentedLog;
  /** The position of the truncation, or undefined if the log was valid. */
  readonly cutAt: string | undefined;
}

/**
 * Truncates the log after its valid prefix. Throws `DATA_VERSION`, `STORAGE`, or `read`'s error.
 */
export function repairLog(options: RepairOptions): RepairedLog {
  let cutAt: string | undefined;
  for (;;) {
    try {
      return { log: readAll(options), cutAt };
    } catch (error) {
      if (!(error instanceof CorruptLogError)) throw error;
      const where = `byte ${error.offset} of ${error.path}`;
      // Truncating did not help, so the disk is faulty and this was not just a power failure.
      if (where === cutAt) throw error;
      cutAt = where;
      const files = options.files();
      try {
        cut(files, error);
      } finally {
        files.close();
      }
    }
  }
}

function readAll({ files: make, crc, logId, read }: RepairOptions): SegmentedLog {
  const files = make();
  const log = new SegmentedLog({ files, crc, logId });
  try {
    const records = log.records();
    if (read === undefined) for (const _ of records);
    else read(records);
    for (const name of files.list()) withFile(files, name, (file) => file.sync());
    files.syncDirectory();
    return log;
  } catch (error) {
    log.close();
    throw error;
  }
}

/**
 * Truncates the log at the corruption. The later segments are deleted first, starting with the
 * newest, so that the repair can resume after a crash.
 */
function cut(files: LogFiles, { path, offset }: CorruptLogError): void {
  const names = files.list();
  const at = names.findIndex((name) => path.endsWith(name));
  for (const name of names.slice(at + 1).reverse()) files.remove(name);
  const damaged = names[at] as string;
  if (offset === 0) {
    files.remove(damaged);
    return;
  }
  withFile(files, damaged, (file) => {
    clear(file, offset, file.sizeBytes() - offset);
    file.sync();
  });
}
