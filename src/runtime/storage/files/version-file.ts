/** Reads the cluster version of a data directory. `data-directory.ts` writes it. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CLUSTER_VERSION, isSupportedVersion } from '../../../../actors/cluster-version.js';
import { ConclaveError, storageError } from '../../support/errors.js';
import { metadataCorrupt } from './metadata-errors.js';

export const VERSION_FILE = 'conclave-data.json';

/** Reads a directory's version without changing it. Throws `DATA_VERSION` or `DATA_CORRUPT`. */
export function supportedVersionOf(directory: string): number {
  const version = readVersion(join(directory, VERSION_FILE));
  if (isSupportedVersion(version)) return version;
  throw new ConclaveError(
    'DATA_VERSION',
    `${directory} was written by version ${version} of the data format, this release has ` +
      `${CLUSTER_VERSION}; use the release that wrote it, or another directory`,
  );
}

/** Returns false if the directory has no version yet. Throws `DATA_CORRUPT` or `STORAGE`. */
export function isNewerThan(directory: string, version: number): boolean {
  const path = join(directory, VERSION_FILE);
  return existsSync(path) && readVersion(path) > version;
}

function readVersion(path: string): number {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (cause) {
    throw storageError(`${path} cannot be read`, cause);
  }
  try {
    const version = (JSON.parse(text) as { version?: unknown } | null)?.version;
    if (typeof version !== 'number') throw new Error('it names no version');
    return version;
  } catch (cause) {
    throw metadataCorrupt(path, cause);
  }
}
