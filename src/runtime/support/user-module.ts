/**
 * Finds and loads user modules: MapReduce apps, state machines, services and actors. The location
 * of the exports depends on how the module was built. `import` puts the exports of a CommonJS
 * module on its default export, and compilers nest the original default export inside that.
 */
import { existsSync } from 'node:fs';
import { isAbsolute, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { withoutSlashBeforeDrive } from '../platform/system.js';
import { codeOf } from './errors.js';

const RELATIVE = /^\.\.?[\\/]/;
export const MODULE_FILE = /\.([cm]?[jt]s|tsx)$/;
export const TYPESCRIPT_FILE = /\.([cm]?ts|tsx)$/;
/** The URL escapes for `%`, `?` and `#`. */
const ESCAPED = /%(25|3F|23)/g;
/** V8's messages for `import` and `export` in a CommonJS file. These errors have no code. */
const MODULE_SYNTAX = /^(Cannot use import statement outside a module|Unexpected token 'export')$/;
/** The maximum depth of nested default exports. */
const LAYERS_MAX = 5;

/**
 * Converts a URL, path or package name to a specifier for `import`. A relative path starts at the
 * current directory. If `a.js` does not exist but `a.ts` does, or the reverse, the result names the
 * existing file, so that a program works both before and after `tsc`.
 */
export function moduleUrl(module: URL | string): string {
  const url = urlOf(String(module));
  const twin = url.replace(/(?<=\.[cm]?)[jt]s$/, (it) => (it === 'js' ? 'ts' : 'js'));
  const exists = (it: string): boolean => existsSync(localPath(it) ?? '');
  return !exists(url) && exists(twin) ? twin : url;
}

function urlOf(text: string): string {
  const isPath = isAbsolute(text) || RELATIVE.test(text);
  // A package name may look like a file name, so it counts as a file only if that file exists.
  if (!isPath && !(MODULE_FILE.test(text) && existsSync(resolve(text)))) return text;
  const path = resolve(withoutSlashBeforeDrive(text));
  const url = pathToFileURL(path).href;
  // The caller may have passed a URL's `pathname`, which is already escaped.
  return existsSync(path) ? url : url.replace(ESCAPED, decodeURIComponent);
}

/** Returns the path of a `file:` URL, or undefined for any other URL or a remote host. */
export function localPath(url: string): string | undefined {
  try {
    return fileURLToPath(url);
  } catch {
    return undefined;
  }
}

/** Returns this process's TypeScript flags, to pass on to child processes. */
export function typescriptFlags(flags: readonly string[] = process.execArgv): string[] {
  return flags.filter((flag) => /^--(no-)?(experimental-)?strip-types$/.test(flag));
}

type Exports = Readonly<Record<string, unknown>>;

export class UserModule {
  /** The objects that may hold the exports, from the outermost to the innermost. */
  readonly #layers: readonly Exports[];

  constructor(layers: readonly Exports[]) {
    this.#layers = layers;
  }

  /** Throws the module's own exception, or an error that explains why Node.js cannot load it. */
  static async load(url: string): Promise<UserModule> {
    try {
      return UserModule.of(await import(url));
    } catch (error) {
      throw explained(url, error);
    }
  }

  /** Wraps the result of `import`. */
  static of(namespace: unknown): UserModule {
    const layers = [namespace as Exports];
    for (let inner = layers[0]?.['default']; layers.length < LAYERS_MAX;) {
      if (!canHaveExports(inner) || layers.includes(inner)) break;
      layers.push(inner);
      inner = inner['default'];
    }
    return new UserModule(layers);
  }

  /**
   * Returns the export with this name. A function is bound to the object that holds it, and a class
   * is wrapped in a function that constructs an instance.
   */
  named(name: string): unknown {
    const value = this.#layers.find((layer) => layer[name] !== undefined)?.[name];
    // Node.js also copies CommonJS exports to the namespace, so bind to the innermost owner.
    const owner = this.#layers.findLast((layer) => layer[name] === value);
    return callable(value, owner);
  }

  /**
   * Returns the first default export that is a function or is accepted by `fits`. If there is none,
   * returns the module namespace, provided that `fits` accepts it.
   */
  whole(fits: (candidate: Exports) => boolean): unknown {
    const [namespace, ...inner] = this.#layers;
    const all = namespace === undefined ? inner : [...inner, namespace];
    const found = all.find((layer) => typeof layer === 'function' || fits(layer));
    return callable(found, undefined);
  }

  /** Returns the name and value of every export, outermost first. A value may occur twice. */
  entries(): [string, unknown][] {
    return this.#layers.flatMap((layer) => Object.entries(layer));
  }

  /** If the default export is a class or a factory, calls it and adds the result as a layer. */
  async made(): Promise<UserModule> {
    const make = this.whole(() => false) as (() => unknown) | undefined;
    const it = await make?.();
    return canHaveExports(it) ? new UserModule([...this.#layers, it]) : this;
  }
}

function canHaveExports(value: unknown): value is Exports {
  return (typeof value === 'object' && value !== null) || typeof value === 'function';
}

function callable(value: unknown, owner: unknown): unknown {
  if (typeof value !== 'function') return value;
  if (isClass(value)) return (...given: unknown[]) => Reflect.construct(value, given);
  return value.bind(owner);
}

/** Also detects a class that was compiled to a function with methods on its prototype. */
function isClass(value: object): boolean {
  const own = Object.getOwnPropertyDescriptor(value, 'prototype');
  if (own === undefined) return false;
  const methods = Object.getOwnPropertyNames(own.value ?? {});
  return own.writable === false || methods.some((name) => name !== 'constructor');
}

/** Adds advice to the error that Node.js throws for a missing file, or for the wrong format. */
function explained(url: string, error: unknown): unknown {
  if (error instanceof SyntaxError && MODULE_SYNTAX.test(error.message)) {
    const remedy = "run 'npm pkg set type=module' in its project, or give it the extension .mjs";
    error.message += `. Node.js reads the file as CommonJS; ${remedy}`;
  }
  const path = localPath(url);
  if (path === undefined || codeOf(error) !== 'ERR_MODULE_NOT_FOUND' || existsSync(path))
    return error;
  const where = 'a relative path starts at the current directory';
  const message =
    `there is no file ${path}; ${where}, so use new URL('./a.js', import.meta.url) for a ` +
    'file next to your program';
  return new Error(message, { cause: error });
}
