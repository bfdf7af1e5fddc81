/** Stores the ids of a single server's remote callers in its data directory. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeFileAtomicSoon } from '../../../runtime/storage/files/atomic-file.js';
import { PRIVATE_FILE } from '../../../runtime/storage/files/file-modes.js';
import { codeOf, messageWithRemedy, storageError } from '../../../runtime/support/errors.js';
import { setTimeout } from '../../../runtime/support/timers.js';
import type { CallerStore } from '../cluster/calls/caller-registry.js';

const FILE = 'callers.json';
const RETRY_MS = 1_000;

export class CallerFile implements CallerStore {
  readonly ids: readonly number[];
  readonly #path: string;
  readonly #warn: (message: string) => void;
  #writing: Promise<void> | undefined;
  #isClosed = false;
  #hasFailed = false;

  /** Throws `STORAGE`. */
  constructor(dataDir: string, warn: (message: string) => void) {
    this.#path = join(dataDir, FILE);
    this.#warn = warn;
    this.ids = idsIn(this.#path);
  }

  save(ids: readonly number[], done: () => void): void {
    if (this.#isClosed) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const bytes = Buffer.from(JSON.stringify(ids));
    this.#writing = promise;
    writeFileAtomicSoon(
      this.#path,
      { bytes, mode: PRIVATE_FILE, isCurrent: () => true },
      (error) => {
        this.#writing = undefined;
        resolve();
        if (error !== null && !this.#hasFailed) {
          const problem = `no remote caller can connect, because ${this.#path} cannot be written`;
          this.#warn(`${problem}: ${messageWithRemedy(error)}`);
        }
        this.#hasFailed = error !== null;
        if (error === null) done();
        else setTimeout(() => this.save(ids, done), RETRY_MS).unref();
      },
    );
  }

  /** Resolves when no write is in flight, so that the directory may get its next owner. */
  async close(): Promise<void> {
    while (this.#writing !== undefined) await this.#writing;
    this.#isClosed = true;
  }
}

/**
 * If the file is missing or corrupt, all earlier callers have expired, and repeat no call. After a
 * failed read, the next start could find their ids again, when the drivers have lost their numbers.
 */
function idsIn(path: string): number[] {
  try {
    const ids: number[] = JSON.parse(readFileSync(path, 'utf8'));
    return ids.filter((id) => Number.isSafeInteger(id) && id < 0);
  } catch (error) {
    const code = codeOf(error);
    if (code === undefined || code === 'ENOENT') return [];
    throw storageError(`${path} cannot be read`, error);
  }
}
