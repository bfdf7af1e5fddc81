/**
 * Lets the server's own OS user run `conclave admin` without the password. At each start the server
 * writes a random token to a file that only its user can read. A client on loopback asks for the
 * path (`CONCLAVE.ADMIN token-file`), reads the file and authenticates with `AUTH local-admin
 * <proof>`.
 *
 * The proof is an HMAC of the connection's two addresses. The token itself is never sent, so a
 * program that poses as a server gets nothing that it could reuse.
 */
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { mkdtempSync, readFileSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { HAS_FILE_MODES } from '../../../runtime/platform/system.js';
import { writeFileAtomic } from '../../../runtime/storage/files/atomic-file.js';
import { PRIVATE_FILE } from '../../../runtime/storage/files/file-modes.js';
import { removeTree } from '../../../runtime/storage/files/held-files.js';
import { hostIn } from '../../../runtime/support/addresses.js';

/** The user name in `AUTH` that goes with a proof. */
export const TOKEN_USER = 'local-admin';
/** The word after `CONCLAVE.ADMIN` that asks for the path of the token. */
export const TOKEN_FILE_VERB = 'token-file';

const FILE = 'admin-token';
const TOKEN_BYTES = 32;

/** Plain data, so that it can be passed to the thread of the Redis server. */
export interface AdminToken {
  readonly file: string;
  readonly secret: Uint8Array;
  /** What to delete at shutdown: the file, or the temporary directory that holds it. */
  readonly root: string;
}

/** The two ends of a TCP connection, each as `HOST:PORT`. */
export interface ConnectionEnds {
  readonly client: string;
  readonly server: string;
}

/**
 * Writes a new token to the data directory, which the caller must have locked. Falls back to a
 * private temporary directory if the data directory is absent, is full, or does not support file
 * permissions. Throws the system's error if the fallback fails too.
 */
export function createAdminToken(dataDir: string | undefined): AdminToken {
  if (dataDir !== undefined && HAS_FILE_MODES) {
    const file = resolve(dataDir, FILE);
    try {
      return writeToken(file, file);
    } catch {
      // Fall back to the temporary directory.
    }
  }
  const directory = mkdtempSync(resolve(tmpdir(), 'conclave-admin-'));
  return writeToken(join(directory, FILE), directory);
}

function writeToken(file: string, root: string): AdminToken {
  const token = { file, root, secret: Uint8Array.from(randomBytes(TOKEN_BYTES)) };
  try {
    writeFileAtomic(file, [token.secret], PRIVATE_FILE);
    // Some file systems, such as FAT and SMB mounts, ignore the mode.
    if (HAS_FILE_MODES && (statSync(file).mode & 0o077) !== 0) {
      throw new Error(`other users could read ${file}`);
    }
    return token;
  } catch (error) {
    removeAdminToken(token);
    throw error;
  }
}

export function removeAdminToken({ root }: AdminToken): void {
  try {
    removeTree(root);
  } catch {
    // A leftover token is harmless: no server accepts it again.
  }
}

/** Reads the token that a server has named. Throws if the file is unreadable or not a token. */
export function readAdminToken(file: string): Uint8Array {
  // The path comes from the network, so it must not lead to a device or to another secret.
  const stats = basename(file) === FILE ? statSync(file) : undefined;
  if (stats?.isFile() !== true || stats.size !== TOKEN_BYTES) {
    throw new Error('it is not a token file');
  }
  return readFileSync(file);
}

/** Proves knowledge of the token, for one connection only. */
export function tokenProof(secret: Uint8Array, { client, server }: ConnectionEnds): string {
  // A dual-stack listener sees IPv4 addresses in IPv6 form; `hostIn` undoes that.
  const ends = [client, server].map((end) => `${hostIn(end)} ${end.split(':').at(-1)}`);
  return createHmac('sha256', secret).update(ends.join(' ')).digest('hex');
}

export function isTokenProof(given: Uint8Array, secret: Uint8Array, ends: ConnectionEnds): boolean {
  const expected = Buffer.from(tokenProof(secret, ends));
  return given.length === expected.length && timingSafeEqual(given, expected);
}
