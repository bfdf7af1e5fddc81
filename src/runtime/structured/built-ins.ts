/**
 * Classifies objects for every place that copies or compares a user's value. An object is data
 * (`builtInClassOf`), an error, a built-in object whose content cannot be copied (`opaqueClassOf`),
 * or an instance of the user's own class. Each place has its own rule only for the last kind.
 */
import { VIEWS } from './structured-format.js';
import { isTemporalClass } from './temporal.js';

/** Undefined in a browser, which cannot detect a proxy. */
export const isProxy: ((value: unknown) => boolean) | undefined =
  globalThis.process?.getBuiltinModule?.('node:util').types.isProxy;

/** The classes that decoding restores, apart from errors and Temporal values. */
const KEPT_CLASSES = new Set([
  ...['Object', 'Array', 'Date', 'Map', 'Set', 'RegExp', 'ArrayBuffer'],
  ...VIEWS.keys(),
]);

/** The modules of Node.js with classes that are written in JavaScript, and hide their content. */
const MODULES = ['async_hooks', 'crypto', 'net', 'perf_hooks', 'stream', 'util', 'vm'];
/** A bound function has no name here. */
const NATIVE_FUNCTION = /^function [^(]+\(\) \{\s+\[native code\]\s+\}$/;
/** Matches private members, and the helpers that compilers generate for them. */
const PRIVATE_MEMBER = /\.#[\w$]|__classPrivateField|__privateGet/;

const builtInPrototypes = new WeakMap<object, boolean>();

/**
 * The name of the value's class, if decoding restores that class. A `Buffer` counts as a
 * `Uint8Array`. It compares names, because a value of another realm has other prototypes.
 */
export function builtInClassOf(value: object): string | undefined {
  const kind = kindOf(value);
  const prototype = Object.getPrototypeOf(value);
  // The fake timers of test runners replace `Date` with a subclass that has its own `now`.
  if (kind === 'Date' && Object.hasOwn(prototype?.constructor ?? {}, 'now')) return kind;
  const { constructor: owner } = value;
  if (owner?.prototype !== prototype) return undefined;
  if (isTemporalClass(kind)) return kind === `Temporal.${owner.name}` ? kind : undefined;
  const name = owner.name === 'Buffer' ? 'Uint8Array' : owner.name;
  return name === kind && KEPT_CLASSES.has(kind) ? kind : undefined;
}

/**
 * Returns a name for the object's class if that class is built in, or extends one that is. The
 * fields of such an object lack its content. The caller must handle data and errors first.
 */
export function opaqueClassOf(value: object): string | undefined {
  const [own, ...inherited] = prototypesOf(value);
  // An `EventTarget` hides only its listeners, so a subclass has all its data in its fields.
  const bases = inherited.filter((it) => it !== EventTarget.prototype);
  if (own === undefined || !(isBuiltIn(own) || bases.some(isBuiltIn))) return undefined;
  const name = Object.hasOwn(own, 'constructor') && value.constructor.name;
  return name || kindOf(value);
}

/** Whether a class of the user gives the object private members. */
export function hasPrivateMembers(value: object): boolean {
  return prototypesOf(value).some((it) => {
    return !isBuiltIn(it) && PRIVATE_MEMBER.test(String(it.constructor));
  });
}

/** The prototypes of an object, without the `Object.prototype` of its realm. */
export function prototypesOf(value: object): object[] {
  const prototype = Object.getPrototypeOf(value);
  const isLast = prototype === null || Object.getPrototypeOf(prototype) === null;
  return isLast ? [] : [prototype, ...prototypesOf(prototype)];
}

function isBuiltIn(prototype: object): boolean {
  let verdict = builtInPrototypes.get(prototype);
  if (verdict === undefined) {
    const fieldOf = (key: PropertyKey) => Object.getOwnPropertyDescriptor(prototype, key)?.value;
    const owner = fieldOf('constructor');
    // The prototypes of iterators have methods, but no class.
    if (typeof owner !== 'function')
      verdict = Reflect.ownKeys(prototype).map(fieldOf).some(isNative);
    else verdict = isNative(owner) || isProvidedByNode(owner);
    builtInPrototypes.set(prototype, verdict);
  }
  return verdict;
}

function isNative(value: unknown): boolean {
  return (
    typeof value === 'function' && NATIVE_FUNCTION.test(Function.prototype.toString.call(value))
  );
}

function isProvidedByNode(type: { readonly name: string }): boolean {
  // The module `stream` inherits `EventEmitter`, which has all its content in its fields.
  const has = (owner: object = {}): boolean => {
    return Object.hasOwn(owner, type.name) && Reflect.get(owner, type.name) === type;
  };
  // A class that the user has assigned to a global variable is enumerable.
  if (has(globalThis)) return !Object.prototype.propertyIsEnumerable.call(globalThis, type.name);
  return has(Intl) || MODULES.some((name) => has(globalThis.process?.getBuiltinModule?.(name)));
}

export function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

export function isError(value: unknown): value is Error {
  return value instanceof Error || kindOf(value) === 'Error';
}
