/**
 * Expands a job's arguments (files, directories and globs) into a list of files. Each file is
 * listed once, and the list is sorted by the bytes of the paths.
 */
import {
  accessSync,
  constants,
  type Dirent,
  existsSync,
  lstatSync,
  readdirSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { escapePath, globSync, isDynamicPattern } from 'tinyglobby';
import type { InputFingerprint } from '../../../../machines/mapreduce/job-spec.js';
import {
  HAS_SHELL_GLOBS,
  HIDES_LINKS,
  MAY_IGNORE_CASE,
  OF_VOLUME,
  slashed,
} from '../../../runtime/platform/system.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import { isNameOfJob, isOutputName } from '../output-directory.js';

export interface InputFile {
  /** The path that the app sees: the argument and any names below it, joined with `/`. */
  readonly file: string;
  /** The absolute path. */
  readonly path: string;
  readonly sizeBytes: number;
  /** The input can be read only once, sequentially, and only by this process. */
  readonly isStream?: true;
  /** Set by `textsOf` for a regular file. */
  readonly fingerprint?: InputFingerprint;
}

export interface InputOptions {
  /** The base of relative arguments; default: the current directory. */
  readonly cwd?: string;
  /**
   * The output directory. Files that jobs write there are not used as input, but other files in it
   * are.
   */
  readonly out: string;
  /** Called with a message that names skipped files: earlier output, or Hadoop's and Spark's. */
  readonly onNotice?: (message: string) => void;
}

/**
 * The unfinished output and the metadata that Hadoop and Spark leave next to their data. Those
 * engines skip every name that starts with `_`, but a name such as `_posts` is ordinary input here.
 */
const ENGINE_FILE = /^_(temporary|SUCCESS|spark_metadata|(started|committed)_\d+)$|\._COPYING_$/;
/** Parentheses that are neither escaped nor part of a pattern such as `@(a)`, `(a|b)` or `(a)?`. */
const PLAIN_PARENTHESES = /(?<![\\@!+*?])\(([^()|\\]*)\)(?![?+])/g;

/** Paths of this process's file descriptors. In another process they refer to other files. */
const OWN_FILES = /^\/(dev\/stdin|dev\/fd\/\d+|proc\/self\/fd\/\d+)$/;
/** `/dev/stdin` is accepted even on systems that have no such file. */
const STANDARD_INPUT: InputFile = {
  file: '/dev/stdin',
  path: '/dev/stdin',
  sizeBytes: 0,
  isStream: true,
};

/**
 * Lists all input files. Throws `INPUT` if an argument is missing or unreadable, if a glob matches
 * nothing, if an argument matches only earlier output, or if there are no files at all.
 */
export function findInputs(args: readonly string[], options: InputOptions): readonly InputFile[] {
  const finder = new InputFinder(options);
  for (const arg of args) finder.add(slashed(arg));
  const files = finder.sorted();
  const earlierOutput = finder.earlierOutput();
  if (earlierOutput.length > 0) for (const arg of args) refuseOnlyOutput(arg, options);
  const notifySkipped = ([first, ...others]: readonly string[], why: string): void => {
    const more = others.length === 0 ? '' : ` and ${others.length} more`;
    if (first !== undefined) options.onNotice?.(`skipped ${first}${more}: ${why}`);
  };
  notifySkipped(earlierOutput, "this job's earlier output; to read it, choose another --out");
  notifySkipped(
    finder.skipped(),
    'unfinished output or metadata of Hadoop or Spark; to read such a path, name it as an input',
  );
  if (files.length > 0) return files;
  if (args.length === 0) {
    throw new ConclaveError('INPUT', 'no input: name files, directories or globs after the app');
  }
  throw new ConclaveError(
    'INPUT',
    `no input: ${args.join(' ')} contains no files (dot-files and job output are ignored)`,
  );
}

/**
 * An argument with nothing but earlier output shows that the user wants that output as input. If
 * the job skipped it and then replaced it, its data would be lost.
 */
function refuseOnlyOutput(arg: string, options: InputOptions): void {
  // Each argument gets its own finder, because a finder skips what other arguments have reached.
  const finder = new InputFinder(options);
  finder.add(slashed(arg));
  if (finder.sorted().length > 0 || finder.earlierOutput().length === 0) return;
  throw new ConclaveError(
    'INPUT',
    `the input ${arg} matches only this job's earlier output, which a job cannot both read ` +
      'and replace; choose another --out, or leave that input out. If your shell expanded a *, ' +
      "quote it ('*'), and the job skips its earlier output",
  );
}

/** A file or directory that was found in a directory or by a glob. */
interface Entry {
  readonly reached: string;
  readonly path: string;
}

class InputFinder {
  readonly #cwd: string;
  readonly #out: string;
  /** Indexed by `keyOf(path)`. */
  readonly #found = new Map<string, InputFile>();
  /** Entries that were reached through a symbolic link to a directory. */
  readonly #linked: Entry[] = [];
  /** The paths, as reached, that were left out because they match `ENGINE_FILE`. */
  readonly #skipped = new Set<string>();
  /** Earlier output that was left out. A file is listed each time that it is reached. */
  readonly #earlierOutput: Entry[] = [];

  constructor(options: InputOptions) {
    this.#cwd = options.cwd ?? process.cwd();
    this.#out = realPath(resolve(this.#cwd, options.out));
  }

  add(arg: string): void {
    // An empty path would mean the current directory, but is probably an unset shell variable.
    if (arg === '') throw new ConclaveError('INPUT', "there is no file or directory ''");
    const path = resolve(this.#cwd, arg);
    const kind = kindOf(path);
    if (kind === 'file') this.#addFile(arg, path);
    else if (kind === 'directory') this.#addDirectory(withoutSlash(arg), path);
    // Read a special file such as a pipe only if an argument names it directly, because reading it
    // may block forever.
    else if (kind === 'other') this.#addFile(arg, path, 'other');
    else if (arg === STANDARD_INPUT.file) this.#found.set(arg, STANDARD_INPUT);
    else if (isDynamicPattern(arg)) this.#addGlob(arg);
    else throw new ConclaveError('INPUT', `there is no file or directory ${arg}`);
  }

  sorted(): InputFile[] {
    this.#followLinks();
    const files = [...this.#found.values()].map((input) => ({
      input,
      bytes: Buffer.from(input.file),
    }));
    files.sort((a, b) => Buffer.compare(a.bytes, b.bytes));
    return files.map(({ input }) => input);
  }

  /** Lists the skipped paths, except for empty marker files, which hold no data. */
  skipped(): string[] {
    return [...this.#skipped].sort().filter((reached) => {
      const path = resolve(this.#cwd, reached);
      return kindOf(path) !== 'file' || statSync(path).size > 0;
    });
  }

  /** Lists the earlier output that the arguments reach. Call `sorted` first. */
  earlierOutput(): string[] {
    const files = new Map(this.#earlierOutput.map(({ reached, path }) => [path, reached]));
    return [...files.values()].sort();
  }

  /** Names the matches as a shell would, keeping the literal prefix of the pattern unchanged. */
  #addGlob(pattern: string): void {
    const { base, wildcards } = dividePattern(pattern, this.#cwd);
    const cwd = resolve(this.#cwd, base);
    const matches = glob(escapeNames(wildcards, cwd), cwd);
    const named = wildcards.split('/');
    const count = (): number => this.#found.size + this.#linked.length + this.#earlierOutput.length;
    const before = count();
    let isKnown = false;
    for (const match of matches.map(withoutSlash)) {
      const parts = match.split('/');
      const at = parts.findIndex((part) => ENGINE_FILE.test(part) && !named.includes(part));
      if (at >= 0) {
        this.#skipped.add(`${base}${parts.slice(0, at + 1).join('/')}`);
        continue;
      }
      const entry = { reached: `${base}${match}`, path: resolve(cwd, match) };
      requireUtf8Name(entry.reached, entry.path);
      isKnown ||= this.#found.has(keyOf(entry.path));
      if (leadsThroughLink(cwd, match)) this.#linked.push(entry);
      else this.#addEntry(entry);
    }
    if (count() > before || isKnown) return;
    throw new ConclaveError('INPUT', `no file matches ${pattern}`);
  }

  #addDirectory(reached: string, path: string): void {
    for (const entry of this.#entriesOf(reached, path)) this.#addEntry(entry);
  }

  #addEntry(entry: Entry): void {
    const { reached, path } = entry;
    const kind = kindOf(path);
    if (kind === 'file') this.#addFile(reached, path);
    else if (kind === 'directory' && isLink(path)) this.#linked.push(entry);
    else if (kind === 'directory') this.#addDirectory(reached, path);
  }

  /**
   * Adds the entries that were reached through symbolic links, skipping any already seen. This runs
   * last, so a file that is also reachable without a link is listed under its direct path. Skipping
   * also breaks cycles of links.
   */
  #followLinks(): void {
    if (this.#linked.length === 0) return;
    const seen = new Set([...this.#found.values()].map(({ path }) => realPlace(path)));
    // If several links lead to one file, use the path with the fewest components.
    this.#linked.sort((a, b) => depthOf(a.reached) - depthOf(b.reached));
    // The loop appends to the list as it finds more entries.
    for (const { reached, path } of this.#linked) {
      const kind = kindOf(path);
      const place = kind === 'directory' ? realPath(path) : realPlace(path);
      if (seen.has(place)) continue;
      seen.add(place);
      if (kind === 'file') this.#addFile(reached, path);
      else if (kind === 'directory') {
        for (const entry of this.#entriesOf(reached, path)) this.#linked.push(entry);
      }
    }
  }

  #entriesOf(reached: string, path: string): Entry[] {
    if (this.#isOutput(path)) return [];
    const names = namesIn(reached, path).filter((name) => !isHidden(name));
    return names.flatMap((name) => {
      const entry = {
        reached: reached.endsWith('/') ? `${reached}${name}` : `${reached}/${name}`,
        path: resolve(path, name),
      };
      requireUtf8Name(entry.reached, entry.path);
      if (!ENGINE_FILE.test(name)) return [entry];
      this.#skipped.add(entry.reached);
      return [];
    });
  }

  #addFile(file: string, path: string, kind: 'file' | 'other' = 'file'): void {
    const key = keyOf(path);
    if (this.#found.has(key)) return;
    if (this.#isOutput(path)) {
      const real = realPath(path);
      if (isOutputName(basename(real))) this.#earlierOutput.push({ reached: file, path: real });
      return;
    }
    try {
      accessSync(path, constants.R_OK);
      // Treat `/dev/stdin` as a stream even if it is a file, because tasks run in other processes.
      const isStream = kind === 'other' || OWN_FILES.test(path);
      const input = { file, path, sizeBytes: isStream ? 0 : statSync(path).size };
      this.#found.set(key, isStream ? { ...input, isStream } : input);
    } catch (cause) {
      throw new ConclaveError('INPUT', `cannot read ${file}: ${messageOf(cause)}`, { cause });
    }
  }

  #isOutput(path: string): boolean {
    const real = realPath(path);
    return isNameOfJob(basename(real)) && dirname(real) === this.#out;
  }
}

/** Returns the same key for all spellings of a path on a case-insensitive file system. */
function keyOf(path: string): string {
  return MAY_IGNORE_CASE ? `${path.normalize().toLowerCase()}\0${realPath(path)}` : path;
}

/** Returns undefined for a missing file or a broken link. */
function kindOf(path: string): 'file' | 'directory' | 'other' | undefined {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return undefined;
    if (stats.isFile()) return 'file';
    return stats.isDirectory() ? 'directory' : 'other';
  } catch (cause) {
    // A cycle of symbolic links.
    if ((cause as NodeJS.ErrnoException).code === 'ELOOP') return undefined;
    throw new ConclaveError('INPUT', `cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}

/**
 * Throws if a file name is not valid UTF-8. Node.js replaces the invalid bytes with U+FFFD when it
 * lists a directory, and then cannot open the file by that name.
 */
function requireUtf8Name(reached: string, path: string): void {
  if (!path.includes('\ufffd')) return;
  if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) return;
  throw new ConclaveError('INPUT', `cannot read ${reached}: its name is not UTF-8; rename it`);
}

function isLink(path: string): boolean {
  if (lstatSync(path).isSymbolicLink()) return true;
  return HIDES_LINKS && dirname(realPath(path)) !== realPath(dirname(path));
}

function isHidden(name: string): boolean {
  return name.startsWith('.') || OF_VOLUME.includes(name);
}

function namesIn(reached: string, path: string): string[] {
  try {
    return readdirSync(path);
  } catch (cause) {
    throw new ConclaveError('INPUT', `cannot read ${reached}: ${messageOf(cause)}`, { cause });
  }
}

/**
 * Splits a pattern after its longest prefix that exists. That prefix is literal even if it looks
 * like a pattern, as `export (1)` does. `base` is empty or ends in `/`.
 */
function dividePattern(pattern: string, cwd: string): { base: string; wildcards: string } {
  let base = '';
  for (const part of withoutSlash(pattern).split('/').slice(0, -1)) {
    if (/[\\*?()[\]{}!]/.test(part) && !existsSync(resolve(cwd, `${base}${part}`))) break;
    base += `${part}/`;
  }
  return { base, wildcards: pattern.slice(base.length) };
}

/** Escapes each component that is the name of an existing file, and all plain parentheses. */
function escapeNames(pattern: string, cwd: string): string {
  const parts: string[] = [];
  for (const part of pattern.split('/')) {
    const literal = escapePath(part);
    const isName =
      literal !== part && !/[*?]/.test(part) && glob([...parts, literal].join('/'), cwd).length > 0;
    parts.push(isName ? literal : part.replace(PLAIN_PARENTHESES, '\\($1\\)'));
  }
  return parts.join('/');
}

function glob(pattern: string, cwd: string): string[] {
  return globSync(pattern, {
    cwd,
    fs: { readdirSync: readerThroughLinks(pattern) },
    onlyFiles: false,
    expandDirectories: false,
    caseSensitiveMatch: HAS_SHELL_GLOBS,
  });
}

/**
 * Returns a `readdirSync` for globbing that treats links to directories as directories. `**` would
 * follow a cycle of links forever. To prevent that, if a directory is reached again through a link
 * with the same name, it is listed again only if the new path is shorter.
 */
function readerThroughLinks(pattern: string): typeof readdirSync {
  const isEndless = pattern.includes('**');
  const depths = new Map<string, number>();
  /** Maps a path to the name of the last link in it. */
  const links = new Map<string, string>();
  const read = (listed: string): Dirent[] => {
    const path = resolve(listed);
    const link = links.get(path) ?? links.get(dirname(path));
    if (link !== undefined) {
      links.set(path, link);
      const place = `${link}/${realPath(path)}`;
      const depth = depthOf(path);
      if (isEndless && depth >= (depths.get(place) ?? Number.POSITIVE_INFINITY)) return [];
      depths.set(place, depth);
    }
    const entries = readdirSync(path, { withFileTypes: true });
    for (const entry of entries) {
      if (!entry.isSymbolicLink()) continue;
      if (!lstatSync(realPath(resolve(path, entry.name))).isDirectory()) continue;
      links.set(resolve(path, entry.name), entry.name);
      entry.isSymbolicLink = () => false;
      entry.isDirectory = () => true;
    }
    return entries;
  };
  // The glob library always calls it with `withFileTypes`.
  return read as unknown as typeof readdirSync;
}

/** Returns true if any parent directory in `match` is a symbolic link. */
function leadsThroughLink(cwd: string, match: string): boolean {
  const parts = match.split('/');
  return parts.slice(1).some((_, i) => isLink(resolve(cwd, parts.slice(0, i + 1).join('/'))));
}

function realPath(path: string): string {
  try {
    return realpathSync.native(path);
  } catch {
    return path;
  }
}

function depthOf(path: string): number {
  return slashed(path).split('/').length;
}

/** Resolves the links in a path's directories, but not in its last component. */
function realPlace(path: string): string {
  return resolve(realPath(dirname(path)), basename(path));
}

function withoutSlash(path: string): string {
  return path.length > 1 ? path.replace(/\/+$/, '') || '/' : path;
}
