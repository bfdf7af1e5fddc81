/**
 * Finds and loads what a user has written: an app of MapReduce, a state machine, a service, an
 * actor. Where the exports of a module are depends on what made it: `import` finds all of a
 * CommonJS module on its default export, and in there compilers put what was the default export.
 */
import { existsSync } from 'node:fs';
import { isAbsolute, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { codeOf, messageOf } from './errors.js';
import { withoutSlashBeforeDrive } from './system.js';

const RELATIVE = /^\.\.?[\\/]/;
const MODULE_FILE = /\.[cm]?[jt]s$/;
const TYPESCRIPT_FILE = /\.([cm]?ts|tsx)$/;
/** What a path in a URL has in the place of `%`, `?` and `#`. */
const ESCAPED = /%(25|3F|23)/g;
/** Nobody wraps a default export more often. */
const LAYERS_MAX = 5;

/**
 * The URL of a module that is given as one, as a path or by the name of its package. A relative
 * path is from the current folder, as of any file that a program opens.
 */
export function moduleUrl(module: URL | string): string {
  const text = String(module);
  const isPath = isAbsolute(text) || RELATIVE.test(text);
  // A package may be called like a file.
  if (!isPath && !(MODULE_FILE.test(text) && existsSync(resolve(text)))) return text;
  const path = resolve(withoutSlashBeforeDrive(text));
  const url = pathToFileURL(path).href;
  // The `pathname` of a URL is taken for a path, too: its escapes are those of the URL.
  return existsSync(path) ? url : url.replace(ESCAPED, decodeURIComponent);
}

/** The path of a `file:` URL; undefined for others, and for one that names another machine. */
export function localPath(url: string): string | undefined {
  try {
    return fileURLToPath(url);
  } catch {
    return undefined;
  }
}

/** The flags by which this process runs TypeScript, for others that are to run the same. */
export function typescriptFlags(flags: readonly string[] = process.execArgv): string[] {
  return flags.filter((flag) => /^--(no-)?experimental-(strip|transform)-types$/.test(flag));
}

type Exports = Readonly<Record<string, unknown>>;

export class UserModule {
  /** The objects in which its exports may be, from the outside in. */
  readonly #layers: readonly Exports[];

  constructor(layers: readonly Exports[]) {
    this.#layers = layers;
  }

  /** Throws what the module throws, or why Node.js does not load it. */
  static async load(url: string): Promise<UserModule> {
    try {
      return UserModule.of(await import(url));
    } catch (error) {
      throw explained(url, error);
    }
  }

  /** Takes what `import` has returned. */
  static of(namespace: unknown): UserModule {
    const layers = [namespace as Exports];
    for (let inner = layers[0]?.['default']; layers.length < LAYERS_MAX; ) {
      if (!canHaveExports(inner) || layers.includes(inner)) break;
      layers.push(inner);
      inner = inner['default'];
    }
    return new UserModule(layers);
  }

  /**
   * The export of that name. A function of an object is called as its method, whoever calls it; a
   * class becomes a function that makes one.
   */
  named(name: string): unknown {
    const value = this.#layers.find((layer) => layer[name] !== undefined)?.[name];
    // Some names of CommonJS are on the module too, where they have lost their object.
    const owner = this.#layers.findLast((layer) => layer[name] === value);
    return callable(value, owner);
  }

  /** The default export, or all exports together: the first that is a function, or `fits`. */
  whole(fits: (candidate: Exports) => boolean): unknown {
    const [namespace, ...inner] = this.#layers;
    const all = namespace === undefined ? inner : [...inner, namespace];
    const found = all.find((layer) => typeof layer === 'function' || fits(layer));
    return callable(found, undefined);
  }

  /** With the exports of what its default export makes, if that is a class or a function. */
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

/** Also one that was compiled to a function, which has its methods on its prototype. */
function isClass(value: object): boolean {
  const own = Object.getOwnPropertyDescriptor(value, 'prototype');
  if (own === undefined) return false;
  const methods = Object.getOwnPropertyNames(own.value ?? {});
  return own.writable === false || methods.some((name) => name !== 'constructor');
}

/** What to do, where the error of Node.js has only what it could not do. */
function explained(url: string, error: unknown): unknown {
  const path = localPath(url);
  if (path === undefined) return error;
  const [code = '', message] = [codeOf(error), messageOf(error)];
  if (code === 'ERR_MODULE_NOT_FOUND' && !existsSync(path)) {
    const where = "a relative path is from the current folder, new URL('./a.js', import.meta.url)";
    return new Error(`there is no file ${path}; ${where} from that of the program`, {
      cause: error,
    });
  }
  const isRefused = error instanceof SyntaxError || code.startsWith('ERR_');
  if (!TYPESCRIPT_FILE.test(path) || !isRefused || /find package/.test(message)) return error;
  const advice = `compile it to JavaScript first; Node.js ${process.version} does not run it`;
  return new Error(`${advice}: ${message}`, { cause: error });
}
