/**
 * Finds the files of a job: files, directories and globs as they were named, each file once, in the
 * order of the bytes of its path. `file` is the path as reached, which is what an app is told.
 */
import {
  accessSync,
  constants,
  type Dirent,
  existsSync,
  lstatSync,
  readdirSync,
  realpathSync,
  type Stats,
  statSync,
} from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { globSync, isDynamicPattern } from 'tinyglobby';
import type { InputFingerprint } from '../../machines/mapreduce/job-spec.js';
import { ConclaveError, messageOf } from '../errors.js';
import { HAS_SHELL_GLOBS, HIDES_LINKS, MAY_IGNORE_CASE, OF_VOLUME, slashed } from '../system.js';
import { isNameOfJob } from './output-directory.js';

export interface InputFile {
  /** The path as reached: the argument, and what follows it, joined with `/`. */
  readonly file: string;
  /** Absolute. */
  readonly path: string;
  readonly sizeBytes: number;
  /** It can be read once, from its beginning to its end, and by this process alone. */
  readonly isStream?: true;
  /** Set by `textsOf` for a file that tasks read in place. */
  readonly fingerprint?: InputFingerprint;
}

export interface InputOptions {
  /** Relative arguments start here; default: the current directory. */
  readonly cwd?: string;
  /** The output directory: what jobs write there is no input, and all else in it is. */
  readonly out: string;
}

/** What this process has open; the same names mean something else to every other. */
const OWN_FILES = /^\/(dev\/stdin|dev\/fd\/\d+|proc\/self\/fd\/\d+)$/;
/** Also where the system has no file of that name. */
const STANDARD_INPUT: InputFile = {
  file: '/dev/stdin',
  path: '/dev/stdin',
  sizeBytes: 0,
  isStream: true,
};

/**
 * All input files. Throws `INPUT` when an argument does not exist or cannot be read, a glob matches
 * nothing, or there is no file at all.
 */
export function findInputs(args: readonly string[], options: InputOptions): readonly InputFile[] {
  const finder = new InputFinder(options);
  for (const arg of args) finder.add(slashed(arg));
  const files = finder.sorted();
  if (files.length > 0) return files;
  if (args.length === 0) {
    throw new ConclaveError('INPUT', 'no input: name files, directories or globs after the app');
  }
  throw new ConclaveError(
    'INPUT',
    `no input: ${args.join(' ')} holds no file (dot-files and the output of jobs do not count)`,
  );
}

/** A file or directory that was not named itself. */
interface Entry {
  readonly reached: string;
  readonly path: string;
}

class InputFinder {
  readonly #cwd: string;
  readonly #out: string;
  /** By `keyOf` their paths. */
  readonly #found = new Map<string, InputFile>();
  /** What is behind links to directories. */
  readonly #linked: Entry[] = [];

  constructor(options: InputOptions) {
    this.#cwd = options.cwd ?? process.cwd();
    this.#out = realPath(resolve(this.#cwd, options.out));
  }

  add(arg: string): void {
    // The current directory, as a path; more likely a variable of a script that is not set.
    if (arg === '') throw new ConclaveError('INPUT', "there is no file or directory ''");
    const path = resolve(this.#cwd, arg);
    const kind = kindOf(path);
    if (kind === 'file') this.#addFile(arg, path);
    else if (kind === 'directory') this.#addDirectory(withoutSlash(arg), path);
    // A pipe, for one. What is only found in a directory is not read: it may wait for ever.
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

  /** Reached as a shell would: what the pattern has as plain text stays as it stands. */
  #addGlob(pattern: string): void {
    const { base, wildcards } = dividePattern(pattern, this.#cwd);
    const cwd = resolve(this.#cwd, base);
    const fs = { readdirSync: readerThroughLinks(wildcards) };
    const matches = globSync(wildcards, {
      cwd,
      fs,
      onlyFiles: false,
      expandDirectories: false,
      caseSensitiveMatch: HAS_SHELL_GLOBS,
    });
    const before = this.#found.size + this.#linked.length;
    let isKnown = false;
    for (const match of matches.map(withoutSlash)) {
      const entry = { reached: `${base}${match}`, path: resolve(cwd, match) };
      requireUtf8Name(entry.reached, entry.path);
      isKnown ||= this.#found.has(keyOf(entry.path));
      if (leadsThroughLink(cwd, match)) this.#linked.push(entry);
      else this.#addEntry(entry);
    }
    if (this.#found.size + this.#linked.length > before || isKnown) return;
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
   * Comes last, and reads nothing that was reached before: links may lead round in circles, and
   * files keep the names that they have without them.
   */
  #followLinks(): void {
    if (this.#linked.length === 0) return;
    const seen = new Set([...this.#found.values()].map(({ path }) => realPlace(path)));
    // What several links lead to has the shortest of its names.
    this.#linked.sort((a, b) => depthOf(a.reached) - depthOf(b.reached));
    // The list grows meanwhile.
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
    return names.map((name) => {
      const entry = {
        reached: reached.endsWith('/') ? `${reached}${name}` : `${reached}/${name}`,
        path: resolve(path, name),
      };
      requireUtf8Name(entry.reached, entry.path);
      return entry;
    });
  }

  #addFile(file: string, path: string, kind: 'file' | 'other' = 'file'): void {
    const key = keyOf(path);
    if (this.#found.has(key) || this.#isOutput(path)) return;
    try {
      accessSync(path, constants.R_OK);
      // Another process has another standard input, also where it is a file.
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

/** The same for two spellings of one absolute path, where the file system ignores case. */
function keyOf(path: string): string {
  return MAY_IGNORE_CASE ? `${path.normalize().toLowerCase()}\0${realPath(path)}` : path;
}

/** Undefined: there is nothing, or a link that leads nowhere. */
function kindOf(path: string): 'file' | 'directory' | 'other' | undefined {
  const stats = statsOf(path);
  if (stats === undefined) return undefined;
  if (stats.isFile()) return 'file';
  return stats.isDirectory() ? 'directory' : 'other';
}

function statsOf(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false });
  } catch (cause) {
    // Links that lead to each other, or to themselves.
    if ((cause as NodeJS.ErrnoException).code === 'ELOOP') return undefined;
    throw new ConclaveError('INPUT', `cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}

/** A name that is not UTF-8 is listed with U+FFFD in it, and nothing can be opened by that. */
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
 * Splits a pattern before its first part that is not plain text; `base` is empty or ends in `/`.
 */
function dividePattern(pattern: string, cwd: string): { base: string; wildcards: string } {
  const parts = pattern.split('/');
  // Where nothing can be escaped, `Program Files (x86)` is plain text because it is there.
  const isName = (at: number) =>
    !HAS_SHELL_GLOBS && existsSync(resolve(cwd, parts.slice(0, at + 1).join('/')));
  const first = parts.findIndex((part, at) => isDynamicPattern(part) && !isName(at));
  // A brace may hold a slash, so that no part alone is a pattern.
  if (first <= 0) return { base: '', wildcards: pattern };
  return { base: `${parts.slice(0, first).join('/')}/`, wildcards: parts.slice(first).join('/') };
}

/**
 * Lists directories for a glob, with links to directories as directories. Links may lead round in
 * circles, which `**` would follow for ever: behind links of one name it sees a directory again
 * only on a shorter way.
 */
function readerThroughLinks(pattern: string): typeof readdirSync {
  const isEndless = pattern.includes('**');
  const depths = new Map<string, number>();
  /** By path: the name of the last link on the way. */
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
  // Globs ask for entries only.
  return read as unknown as typeof readdirSync;
}

/** Whether one of the directories on the way is a symbolic link. */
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

/** Where a file, or the link to one, really is. */
function realPlace(path: string): string {
  return resolve(realPath(dirname(path)), basename(path));
}

function withoutSlash(path: string): string {
  return path.length > 1 ? path.replace(/\/+$/, '') || '/' : path;
}
