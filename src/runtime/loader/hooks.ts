/**
 * Helps the loader of Node.js with what only a compiler or a bundler accepts, so that a thread has
 * one module graph. The hooks act only on the files that a user's module imports, directly or not.
 * They leave the rest of the program alone.
 */
import { existsSync, readFileSync } from 'node:fs';
import {
  createRequire,
  type LoadFnOutput,
  type LoadHookContext,
  type LoadHookSync,
  type ResolveFnOutput,
  type ResolveHookSync,
  registerHooks,
} from 'node:module';
import { pathToFileURL } from 'node:url';
import { crc32 } from 'node:zlib';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { localPath, TYPESCRIPT_FILE, UserModule } from '../support/user-module.js';
import { isIgnoredAsset } from './assets.js';
import { type CompiledFile, compiledFiles } from './compiled.js';
import { isConclave, isLibrary, isOwnImport } from './frames.js';
import { importedPath, jitiFor } from './jiti.js';

/** A URL with this parameter is a separate copy of a file. Its own imports are copies too. */
const COPY = 'conclave';
/** The hooks give no help to a copy whose name starts with this. */
const UNAIDED = 'unaided';
const COMPILABLE = /\.([cm]?ts|m?js|[jt]sx)$/;
/** A false match, as in a comment, at worst compiles a module that Node.js could have run. */
const MODULE_SYNTAX = /(^|[;}])[ \t]*(import\s*[\s{*'"]|export\s)/m;
/** Only the compiler can tell whether a file with such text needs `CompiledFile.needsGlobals`. */
const MAY_NEED_ENV = /\bimport\.meta\.env\b/;
const MAY_NEED_COMMONJS = /\b(require[.(]|exports(\.\w| =)|__(dir|file)name\b)/;
const LINKED = 'CONCLAVE_LINKED';

const requireHere = createRequire(import.meta.url);
/** The URLs of the users' modules and their imports. */
const inScope = new Set<string>();
/** The paths in each unaided copy that is being linked. */
const linking = new Map<string, string[]>();
/** The paths of the files that Node.js has linked without help. */
const linkedByNode = new Set<string>();
/** The checksum that each of the user's own files had when a module first imported it. */
const ownFiles = new Map<string, number>();
/** The paths of the user's files that TypeScript imports, directly or not. */
const belowTypeScript = new Set<string>();
const compiling = new Set<string>();
const resolvers = new Map<string, ReturnType<typeof jitiFor>>();
let copies = 0;
let hasHooks: boolean | undefined;

/** Prepares the import of a user's module. A module that Node.js can link will run uncompiled. */
export async function prepareImport(url: string): Promise<void> {
  if (!helpImportsOf([url]) || localPath(url) === undefined) return;
  const name = `${UNAIDED}${++copies}`;
  const paths: string[] = [];
  linking.set(name, paths);
  const isLinked = (await linkErrorOf(copyOf(url, name))) === undefined;
  linking.delete(name);
  for (const path of paths.filter((it) => TYPESCRIPT_FILE.test(it))) {
    if (isLinked) linkedByNode.add(path);
    else linkedByNode.delete(path);
    // Node.js keeps the uncompiled text of a CommonJS file that it has linked.
    if (!isLinked && !requireHere.cache[path]?.loaded) delete requireHere.cache[path];
  }
}

/** Returns the paths of the user's files that have changed since a module first imported them. */
export function editedFiles(): Set<string> {
  return new Set(ownFiles.keys().filter((path) => checksumOf(path) !== ownFiles.get(path)));
}

/** Returns a URL under which a module runs again. `paths` are its file and the user's imports. */
export function freshUrlOf(url: string, paths: readonly string[] = []): string {
  // Node.js caches CommonJS and JSON by path.
  for (const path of paths) delete requireHere.cache[path];
  // The result for an unchanged file can depend on an edited one.
  compiledFiles.clear();
  resolvers.clear();
  return copyOf(url, `${++copies}`);
}

/** Returns the error that a module's imports cause, if any. None of its code runs. */
export async function linkErrorOf(url: string): Promise<unknown> {
  if (!helpImportsOf([url])) return undefined;
  // Node.js links all imports first. It then runs them in order, and the first one throws.
  const imports = [moduleWith(`throw new Error('${LINKED}')`), url];
  const code = imports.map((it) => `import ${JSON.stringify(it)};`).join('');
  // A bundler would fail at an `import()` here, before Conclave could say that it must be external.
  const loading = UserModule.load(moduleWith(code));
  return loading.catch((error) => (error?.message === LINKED ? undefined : error));
}

/** Returns false in Bun and Jest. They have no hooks, and load modules in their own way. */
export function helpImportsOf(urls: readonly string[]): boolean {
  for (const url of urls) inScope.add(url);
  try {
    hasHooks ??= Boolean(registerHooks({ resolve, load }));
  } catch {
    hasHooks = false;
  }
  return hasHooks;
}

function moduleWith(code: string): string {
  return `data:text/javascript,${encodeURIComponent(code)}`;
}

function copyOf(url: string, name: string): string {
  const copy = new URL(url);
  copy.searchParams.set(COPY, name);
  return copy.href;
}

function copyNameOf(url: string): string {
  return (url.includes(COPY) && URL.parse(url)?.searchParams.get(COPY)) || '';
}

/** Whether a file gets the rules of TypeScript instead of those of Node.js. */
export function isCompiled(path: string): boolean {
  return TYPESCRIPT_FILE.test(path) ? !linkedByNode.has(path) : path.endsWith('.jsx');
}

function isPlainLibrary(path: string): boolean {
  return isLibrary(path) && !TYPESCRIPT_FILE.test(path);
}

/** Whether a file is JSON that is imported without `with { type: 'json' }`. */
export function isJsonModule(file: string, context: LoadHookContext): boolean {
  return file.endsWith('.json') && !isRequire(context) && context.importAttributes?.type !== 'json';
}

export function isRequire({ conditions = [] }: { conditions?: Iterable<string> }): boolean {
  return [...conditions].includes('require');
}

const resolve: ResolveHookSync = (specifier, context, next) => {
  const { parentURL = '' } = context;
  const isImported = inScope.has(parentURL);
  if (!isImported && !inScope.has(specifier)) return next(specifier, context);
  const importer = isImported ? localPath(parentURL) : undefined;
  const copy = importer === undefined ? '' : copyNameOf(parentURL);
  // A package may require a module only to find out whether it is installed.
  const isHelped = importer !== undefined && !(isPlainLibrary(importer) && isRequire(context));
  const found =
    isHelped && !copy.startsWith(UNAIDED)
      ? resolveWithHelp(specifier, importer, (it) => next(it, context))
      : next(specifier, context);
  const path = localPath(found.url);
  if (path === undefined || isConclave(path)) return found;
  const isOwn =
    importer === undefined || (ownFiles.has(importer) && isOwnImport(path, importer, specifier));
  if (isOwn && importer && (TYPESCRIPT_FILE.test(importer) || belowTypeScript.has(importer))) {
    belowTypeScript.add(path);
  }
  if (isOwn) getOrAdd(ownFiles, path, () => checksumOf(path));
  // Node.js remembers a failed load, so an unaided copy also copies a package's TypeScript.
  const isCopied = copy !== '' && (isOwn || TYPESCRIPT_FILE.test(path));
  const url = isCopied ? copyOf(found.url, copy) : found.url;
  inScope.add(url);
  return { ...found, url };
};

/** Adds `paths`, extensions and index files, and finds `a.ts` for `a.js`. */
function resolveWithHelp(
  specifier: string,
  importer: string,
  next: (specifier: string) => ResolveFnOutput,
): ResolveFnOutput {
  if (isIgnoredAsset(specifier)) {
    const url = moduleWith(`const it = ${JSON.stringify(specifier)};export { it as default };`);
    return { url, format: 'module', shortCircuit: true };
  }
  const find = (): string | undefined => {
    const jiti = getOrAdd(resolvers, importer, () => jitiFor(importer));
    return importedPath(jiti, specifier);
  };
  const resultFor = (path: string) => ({ url: pathToFileURL(path).href, shortCircuit: true });
  // For TypeScript, an entry of `paths` hides a package with the same name.
  const own = isCompiled(importer) && !specifier.startsWith('.') ? find() : undefined;
  if (own !== undefined && isOwnImport(own, importer, specifier)) return resultFor(own);
  try {
    return next(specifier);
  } catch (error) {
    const path = find();
    if (path === undefined) throw error;
    return resultFor(path);
  }
}

const load: LoadHookSync = (url, context, next) => {
  const path = inScope.has(url) ? localPath(url) : undefined;
  // Another loader of the program may supply a file that is not on the disk.
  if (path === undefined || !existsSync(path)) return next(url, context);
  const copy = copyNameOf(url);
  const isUnaided = copy.startsWith(UNAIDED);
  if (!isUnaided && isJsonModule(path, context)) return jsonModule(path);
  if (isPlainLibrary(path) || !COMPILABLE.test(path)) return next(url, context);
  const source = sourceAt(path);
  const isTypeScript = TYPESCRIPT_FILE.test(path);
  const isModule = MODULE_SYNTAX.test(source);
  // Node.js would notice this only when the file runs.
  const isMislabelled = isModule && context.format?.startsWith('commonjs');
  if (isUnaided) {
    linking.get(copy)?.push(path);
    if (isMislabelled) throw new SyntaxError('not CommonJS');
  } else {
    const isHelped = isModule && (isTypeScript || belowTypeScript.has(path));
    const isNeeded = isCompiled(path) || (isHelped && isMislabelled);
    const mayNeedGlobals =
      MAY_NEED_ENV.test(source) || (isHelped && MAY_NEED_COMMONJS.test(source));
    const file = isNeeded ? compiled(path, source) : mayNeedGlobals && withGlobals(path, source);
    if (file) return { format: file.format, source: file.code, shortCircuit: true };
  }
  // Without a format, Node.js warns of each file in a package that has no `type`.
  if (!isModule || context.format || !(isTypeScript || isUnaided)) return next(url, context);
  return next(url, { ...context, format: isTypeScript ? 'module-typescript' : 'module' });
};

/** Returns the compiled file, if it uses a global that Node.js does not give to an ES module. */
function withGlobals(path: string, source: string): CompiledFile | undefined {
  try {
    const file = compiled(path, source);
    return file.needsGlobals ? file : undefined;
  } catch {
    // Node.js may know syntax that the compiler does not.
    return undefined;
  }
}

function compiled(path: string, source: string): CompiledFile {
  const known = compiledFiles.get(path);
  if (known?.source === source) return known;
  const { compile }: typeof import('./compile.js') = requireHere('./compile.js');
  const compiledAt = (it: string) => (compiling.has(it) ? undefined : compiled(it, sourceAt(it)));
  compiling.add(path);
  try {
    const file = compile(path, source, compiledAt);
    compiledFiles.set(path, file);
    return file;
  } finally {
    compiling.delete(path);
  }
}

function checksumOf(path: string): number {
  return existsSync(path) ? crc32(readFileSync(path)) : -1;
}

function sourceAt(path: string): string {
  return new TextDecoder().decode(readFileSync(path));
}

/** Exports the data, and each of its fields. */
function jsonModule(path: string): LoadFnOutput {
  const names = Object.keys(Object(requireHere(path))).filter((it) => it !== 'default');
  const fields = names.map((name, at) => {
    const key = JSON.stringify(name.toWellFormed());
    return `const field${at} = data[${key}]; export { field${at} as ${key} };`;
  });
  const source = `import { createRequire } from 'node:module';
    const data = createRequire(import.meta.filename)(import.meta.filename);
    export default data; ${fields.join('')}`;
  return { format: 'module', source, shortCircuit: true };
}
