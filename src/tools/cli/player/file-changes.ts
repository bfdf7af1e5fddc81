/**
 * Detects changes to files by polling their paths. Unlike the operating system's notifications,
 * polling works for replaced and missing files, on network disks and in containers.
 */
import { statSync } from 'node:fs';
import { sleep } from '../../../runtime/support/timers.js';

const POLL_MS = 100;

export class FileChanges {
  readonly #checks: (() => boolean)[] = [];

  /** Call this before reading the file, so that no later save is missed. */
  add(path: string): void {
    const stamp = stampOf(path);
    this.addCheck(() => stampOf(path) !== stamp);
  }

  addCheck(hasChanged: () => boolean): void {
    this.#checks.push(hasChanged);
  }

  /** Resolves when a file has changed, or when the signal is aborted. */
  async next(signal: AbortSignal): Promise<void> {
    for (let isChanged = false; !isChanged && !signal.aborted;) {
      isChanged = this.#checks.some((hasChanged) => hasChanged());
      // After a change, this delay lets the editor finish its save.
      await sleep(POLL_MS);
    }
  }
}

function stampOf(path: string): string {
  try {
    const { ino, size, mtimeMs, ctimeMs } = statSync(path);
    return [ino, size, mtimeMs, ctimeMs].join();
  } catch {
    return 'missing';
  }
}
