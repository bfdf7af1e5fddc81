/** Checks a system's backup directory, and copies it, for `conclave restore`. */
import { copyFileSync, mkdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ACTORS } from '../../../runtime/storage/directory/actor-path.js';
import { syncDirectory, syncFile } from '../../../runtime/storage/files/atomic-file.js';
import { giveToOwner, PRIVATE_DIRECTORY } from '../../../runtime/storage/files/file-modes.js';
import { storageError, usage } from '../../../runtime/support/errors.js';
import { assertUnused } from '../../../store/backup/restore.js';
import { checkBackup, MANIFEST } from './backup-files.js';

/** Without `dataDir`, it only checks the backup. Throws like `checkBackup`, or `USAGE`. */
export function restoreBackup(
  backup: string,
  dataDir: string | undefined,
): { readonly createdAt: string; readonly sizeBytes: number } {
  const manifest = checkBackup(backup);
  if (manifest === undefined) {
    const why =
      'a start turns a backup into a data directory, and an unfinished one has no manifest';
    throw usage(`${backup} is not a backup, because it lacks ${MANIFEST}: ${why}`);
  }
  const files = Object.keys(manifest.files).map((it) => join(ACTORS, it));
  if (dataDir !== undefined) {
    assertUnused(dataDir);
    try {
      copy(backup, dataDir, files);
    } catch (cause) {
      throw storageError(`cannot restore into ${dataDir}`, cause);
    }
  }
  const sizes = Object.values(manifest.files).map(({ sizeBytes }) => sizeBytes);
  const sizeBytes = sizes.reduce((sum, size) => sum + size, statSync(join(backup, MANIFEST)).size);
  return { createdAt: manifest.createdAt, sizeBytes };
}

/** The manifest comes first, so that a start refuses a copy that was interrupted. */
function copy(backup: string, dataDir: string, files: readonly string[]): void {
  const folders = [ACTORS, ...new Set(files.map((it) => dirname(it)))];
  mkdirSync(dataDir, { recursive: true, mode: PRIVATE_DIRECTORY });
  const copyFile = (file: string): void => {
    copyFileSync(join(backup, file), join(dataDir, file));
    syncFile(join(dataDir, file));
  };
  copyFile(MANIFEST);
  syncDirectory(dataDir);
  for (const folder of folders) {
    mkdirSync(join(dataDir, folder), { recursive: true, mode: PRIVATE_DIRECTORY });
  }
  for (const file of files) copyFile(file);
  for (const folder of [...folders, '.']) syncDirectory(join(dataDir, folder));
  giveToOwner(dataDir, [MANIFEST, ...folders, ...files]);
}
