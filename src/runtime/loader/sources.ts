/** Parses a module and the files of its project that it imports, without running them. */

import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { pathToFileURL } from 'node:url';
import { getBOMEncoding, legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import type { Jiti } from 'jiti';
import { localPath, MODULE_FILE, TYPESCRIPT_FILE } from '../support/user-module.js';
import { ASSET } from './assets.js';
import { isLibrary } from './frames.js';
import { jitiFor } from './jiti.js';
import { manifestsAbove } from './project-layout.js';
import type { SyntaxNode, SyntaxPath } from './syntax.js';

const TEXT_FILE = /\.([cm]?[jt]sx?|json)$/;
const MAY_BE_COMMONJS = /\.c?[jt]s$/;
/** A module that is valid UTF-8 may contain a NUL character, but not among its first bytes. */
const MARK_BYTES = 4;

export interface SourceFile {
  readonly path: string;
  /** The lines with a top-level `await`. */
  readonly awaitLines: number[];
  /** The imports that cannot be resolved, each with a function that tries again. */
  readonly unresolved: { readonly line: number; resolve(): string | undefined }[];
  syntaxErrorLine?: number;
}

/**
 * Returns the module and the imports that `isOwn` accepts, by default all except libraries.
 * `onPath` runs before each read.
 */
export function sourcesOf(
  entry: string,
  onPath: (path: string) => void = () => {},
  isOwn: (path: string, importer: string, specifier: string) => boolean = (it) => !isLibrary(it),
): SourceFile[] {
  const jiti = jitiFor(entry);
  const paths = new Set([entry]);
  const files: SourceFile[] = [];
  for (const path of paths) {
    onPath(path);
    if (!MODULE_FILE.test(path) && !path.endsWith('.jsx')) continue;
    const file: SourceFile = { path, awaitLines: [], unresolved: [] };
    files.push(file);
    parse(jiti, file, (specifier, line) => {
      if (isBuiltin(specifier) || ASSET.test(specifier)) return;
      const options = { parentURL: pathToFileURL(realpathSync(path)), try: true } as const;
      const resolve = (): string | undefined => {
        const found = localPath(jiti.esmResolve(specifier, options) ?? '');
        if (found === undefined || existsSync(found)) return found;
        // Node.js remembers where it found a file, even after the file was deleted.
        return undefined;
      };
      const imported = resolve();
      if (imported === undefined) file.unresolved.push({ line, resolve });
      else if (isOwn(imported, path, specifier)) paths.add(imported);
    });
  }
  return files;
}

/** Returns the name and the version of the package that has this file. */
export function packageOf(path: string): string {
  // A folder of a package may have a package.json that only sets the format of its files.
  const { name, version } = manifestsAbove(path).find((it) => it.name !== undefined) ?? {};
  return `${name}@${version}`;
}

/** Explains a failed load, if the module or a file that it imports is not in UTF-8. */
export function encodingErrorIn(entry: string): Error | undefined {
  const paths: string[] = [];
  sourcesOf(entry, (path) => paths.push(path));
  return paths
    .filter((it) => TEXT_FILE.test(it))
    .map(encodingErrorOf)
    .find(Boolean);
}

function parse(
  jiti: Jiti,
  file: SourceFile,
  onImport: (specifier: string, line: number) => void,
): void {
  const enter = (path: SyntaxPath): void => {
    const { type, loc } = path.node;
    const specifier = literalOf(importedBy(path.node));
    if (typeof specifier === 'string') onImport(specifier, loc.start.line);
    if (type === 'AwaitExpression' && path.getFunctionParent() === null) {
      file.awaitLines.push(loc.start.line);
    }
  };
  const pre = ({ path }: { path: SyntaxPath }): void => {
    path.traverse({ enter });
    // Leave nothing to compile.
    path.node.body = [];
  };
  const result = jiti.options.transform?.({
    source: sourceText(file.path),
    filename: file.path,
    ts: TYPESCRIPT_FILE.test(file.path),
    jsx: file.path.endsWith('x'),
    babel: {
      plugins: [{ pre }],
      parserOpts: { allowReturnOutsideFunction: MAY_BE_COMMONJS.test(file.path) },
    },
  });
  if (result?.error?.loc !== undefined) file.syntaxErrorLine = result.error.loc.line;
}

function importedBy(node: SyntaxNode): SyntaxNode | null | undefined {
  if (node.callee?.type === 'Import' || node.callee?.name === 'require') return node.arguments?.[0];
  if (node.type === 'TSExternalModuleReference') return node.expression;
  return node.importKind === 'type' ? undefined : node.source;
}

/** The value of a literal. A template literal with substitutions has none. */
function literalOf(node: SyntaxNode | null | undefined): unknown {
  return node?.quasis?.length === 1 ? node.quasis[0]?.value.cooked : node?.value;
}

/** Returns an error for a file in UTF-16 or UTF-32, which neither Node.js nor a compiler reads. */
export function encodingErrorOf(path: string): Error | undefined {
  const head = sourceBytes(path).subarray(0, MARK_BYTES);
  const marked = getBOMEncoding(head);
  if (marked === 'utf-8' || (marked === null && !head.includes(0))) return undefined;
  const problem = marked === null ? 'is not UTF-8' : `is encoded as ${marked.toUpperCase()}`;
  return new Error(`${path} ${problem}; save it as UTF-8`);
}

/** Also decodes UTF-16, so that a search by content finds such a file, and its load explains. */
export function sourceText(path: string): string {
  return legacyHookDecode(sourceBytes(path));
}

/** Returns no bytes for a file that cannot be read. Loading the module reports that error. */
function sourceBytes(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch {
    return Buffer.alloc(0);
  }
}
