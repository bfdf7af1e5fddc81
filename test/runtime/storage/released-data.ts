/** Data directories that released versions have written. */
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import { pathsBelow } from '../../paths-below.js';

const FIXTURES = new URL('../../../../test/fixtures/', import.meta.url);

/**
 * - `released-VERSION`: the stores of that release. Those of 0.1.1 include a cluster on the peer
 *   ports 20401 to 20403.
 * - `clusters-VERSION`: its killed clusters, from `record-cluster.ts`.
 * - `damaged-0.1.1`: stores in which that release deleted a group, or was interrupted.
 * - `rare-VERSION`: data that only that release wrote. The test that opens it says what it holds.
 */
type Archive = `${'released' | 'clusters' | 'rare'}-${string}` | 'damaged-0.1.1';

/** The releases that have an archive of this kind, oldest first. */
export function releasesWith(kind: 'released' | 'clusters'): readonly string[] {
  return readdirSync(FIXTURES)
    .flatMap((name) => new RegExp(`^${kind}-(.+)\\.json\\.br$`).exec(name)?.[1] ?? [])
    .sort(new Intl.Collator('en', { numeric: true }).compare);
}

/** The releases that `record-release.ts` has recorded. Earlier ones have other contents. */
export const RECORDED = releasesWith('released').filter(
  (release) => !['0.1.0', '0.1.1', '0.2.0'].includes(release),
);

/** By path: a file's content without its trailing zeros, and its length. */
type Files = Readonly<Record<string, readonly [content: string, sizeBytes: number]>>;

/** Writes the files under `root` to the archive. */
export function packReleased(root: string, archive: Archive): void {
  const names = pathsBelow(root).filter((name) => statSync(join(root, name)).isFile());
  const files: Files = Object.fromEntries(
    names.map((name) => {
      const bytes = readFileSync(join(root, name));
      const end = bytes.findLastIndex((byte) => byte !== 0) + 1;
      return [name, [bytes.toString('latin1', 0, end), bytes.length]];
    }),
  );
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 };
  const packed = brotliCompressSync(JSON.stringify(files), { params });
  writeFileSync(new URL(`${archive}.json.br`, FIXTURES), packed);
}

/** Creates the archive's data directories under `root`. */
export function unpackReleased(root: string, archive: Archive = 'released-0.1.0'): void {
  const url = new URL(`${archive}.json.br`, FIXTURES);
  const files = JSON.parse(brotliDecompressSync(readFileSync(url)).toString()) as Files;
  for (const [name, [content, sizeBytes]] of Object.entries(files)) {
    const path = join(root, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content, 'latin1');
    truncateSync(path, sizeBytes);
  }
}
