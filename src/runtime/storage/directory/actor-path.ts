/** Maps an actor's name to its directory within a data directory. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Address } from '../../../../actors/ports.js';

export const ACTORS = 'actors';
/** Longer encoded names are shortened with a hash. File systems allow 255 bytes. */
const NAME_LENGTH_MAX = 160;
/** Reserved device names. Most Windows programs cannot copy or delete a file with such a name. */
const DEVICE = /^(con|prn|aux|nul|com\d|lpt\d)$/;

/** The path of an actor's directory, which exists once the actor has been started. */
export function actorPath(dataDir: string, name: Address): string {
  const plain = join(dataDir, ACTORS, name);
  // A directory of cluster version 1 may have an unescaped device name.
  if (DEVICE.test(name) && existsSync(plain)) return plain;
  return join(dataDir, ACTORS, directoryNameOf(name));
}

/** The directory in which a repair or a rebuild prepares the files that replace an actor's own. */
export function copyPath(directory: string): string {
  return `${directory}.copy`;
}

/**
 * Encodes an actor's name so that it is valid and unique on every file system, including those that
 * ignore case. Every UTF-8 byte other than a–z, 0–9, `_` and `-` becomes `%xx`. Long names end in a
 * hash.
 */
export function directoryNameOf(name: Address): string {
  if (DEVICE.test(name)) return `${name}%`;
  let encoded = '';
  for (const byte of Buffer.from(name)) {
    const letter = String.fromCharCode(byte);
    encoded += /[a-z0-9_-]/.test(letter) ? letter : `%${byte.toString(16).padStart(2, '0')}`;
  }
  if (encoded === '') return '%';
  if (encoded.length <= NAME_LENGTH_MAX) return encoded;
  const hash = createHash('sha256').update(name).digest('hex');
  return `${encoded.slice(0, NAME_LENGTH_MAX - hash.length - 1)}~${hash}`;
}
