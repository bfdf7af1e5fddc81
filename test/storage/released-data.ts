/** Data written by version 0.1.0. */
import { mkdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';

/** By directory and file: what stands there before the last zeros, and how long it is. */
const RELEASED = new URL('../../../test/fixtures/released-0.1.0.json.br', import.meta.url);

/** Makes `store-data`, `shard-data`, `raft-data` and `serve-data` there. */
export function unpackReleased(root: string): void {
  const files = JSON.parse(brotliDecompressSync(readFileSync(RELEASED)).toString()) as Readonly<
    Record<string, readonly [string, number]>
  >;
  for (const [name, [content, sizeBytes]] of Object.entries(files)) {
    const path = join(root, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content, 'latin1');
    truncateSync(path, sizeBytes);
  }
}
