/** Injected storage bugs. Most wrap the file operations between the log and its disk. */
import { crc32 } from '../../../../runtime/storage/log/crc32.js';
import type { LogFiles, SegmentFile } from '../../../../runtime/storage/log/log-files.js';
import { LOG_ID_BYTES } from '../../../../runtime/storage/log/log-format.js';
import { SegmentedLog } from '../../../../runtime/storage/log/segmented-log.js';
import { SyncMeter } from '../../../../runtime/storage/log/sync-meter.js';
import type { RaftBugs } from './raft-bug.js';

/** Overrides some operations of every file on the disk. */
function withFiles(disk: LogFiles, around: (file: SegmentFile) => Partial<SegmentFile>): LogFiles {
  const rightOnes = new Map<SegmentFile, SegmentFile>();
  const wrap = (file: SegmentFile): SegmentFile => {
    const wrapped = {
      path: file.path,
      sizeBytes: () => file.sizeBytes(),
      read: (offset: number, length: number) => file.read(offset, length),
      write: (offset: number, bytes: Uint8Array) => file.write(offset, bytes),
      sync: () => file.sync(),
      close: () => file.close(),
      ...around(file),
    };
    rightOnes.set(wrapped, file);
    return wrapped;
  };
  return {
    path: disk.path,
    list: () => disk.list(),
    open: (name) => wrap(disk.open(name)),
    hasRoomFor: (sizeBytes) => disk.hasRoomFor(sizeBytes),
    create: (sizeBytes) => wrap(disk.create(sizeBytes)),
    publish: (file, name) => disk.publish(rightOnes.get(file) ?? file, name),
    remove: (name) => disk.remove(name),
    removeSoon: (name) => disk.removeSoon(name),
    discard: (file) => disk.discard(rightOnes.get(file) ?? file),
    syncDirectory: () => disk.syncDirectory(),
    prepare: (sizeBytes) => disk.prepare(sizeBytes),
    close: () => disk.close(),
    nowMicros: () => disk.nowMicros(),
  };
}

export const STORAGE_BUGS: RaftBugs = {
  'G5-pause-as-slow-disk': {
    what: 'a pause of the process during a sync counts as disk latency',
    caughtBy: ['disk.latency'],
    meter: () => {
      return new (class extends SyncMeter {
        override note(micros: number, _ticks: number, now: number): number {
          return super.note(micros, Number.POSITIVE_INFINITY, now);
        }
      })();
    },
  },
  'G2-failed-sync-repeated': {
    what: 'a failed sync is retried and its success is trusted (fsyncgate)',
    caughtBy: ['disk.recovery'],
    files: (disk) =>
      withFiles(disk, (file) => ({
        sync: () => {
          try {
            file.sync();
          } catch {
            file.sync();
          }
        },
      })),
  },
  'G3-torn-tail-stays': {
    what: 'recovery does not clear a torn tail before appending to the log',
    caughtBy: ['disk.recovery'],
    files: (disk) =>
      withFiles(disk, (file) => ({
        write: (offset, bytes) => {
          if (bytes.some((byte) => byte !== 0)) file.write(offset, bytes);
        },
      })),
  },
  'G4-damage-cut-as-a-tail': {
    what: 'recovery treats corruption in the middle of the log as a torn tail',
    caughtBy: ['disk.recovery', 'S13'],
    files: (disk) => {
      while (!truncateAtCorruption(disk));
      return disk;
    },
  },
};

/** Truncates the log at the first corrupt record. Returns true if the log was valid. */
function truncateAtCorruption(files: LogFiles): boolean {
  try {
    const logId = new Uint8Array(LOG_ID_BYTES);
    const log = new SegmentedLog({ files, crc: crc32, logId });
    for (const _ of log.records());
    return true;
  } catch (error) {
    const { message } = error as Error;
    const [, path, offset] = /^(\S+) is damaged at byte (\d+)/.exec(message) ?? [];
    if (path === undefined) return true;
    const at = files.list().findIndex((name) => path.endsWith(name));
    const [damaged = '', ...later] = files.list().slice(at);
    for (const name of later.reverse()) files.remove(name);
    if (Number(offset) === 0) files.remove(damaged);
    else {
      const file = files.open(damaged);
      file.write(Number(offset), new Uint8Array(file.sizeBytes() - Number(offset)));
      file.sync();
    }
    return false;
  }
}
