/** Data directories that released versions have written. */
import { mkdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';

/**
 * - `released-VERSION`: the stores of that release. Those of 0.1.1 include a cluster on the peer
 *   ports 20401 to 20403.
 * - `damaged-0.1.1`: stores in which that release deleted a group, or was interrupted.
 */
type Archive = `released-${string}` | 'damaged-0.1.1';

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
