/** The ways in which a file goes bad while its actor runs, and the checks that notice them. */
import type { Prng } from '../../runtime/random/prng.js';
import { truncated } from '../../runtime/storage/log/log-recovery.js';
import { ConclaveError, codeOf } from '../../runtime/support/errors.js';
import type { Directory } from './simulated-files.js';

/** A log's checks of its files notice these. */
export const VISIBLE_FAULTS = ['deleted', 'emptied', 'truncated'] as const;
/** Only a read of the data notices these. */
export const LATENT_FAULTS = ['changed in one bit', 'unreadable'] as const;

export type FileFault = (typeof VISIBLE_FAULTS)[number] | (typeof LATENT_FAULTS)[number];

/** Applies the fault to a random file. Returns false if the directory is empty. */
export function corruptFile(directory: Directory, fault: FileFault, random: Prng): boolean {
  const names = directory.names();
  if (names.length === 0) return false;
  const name = random.pick(names);
  const image = directory.find(name);
  const offset = random.below(image.sizeBytes + 1);
  if (fault === 'deleted') directory.change({ name, image: undefined });
  else if (fault === 'unreadable') image.isUnreadable = true;
  else if (fault === 'changed in one bit') image.flip(offset, random.below(8));
  else image.truncate(fault === 'emptied' ? 0 : offset);
  return true;
}

/** Implements `LogFiles.assertPresent`. */
export function assertPresent(directory: Directory, names: readonly string[], bytesMin = 0): void {
  try {
    for (const name of names) {
      if (directory.find(name).sizeBytes < bytesMin) throw truncated(name, bytesMin);
    }
  } catch (error) {
    throw asMissing(error) ?? error;
  }
}

/** Implements `LogFiles.asMissing`. */
export function asMissing(cause: unknown): Error | undefined {
  if (codeOf(cause) !== 'ENOENT') return undefined;
  return new ConclaveError('DATA_MISSING', 'a file was deleted while in use', { cause });
}
