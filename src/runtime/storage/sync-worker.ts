/** The worker of `sync-thread.ts`. It syncs the file descriptors that it receives, in order. */
import { fdatasyncSync } from 'node:fs';
import { parentPort } from 'node:worker_threads';

/** The error of a sync, or null on success. */
export type SyncedMessage = { readonly message: string; readonly code: string | undefined } | null;

parentPort?.on('message', (fd: number) => {
  parentPort?.postMessage(synced(fd));
});

function synced(fd: number): SyncedMessage {
  try {
    fdatasyncSync(fd);
    return null;
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    return { message, code };
  }
}
