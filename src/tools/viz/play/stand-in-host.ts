/** Runs a bundle with stand-ins for the imports and globals that it lacks, and lists them. */
import * as xstate from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { COMPONENT_FILE } from '../../../runtime/loader/assets.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { browserGlobals, realGlobal } from './browser-globals.js';
import {
  type Bundle,
  type BundledFile,
  type BundleHost,
  CONCLAVE_ID,
  XSTATE_ID,
} from './bundle.js';
import { MissingExports } from './missing-exports.js';
import { isStandIn, STAND_IN_TEXT, standIn, standInUses, unknownValue, used } from './stand-in.js';

/** The globals that do no I/O, and that both Node.js and browsers have. */
const REAL_GLOBALS = new RegExp(
  `^(${`undefined NaN Infinity Object Function Boolean Symbol Number BigInt String Math Date RegExp
    Intl Promise Proxy Reflect (Weak)?(Map|Set) WeakRef FinalizationRegistry Iterator DataView
    \\w*Array(Buffer)? \\w*Error DOMException is(NaN|Finite) parse(Int|Float) (en|de)codeURI\\w*
    atob btoa URL(SearchParams)? Text(En|De)coder Abort(Controller|Signal) (Custom)?Event Blob
    EventTarget Headers FormData queueMicrotask clearTimeout console crypto
    performance`.replaceAll(/\s+/g, '|')})$`,
);

/** The reason for a global that may be a typing mistake. */
export const UNDECLARED = 'not declared';

export interface Replacement {
  readonly name: string;
  readonly reason: string;
  /** True if the machine's own file uses the replaced value. */
  readonly isDirect: boolean;
}

export class StandInHost implements BundleHost {
  readonly replaced = new Map<string, Replacement>();
  readonly missingExports = new MissingExports();
  /** The first line of the machine's file that uses each global. */
  readonly globalLines = new Map<string, number>();
  /** Timers run only while the file loads, so that an `await` of a delay can end. */
  isLoading = true;
  readonly #entry: BundledFile | undefined;
  readonly #xstate: object;
  readonly #browser = browserGlobals();
  readonly #globals: Record<string, unknown>;
  readonly #isReversed = standInUses.mode === 'reversed';
  readonly #env = { NODE_ENV: this.#isReversed ? 'development' : 'production' };
  readonly #standIns = new Map<string, unknown>();

  /** `xstate` and `globals` are added to the usual ones. */
  constructor(entry: BundledFile | undefined, given: Record<'xstate' | 'globals', object>) {
    this.#entry = entry;
    this.#xstate = { ...xstate, ...given.xstate };
    this.#globals = Object.assign(Object.create(null), given.globals, {
      JSON: { stringify: JSON.stringify, parse: passingStandIns(JSON.parse) },
      structuredClone: passingStandIns(structuredClone),
      setTimeout: (run: (...given: unknown[]) => void, _: number, ...given: unknown[]) =>
        setTimeout(() => this.isLoading && run(...given)),
    });
  }

  provide(id: string): object | undefined {
    if (XSTATE_ID.test(id)) return this.#xstate;
    return CONCLAVE_ID.test(id) ? standIn(id, {}, { isModule: true }) : undefined;
  }

  globalsOf(file: BundledFile): object {
    const env = this.environmentOf(file);
    const meta = { env, url: 'file:///module.js', main: false, vitest: false };
    const process = file.isOwn ? { env } : { env, argv: [], versions: {} };
    const read = (name: string | symbol): unknown => {
      if (typeof name === 'symbol') return undefined;
      if (name in this.#globals) return this.#globals[name];
      if (name === 'process') return this.#partial(name, process, file);
      if (name === '__meta') return this.#partial('import.meta', meta, file);
      if (/^global(This)?$/.test(name)) return globalObject;
      if (REAL_GLOBALS.test(name) && name in globalThis) return realGlobal(name);
      const value = /^(window|self)$/.test(name) ? globalObject : this.#browser[name];
      if (!file.isOwn) return value;
      // Code that tests for a global can do without it, and may then create another machine.
      if (testsFor(file.code, name)) return used(name, this.#isReversed ? undefined : value);
      if (value === globalObject) return used(name, value);
      const isKnown =
        name in this.#browser || name in globalThis || /^__(dir|file)name$/.test(name);
      const line = file === this.#entry && !isKnown && this.globalLines.get(name);
      if (line) this.note(`${name} in line ${line}`, UNDECLARED);
      else this.note(name, 'global', file);
      return used(name, value ?? getOrAdd(this.#standIns, name, () => unknownValue(name)));
    };
    const get = (_: object, name: string | symbol): unknown => read(name);
    const has = (_: object, name: string | symbol): boolean => read(name) !== undefined;
    const globalObject: object = new Proxy(this.#globals, { get, has });
    // A forgotten import from XState is a mistake, and must throw.
    const isDeclared = (name: string | symbol) => !(name in this.#xstate) || name in globalThis;
    return new Proxy(this.#globals, { get, has: (_, name) => isDeclared(name) });
  }

  /** Returns the file's `process.env`. */
  protected environmentOf(file: BundledFile): object {
    // The real variables are left out, because a secret could become part of a stand-in's name.
    // Reading a variable counts as the use of a stand-in.
    return new Proxy(this.#env, {
      get: (known, name) => {
        const value = Reflect.get(known, name);
        // Most packages read NODE_ENV, but only to choose their checks and messages.
        if (typeof name === 'symbol' || (name in known && !file.isOwn)) return value;
        if (file.isOwn) this.note(name, `environment variable, ${value ?? 'left unset'}`, file);
        return used(`process.env.${name}`, value ?? (this.#isReversed ? 'true' : undefined));
      },
      has: (known, name) => used('process.env', name in known || this.#isReversed),
      ownKeys: (known) => used('process.env', Reflect.ownKeys(known)),
    });
  }

  /** Keeps the constants that the module has exported before it threw. */
  replace(importer: BundledFile, id: string, error: unknown, exports: unknown): object {
    // A package may catch the error itself. Otherwise the whole package is replaced.
    if (!importer.isOwn) throw error;
    this.note(id, messageOf(error), importer);
    const fields = Object.entries(Object.getOwnPropertyDescriptors(Object(exports)));
    const constants = fields
      .map(([key, { value }]) => [key, value])
      .filter(([, value]) => value !== undefined && typeof value !== 'function');
    const create = () => standIn(id, Object.fromEntries(constants), { isModule: true });
    return id.startsWith('.') ? create() : Object(getOrAdd(this.#standIns, `/${id}`, create));
  }

  complete(bundle: Bundle, importer: BundledFile, id: string, exports: object): void {
    if (!(id in importer.imports) || isStandIn(exports) || !('__esModule' in exports)) return;
    // After `export * from` a stand-in, a module may export any name.
    if (Object.keys(exports).some((it) => STAND_IN_TEXT.test(it))) {
      Reflect.setPrototypeOf(exports, standIn('default', {}, { isModule: true }));
    } else if (importer.isOwn && !COMPONENT_FILE.test(id)) {
      // The compiler of a framework adds exports to a component.
      this.missingExports.add(bundle, importer, id, exports);
    }
  }

  #partial(name: string, known: object, file: BundledFile): object {
    const get = (_: object, key: string | symbol): unknown => {
      if (typeof key === 'symbol' || key in known) return Reflect.get(known, key);
      this.note(`${name}.${key}`, 'global', file);
      return used(`${name}.${key}`, unknownValue(`${name}.${key}`));
    };
    return new Proxy(known, { get });
  }

  note(name: string, reason: string, user = this.#entry): void {
    const isDirect = user === this.#entry || this.replaced.get(name)?.isDirect === true;
    this.replaced.set(name, { name, reason: reason.trim().split('\n')[0] ?? '', isDirect });
  }
}

function testsFor(code: string, name: string): boolean {
  const tests = [`typeof ${name} `, `typeof globalThis.${name} `, `'${name}' in `, `"${name}" in `];
  return tests.some((it) => code.includes(it));
}

function passingStandIns<A extends unknown[]>(real: (...given: A) => unknown): typeof real {
  return (...given) => (isStandIn(given[0]) ? given[0] : real(...given));
}
