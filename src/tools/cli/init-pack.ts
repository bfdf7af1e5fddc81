/**
 * Packs an installation of Conclave for `conclave init`. The tarball has the same files as that of
 * `npm pack`, which is several times slower: it matches each file against hundreds of patterns.
 */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { globSync } from 'tinyglobby';

/** npm packs these files even though the manifest's `files` omits them. */
const ALWAYS_PACKED = ['package.json', 'README.md', 'LICENSE'];
const BLOCK_BYTES = 512;
/** The time that npm gives each packed file, so that equal files give an equal tarball. */
const MODIFIED_SECONDS = Date.UTC(1985, 9, 26, 8, 15) / 1000;

/** Returns a gzipped tar archive. `patterns` is the field `files` of the manifest in `root`. */
export async function pack(root: string, patterns: readonly string[]): Promise<Uint8Array> {
  const blocks = filesOf(root, patterns).flatMap((file) => {
    const path = join(root, file);
    const contents = readFileSync(path);
    const mode = statSync(path).mode & 0o100 ? 0o755 : 0o644;
    const padding = Buffer.alloc((BLOCK_BYTES - (contents.length % BLOCK_BYTES)) % BLOCK_BYTES);
    return [headerOf(`package/${file}`, mode, contents.length), contents, padding];
  });
  const endOfArchive = Buffer.alloc(2 * BLOCK_BYTES);
  return promisify(gzip)(Buffer.concat([...blocks, endOfArchive]));
}

/** Only a clone has the two ignore files. An installed package lacks the files that they name. */
function filesOf(root: string, patterns: readonly string[]): string[] {
  const exampleOutputs = linesOf(join(root, 'examples/.gitignore')).map((line) => {
    return `examples/**/${line.replace(/\/$/, '')}`;
  });
  const ignore = ['**/node_modules', ...exampleOutputs];
  const files = globSync([...ALWAYS_PACKED, ...patterns], { cwd: root, ignore }).sort();
  const rules = new Set(linesOf(join(root, 'dist/.npmignore')));
  if (rules.size === 0) return files;
  return files.filter((it) => !it.startsWith('dist/') || isPacked(it.slice('dist'.length), rules));
}

/** Applies the three kinds of rules that `build/package-files.mjs` writes to `dist/.npmignore`. */
function isPacked(path: string, rules: ReadonlySet<string>): boolean {
  if (/\.d\.[cm]?ts$/.test(path)) return rules.has(`!${path}`);
  const [, folder] = path.split('/');
  return rules.has(`!/${folder}`) && !rules.has(`${path.replace(/\.map$/, '')}*`);
}

function linesOf(path: string): string[] {
  if (!existsSync(path)) return [];
  return readFileSync(path, 'utf8').match(/^[^#\r\n].*/gm) ?? [];
}

/** The header of a regular file, in the ustar format of POSIX. */
function headerOf(path: string, mode: number, size: number): Buffer {
  const header = Buffer.alloc(BLOCK_BYTES);
  const writeText = (text: string, offset: number, length: number): void => {
    if (Buffer.byteLength(text) > length) throw new Error(`${path} is too long for a tar archive`);
    header.write(text, offset);
  };
  const writeNumber = (value: number, offset: number, length: number): void => {
    writeText(`${value.toString(8).padStart(length - 1, '0')}\0`, offset, length);
  };
  writeText(posix.basename(path), 0, 100);
  writeNumber(mode, 100, 8);
  writeNumber(0, 108, 8); // user
  writeNumber(0, 116, 8); // group
  writeNumber(size, 124, 12);
  writeNumber(MODIFIED_SECONDS, 136, 12);
  writeText('0', 156, 1); // the type of a regular file
  writeText('ustar', 257, 6);
  writeText('00', 263, 2); // version
  writeText(posix.dirname(path), 345, 155);
  // The checksum counts its own field as spaces.
  header.fill(' ', 148, 156);
  const checksum = header.reduce((sum, byte) => sum + byte, 0);
  writeNumber(checksum, 148, 7);
  return header;
}
