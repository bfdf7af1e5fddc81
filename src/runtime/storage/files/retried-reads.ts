/** Tells a bad block from a transient `EIO`, by reading again a second later. */
import { codeOf } from '../../support/errors.js';
import { longTask } from '../../support/long-task.js';
import { performance } from '../../support/timers.js';
import { unreadable } from '../corruption.js';
import { sleepSync } from './held-files.js';

const RETRY_MS = 1_000;
/** A shared thread sends its keepalives between two pauses of this length. */
const PAUSE_MS = 10;

/**
 * When each file's reads began to fail. A start reads some files many times, and waits only once. A
 * successful read removes the entry.
 */
const failingSinceMs = new Map<string, number>();

/** Calls `read` again after an `EIO`, blocking meanwhile. A second one throws `unreadable`. */
export function readWithRetry<T>(path: string, read: () => T): T {
  for (let isRetry = false; ; isRetry = true) {
    try {
      const result = read();
      if (failingSinceMs.size > 0) failingSinceMs.delete(path);
      return result;
    } catch (error) {
      if (codeOf(error) !== 'EIO') throw error;
      if (isRetry) throw unreadable(path, error);
    }
    const sinceMs = failingSinceMs.get(path) ?? performance.now();
    failingSinceMs.set(path, sinceMs);
    for (let leftMs = sinceMs + RETRY_MS - performance.now(); leftMs > 0; leftMs -= PAUSE_MS) {
      sleepSync(PAUSE_MS);
      longTask.progress();
    }
  }
}
