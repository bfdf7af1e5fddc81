/** Tells a user's code from that of libraries in a stack trace, without loading the compiler. */
import { existsSync } from 'node:fs';
import { dirname, relative, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { localPath } from '../support/user-module.js';

export interface SourceLine {
  readonly path: string;
  readonly line: number;
}

/** A line of a stack trace that ends with a path or URL and a position. */
const FRAME = /(?:^|[ (])((?:file:|\/|[A-Za-z]:[\\/]).*?):(\d+)(?::\d+)?\)?$/gm;
// The inner URL keeps bundlers from resolving the folder as a module.
const CONCLAVE_ROOT = fileURLToPath(new URL('../../../', new URL(import.meta.url)));

/** Whether a file is a part of Conclave's own code. */
export function isConclave(path: string): boolean {
  return path.startsWith(CONCLAVE_ROOT);
}

/** Whether a file belongs to an installed package or to Conclave. */
export function isLibrary(path: string): boolean {
  return isConclave(path) || /[\\/]node_modules[\\/]/.test(path);
}

/** Whether an imported file is the user's own. The project may itself be installed as a package. */
export function isOwnImport(path: string, importer: string, specifier: string): boolean {
  if (!isLibrary(path)) return true;
  const folders = relative(dirname(importer), path).split(sep);
  // A relative path, or an entry of `imports` in package.json.
  return /^[.#]/.test(specifier) && !folders.includes('node_modules') && !isConclave(path);
}

/** Returns the frames of a stack trace that are in files, the innermost first. */
export function framesOf(stack: string): SourceLine[] {
  return [...stack.matchAll(FRAME)].map(([, place = '', line]) => {
    return { path: localPath(place) ?? resolve(place), line: Number(line) };
  });
}

export function firstUserFrame(stack: string): SourceLine | undefined {
  return framesOf(stack).find(({ path, line }) => !isLibrary(path) && line > 0 && existsSync(path));
}
