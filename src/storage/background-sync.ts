/** Syncs a batch, either synchronously or in the background while the actor continues. */
import type { LogFiles, SegmentFile } from './log-files.js';

/** The result of a background sync. */
export interface BackgroundSyncResult {
  readonly error: Error | null;
  /** The duration of the sync. */
  readonly micros: number;
  /** The file was also renamed to its final name. The rename is durable unless `error` is set. */
  readonly isPublished: boolean;
}

export interface Flushed {
  readonly file: SegmentFile;
  /** The name under which to publish the file after the sync, if it is a new segment. */
  readonly name: string | undefined;
  /** The log uses fsync. */
  readonly isDurable: boolean;
}

/** Returns the duration of the sync in microseconds. */
export function syncNow(files: LogFiles, file: SegmentFile): number {
  const started = files.nowMicros();
  file.sync();
  return files.nowMicros() - started;
}

/** Calls `done` once: asynchronously, or immediately if there is nothing to wait for. */
export function syncInBackground(
  files: LogFiles,
  { file, name, isDurable }: Flushed,
  done: (synced: BackgroundSyncResult) => void,
): void {
  const started = files.nowMicros();
  let micros = 0;
  const end = (error: Error | null, isPublished: boolean) => done({ error, micros, isPublished });
  if (!isDurable || file.syncSoon === undefined) {
    end(null, false);
    return;
  }
  file.syncSoon((error) => {
    micros = files.nowMicros() - started;
    const isNamed = name === undefined || files.publishSoon === undefined;
    if (error !== null || isNamed) end(error, false);
    else files.publishSoon?.(file, name, (failure) => end(failure, true));
  });
}
