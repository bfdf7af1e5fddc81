/** Data directories that released versions have written. */
import { mkdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';

/**
 * - `released-0.1.0`: commit ede24f2.
 * - `released-ee09b06`: commit ee09b06, including a cluster on the peer ports 20401 to 20403.
 * - `released-1916c732`: commit 1916c732, including durable statecharts and their backup.
 * - `damaged-ee09b06`: stores in which commit ee09b06 deleted a group, or was interrupted.
 */
type Archive = 'released-0.1.0' | 'released-ee09b06' | 'released-1916c732' | 'damaged-ee09b06';

/** By path: a file's content without its trailing zeros, and its length. */
type Files = Readonly<Record<string, readonly [content: string, sizeBytes: number]>>;

/** Creates the archive's data directories under `root`. */
export function unpackReleased(root: string, archive: Archive = 'released-0.1.0'): void {
  const url = new URL(`../../../test/fixtures/${archive}.json.br`, import.meta.url);
  const files = JSON.parse(brotliDecompressSync(readFileSync(url)).toString()) as Files;
  for (const [name, [content, sizeBytes]] of Object.entries(files)) {
    const path = join(root, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content, 'latin1');
    truncateSync(path, sizeBytes);
  }
}
