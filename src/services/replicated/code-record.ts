/**
 * Records which code of a user's state machine last ran in a data directory. A restart replays the
 * operations after the last snapshot. Other code could change their acknowledged results, so only
 * the recorded code may replay them.
 */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { digestOf, type ModuleHash } from '../../runtime/loader/module-hash.js';
import { holdDirectory } from '../../runtime/storage/directory/process-lock.js';
import {
  hasStore,
  readLayoutFile,
  writeLayoutFile,
} from '../../runtime/storage/files/layout-file.js';
import { type ConclaveError, storageError, usage } from '../../runtime/support/errors.js';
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

/**
 * Throws `USAGE` if a recovery would replay operations of other code. The files of the last run
 * need no `codeVersion`. The caller must hold the directory's lock.
 */
export function checkRecoveryCode(dataDir: string, hash: ModuleHash, codeVersion?: string): void {
  const name = codeNameOf(hash, codeVersion);
  const last = readRecord(dataDir);
  if (last === undefined || hasSameFiles(last, hash) || codeVersion === nameOf(last)) return;
  if (!hasOtherOperations(dataDir, last, name)) return;
  const override = `--code-version ${nameOf(last)}, or codeVersion: '${nameOf(last)}'`;
  throw codeChanged(dataDir, 'Recover with the earlier code', override);
}

function nameOf({ name, sha256 }: Recorded): string {
  return name ?? codeNameOf({ module: sha256, imports: undefined });
}

/** A record without a name has no hash of the imports. */
function hasSameFiles(last: Recorded, hash: ModuleHash): boolean {
  const { imports } = last.name === undefined ? hash : last;
  return digestOf({ module: last.sha256, imports }) === digestOf(hash);
}

function hasOtherOperations(dataDir: string, last: Recorded, name: string): boolean {
  // A record without a name also lacks the `codeVersion`, but a cluster's entries have its tag.
  const ownTag = last.name === undefined ? codeTagOf(clusterNameOf(name)) : undefined;
  return wouldReplay(dataDir, { wasSnapshotted: last.isSnapshotted, ownTag });
}

function codeChanged(dataDir: string, remedy: string, override: string): ConclaveError {
  return usage(
    `the state machine's code has changed, and ${dataDir} has operations that no snapshot ` +
      'covers. Replaying them with other code could change acknowledged results, so nothing ' +
      `was changed. ${remedy}. If the edit does not affect those operations, pass ${override}`,
  );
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
  static async open(dataDir: string, hash: ModuleHash, codeVersion?: string): Promise<CodeRecord> {
    const record = new CodeRecord(dataDir, hash, codeNameOf(hash, codeVersion));
    await record.#refuseOtherCode(codeVersion);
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

  async #refuseOtherCode(codeVersion: string | undefined): Promise<void> {
    const dataDir = this.#dataDir;
    const last = this.#last;
    if (last === undefined) return;
    const stored = nameOf(last);
    if (codeVersion === stored) return;
    // An equal name is not enough: other files may have run since, with that name as `codeVersion`.
    const hasSameName = last.name === undefined || stored === this.#name;
    if (hasSameName && hasSameFiles(last, this.hash)) return;
    const release = await holdDirectory(dataDir).catch((cause: unknown) => {
      throw storageError(`the data directory ${dataDir} cannot be used`, cause);
    });
    try {
      if (!hasOtherOperations(dataDir, last, this.#name)) return;
    } finally {
      release();
    }
    const remedy = 'Start the code that ran last, call close(), and then make the edit';
    throw codeChanged(dataDir, remedy, `codeVersion: '${stored}'`);
  }
}
