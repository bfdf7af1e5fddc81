/**
 * Records which code of a user's state machine last ran in a data directory. A restart replays the
 * operations after the last snapshot. Other code could change their acknowledged results, so only
 * the recorded code may replay them.
 */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { ModuleHash } from '../../runtime/loader/module-hash.js';
import { holdDirectory } from '../../runtime/storage/directory/process-lock.js';
import {
  hasStore,
  readLayoutFile,
  writeLayoutFile,
} from '../../runtime/storage/files/layout-file.js';
import { storageError, usage } from '../../runtime/support/errors.js';
import { clusterNameOf, codeNameOf, codeTagOf } from './code-name.js';
import { wouldReplay } from './pending-replay.js';

const FILE = 'state-machine.json';
const VERSION = 1;

interface Recorded {
  readonly version: number;
  /** `ModuleHash.module`. */
  readonly sha256: string;
  /** Every replica closed with a snapshot of all the operations that it knew to be committed. */
  readonly isSnapshotted: boolean;
  /** See `codeNameOf`. A server of cluster version 6 ignores and omits this and `imports`. */
  readonly name?: string;
  /** `ModuleHash.imports`. */
  readonly imports?: string | undefined;
}

/** Whether `startReplicated` has run in this directory. */
export function hasCodeRecord(dataDir: string): boolean {
  return existsSync(join(dataDir, FILE));
}

/** Whether the last run had other files than these, and did not close with a snapshot. */
export function ranWithOtherFiles(dataDir: string, hash: ModuleHash): boolean {
  const last = readRecord(dataDir);
  if (last === undefined || last.isSnapshotted) return false;
  return last.sha256 !== hash.module || (last.name !== undefined && last.imports !== hash.imports);
}

function readRecord(dataDir: string): Recorded | undefined {
  return readLayoutFile<Recorded>(join(dataDir, FILE), VERSION, (found) => found as Recorded);
}

/** @internal */
export class CodeRecord {
  readonly hash: ModuleHash;
  /** The last run left nothing to replay. */
  readonly wasSnapshotted: boolean;
  /**
   * The directory may have operations of code without a recorded name. The present code may claim
   * them only once it has started, or fixing a module that fails to load would count as an edit.
   */
  readonly hasUnnamedLog: boolean;
  readonly #dataDir: string;
  readonly #name: string;
  readonly #last: Recorded | undefined;

  /** Changes no data. Rejects with `USAGE` if the code would replay operations of other code. */
  static async open(dataDir: string, hash: ModuleHash, name: string): Promise<CodeRecord> {
    const record = new CodeRecord(dataDir, hash, name);
    await record.#refuseOtherCode();
    return record;
  }

  private constructor(dataDir: string, hash: ModuleHash, name: string) {
    this.hash = hash;
    this.#dataDir = resolve(dataDir);
    this.#name = name;
    this.#last = readRecord(dataDir);
    this.wasSnapshotted = this.#last?.isSnapshotted === true;
    this.hasUnnamedLog = this.#last?.name === undefined && hasStore(dataDir);
  }

  /** This process must hold the directory's lock. */
  write({ isSnapshotted }: Pick<Recorded, 'isSnapshotted'>): void {
    const { module: sha256, imports } = this.hash;
    const name = this.#name;
    const recorded: Recorded = { version: VERSION, sha256, isSnapshotted, name, imports };
    writeLayoutFile(join(this.#dataDir, FILE), recorded);
  }

  async #refuseOtherCode(): Promise<void> {
    const dataDir = this.#dataDir;
    const last = this.#last;
    if (last === undefined) return;
    const stored = last.name ?? codeNameOf({ module: last.sha256, imports: undefined });
    const hasOnlyHash = last.name === undefined;
    if (stored === this.#name || (hasOnlyHash && last.sha256 === this.hash.module)) return;
    // A record without a name also lacks the `codeVersion`, but a cluster's entries have its tag.
    const ownTag = hasOnlyHash ? codeTagOf(clusterNameOf(this.#name)) : undefined;
    const release = await holdDirectory(dataDir).catch((cause: unknown) => {
      throw storageError(`the data directory ${dataDir} cannot be used`, cause);
    });
    try {
      if (!wouldReplay(dataDir, { wasSnapshotted: last.isSnapshotted, ownTag })) return;
    } finally {
      release();
    }
    throw usage(
      `the state machine's code has changed, and ${dataDir} has operations that no snapshot ` +
        'covers. Replaying them with other code could change acknowledged results, so nothing ' +
        'was changed. Start the earlier code, call close(), and then make the edit. If the edit ' +
        `does not affect those operations, pass codeVersion: '${stored}'`,
    );
  }
}
