/**
 * Names the code of a user's state machine. A data directory records the whole name. The servers of
 * a cluster send its two parts separately, and tag their log entries with the first.
 */
import { createHash } from 'node:crypto';
import type { ModuleHash } from '../../runtime/loader/module-hash.js';
import { usage } from '../../runtime/support/errors.js';

const CODE_VERSION = /^[\w.+-]{1,64}$/;
const MODULE_DIGITS = 12;
/** No common hash or id has 26 hex digits, so a user's own version is not taken for such a name. */
const IMPORTS_DIGITS = 14;
const WITH_IMPORTS = new RegExp(`^[0-9a-f]{${MODULE_DIGITS + IMPORTS_DIGITS}}$`);

export const CODE_TAG_BYTES = 4;

/** Throws `USAGE` for an invalid `codeVersion`. */
export function codeNameOf(
  { module, imports }: Pick<ModuleHash, 'module' | 'imports'>,
  codeVersion?: string,
): string {
  if (codeVersion === undefined) {
    return module.slice(0, MODULE_DIGITS) + (imports?.slice(0, IMPORTS_DIGITS) ?? '');
  }
  if (typeof codeVersion === 'string' && CODE_VERSION.test(codeVersion)) return codeVersion;
  throw usage(`codeVersion must be a short string such as 'v2' or '1.4.0', not '${codeVersion}'`);
}

/**
 * The name that servers compare. A server that passes its stored name as `codeVersion` gets the
 * same result as before, so it can rejoin servers that set no `codeVersion`.
 */
export function clusterNameOf(name: string): string {
  return WITH_IMPORTS.test(name) ? name.slice(0, MODULE_DIGITS) : name;
}

/** The rest of the name, which covers the imported files. A user's own version has none. */
export function importsNameOf(name: string): string | undefined {
  return WITH_IMPORTS.test(name) ? name.slice(MODULE_DIGITS) : undefined;
}

/** In a cluster, every operation in the log begins with this tag of the code that submitted it. */
export function codeTagOf(clusterName: string): Uint8Array {
  return createHash('sha256').update(clusterName).digest().subarray(0, CODE_TAG_BYTES);
}

export function hasCodeTag(command: Uint8Array, tag: Uint8Array): boolean {
  return tag.every((byte, at) => byte === command[at]);
}
