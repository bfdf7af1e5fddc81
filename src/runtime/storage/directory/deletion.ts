/**
 * Keeps repairs from undoing the deletion of a whole data directory. A recursive delete removes the
 * files in any order, so at first it looks like a fault that needs a repair. New files would make
 * the delete fail with `ENOTEMPTY`, and the next start with `DATA_MISSING`. There are two defenses:
 *
 * - A repair starts only when files have stopped disappearing, and needs the version file.
 * - A slow delete can still overlap a repair. The repair's files are then removed at shutdown.
 */
import { existsSync, readdirSync, type Stats, statSync } from 'node:fs';
import { join } from 'node:path';
import { OF_DESKTOP, OF_VOLUME } from '../../platform/system.js';
import { longTask } from '../../support/long-task.js';
import { performance, sleep } from '../../support/timers.js';
import { presentLogsIn } from '../disk/disk-log-identity.js';
import { LOG_IDS } from '../disk/log-identity-file.js';
import { removeTree, sleepSync } from '../files/held-files.js';
import { assertPresent } from '../files/missing-files.js';
import { RETIRED } from '../files/retired-folder.js';
import { VERSION_FILE } from '../files/version-file.js';
import { ACTORS, copyPath } from './actor-path.js';

/** A repair starts after this long without a deletion. Meanwhile, its data is only in memory. */
const REPAIR_DELAY_MS = 150;
/** One fault often hits all replicas of a thread. Repairs within this time share one delay. */
const SHARED_DELAY_MS = 1_000;
/** After a recent repair, a shutdown ends after this long without a deletion. */
const SHUTDOWN_DELAY_MS = 1_000;
/** The files of an older repair are ordinary data, and are never removed. */
const RECENT_MS = 60_000;
/** The only entries of a data directory in which a repair writes. */
const REPAIR_FOLDERS = [ACTORS, LOG_IDS, RETIRED];

/** When this thread last delayed a repair. */
let delayedAtMs = Number.NEGATIVE_INFINITY;

/** Decides on a worker thread whether a repair may write. Create it while the files are intact. */
export class RepairGuard {
  readonly #dataDir: string;
  readonly #stats: Stats | undefined;

  constructor(dataDir: string) {
    this.#dataDir = dataDir;
    this.#stats = statSync(dataDir, { throwIfNoEntry: false });
  }

  /**
   * Throws `DATA_MISSING` if the data directory or its version file is gone. A directory that has
   * replaced the data directory is not locked, and may belong to another store.
   */
  assertPresent(): void {
    assertPresent(this.#dataDir, this.#stats);
    assertPresent(join(this.#dataDir, VERSION_FILE));
  }

  /** Blocks the thread, as the repair itself does, while files disappear. Throws `DATA_MISSING`. */
  waitForDeletions(onProgress = (): void => longTask.progress()): void {
    this.assertPresent();
    if (performance.now() < delayedAtMs + SHARED_DELAY_MS) return;
    for (const _ of whileShrinking(this.#dataDir)) {
      sleepSync(REPAIR_DELAY_MS);
      onProgress();
      this.assertPresent();
    }
    delayedAtMs = performance.now();
  }
}

/** @internal The main thread's record of the repairs in a data directory. */
export class RepairCleanup {
  readonly #dataDir: string;
  readonly #stats: Stats;
  /** The start of the last repair, by the directory of the replica or journal. */
  readonly #startedAtMs = new Map<string, number>();

  constructor(dataDir: string) {
    this.#dataDir = dataDir;
    this.#stats = statSync(dataDir);
  }

  add(directory: string): void {
    this.#startedAtMs.set(directory, performance.now());
  }

  /** Call after all threads have stopped, and before the lock is released. Never rejects. */
  async run(): Promise<void> {
    const dataDir = this.#dataDir;
    const sinceMs = performance.now() - RECENT_MS;
    const recent = [...this.#startedAtMs].filter(([, ms]) => ms > sinceMs).map(([path]) => path);
    if (recent.length > 0) for (const _ of whileShrinking(dataDir)) await sleep(SHUTDOWN_DELAY_MS);
    if (existsSync(join(dataDir, VERSION_FILE))) return;
    try {
      assertPresent(dataDir, this.#stats);
      // The store may have killed a thread during its repair.
      for (const directory of this.#startedAtMs.keys()) removeTree(copyPath(directory));
      if (recent.length === 0 || !this.#holdsOnly(recent)) return;
      for (const name of REPAIR_FOLDERS) removeTree(join(dataDir, name));
    } catch {
      // The directory is gone, replaced or read-only. The next start reports any files in it.
    }
  }

  /**
   * Whether everything else was deleted, even the lock. Otherwise the operator may put the version
   * file back, and the repaired files may be the only copy of the data.
   */
  #holdsOnly(repaired: readonly string[]): boolean {
    const expected = [...REPAIR_FOLDERS, ...OF_VOLUME, ...OF_DESKTOP];
    if (readdirSync(this.#dataDir).some((name) => !expected.includes(name))) return false;
    return presentLogsIn(join(this.#dataDir, ACTORS)).every((it) => repaired.includes(it));
  }
}

/** Yields once, and then for as long as the directory has fewer entries than the last time. */
function* whileShrinking(directory: string): Generator<void> {
  let before = Number.POSITIVE_INFINITY;
  for (let count = countEntries(directory); count < before; count = countEntries(directory)) {
    before = count;
    yield;
  }
}

/** Includes the subdirectories. A deleted or unreadable directory counts as empty. */
function countEntries(directory: string): number {
  try {
    const entries = readdirSync(directory, { withFileTypes: true });
    const folders = entries.filter((it) => it.isDirectory()).map((it) => join(directory, it.name));
    return folders.reduce((sum, folder) => sum + countEntries(folder), entries.length);
  } catch {
    return 0;
  }
}
