/**
 * Records which code of a user's state machine last ran in a data directory. A restart replays the
 * operations after the last snapshot with the code that is loaded then. If that code has changed,
 * acknowledged results can change too, and the user must be warned.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readLayoutFile, writeLayoutFile } from '../../runtime/storage/files/layout-file.js';
import { localPath } from '../../runtime/support/user-module.js';

const FILE = 'state-machine.json';
const VERSION = 1;

interface Recorded {
  readonly version: number;
  /** The hash of the module's own file. Modules that it imports are not included. */
  readonly sha256: string;
  /** Every replica closed with a snapshot of all operations, so a restart replays none. */
  readonly isSnapshotted: boolean;
}

/** Whether `startReplicated` has run in this directory. */
export function hasCodeRecord(dataDir: string): boolean {
  return existsSync(join(dataDir, FILE));
}

/** Whether the module would replay operations that other code executed first. */
export function wouldReplayWithOtherCode(dataDir: string, module: string): boolean {
  const last = readRecord(dataDir);
  return last !== undefined && !last.isSnapshotted && last.sha256 !== hashOf(module);
}

function readRecord(dataDir: string): Recorded | undefined {
  return readLayoutFile<Recorded>(join(dataDir, FILE), VERSION, (found) => found as Recorded);
}

export class CodeRecord {
  /** The last run left nothing to replay. */
  readonly wasSnapshotted: boolean;
  /** This run may replay operations that other code executed first. */
  readonly replaysWithOtherCode: boolean;
  readonly #path: string;
  readonly #module: string;
  readonly #sha256: string;

  /** Records the start of a run. The directory must be locked by this process. */
  constructor(dataDir: string, module: string) {
    this.#path = join(dataDir, FILE);
    this.#module = module;
    this.#sha256 = hashOf(module);
    this.wasSnapshotted = readRecord(dataDir)?.isSnapshotted === true;
    this.replaysWithOtherCode = wouldReplayWithOtherCode(dataDir, module);
    this.write(false);
  }

  /** Whether a replica that restarts now would load the code that this run began with. */
  get isCodeUnchanged(): boolean {
    return hashOf(this.#module) === this.#sha256;
  }

  write(isSnapshotted: boolean): void {
    const recorded: Recorded = { version: VERSION, sha256: this.#sha256, isSnapshotted };
    writeLayoutFile(this.#path, recorded);
  }
}

/** A module without a readable file, such as a `data:` URL or a package, is hashed by its name. */
export function hashOf(module: string): string {
  const hash = createHash('sha256');
  try {
    return hash.update(readFileSync(localPath(module) ?? module)).digest('hex');
  } catch {
    return hash.update(module).digest('hex');
  }
}

export const CODE_TAG_BYTES = 4;

/** In a cluster, every operation in the log begins with this tag of the code that submitted it. */
export function codeTagOf(code: string): Uint8Array {
  return createHash('sha256').update(code).digest().subarray(0, CODE_TAG_BYTES);
}
