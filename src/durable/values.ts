/** Copies and encodes the user's values. References to actors are stored as their addresses. */
import { bytesOf, stringOf } from '../../actors/codec/byte-strings.js';
import { decodeStructured, encodeStructured } from '../rsm/structured.js';

/** Identifies an actor: the key of its instance, and its number there. The root's number is 0. */
export interface Address {
  readonly key: string;
  readonly actor: number;
  /** Set for a child, because a new instance with the same key reuses the numbers. */
  readonly incarnation?: string;
}

/** The property that holds the `Address` of an actor, or of a reference to an instance. */
export const ADDRESS: unique symbol = Symbol.for('conclave.durable.address');

/** The only field of a stored reference. */
const REFERENCE = 'conclave$ref';
/** The built-in classes that are stored as they are. */
const LEAVES = new Set(['Date', 'RegExp', 'Error', 'DOMException', 'ArrayBuffer']);

type Fields = Record<string, unknown>;
/** Returns the replacement for a value that is not plain data. `place` is the enclosing field. */
type Replace = (value: unknown, place: string) => unknown;

export function addressOf(value: unknown): Address | undefined {
  return (value as { readonly [ADDRESS]?: Address } | undefined)?.[ADDRESS];
}

/** Copies plain data, and keeps everything else. The caller may then change the original. */
export function copyOf<T>(value: T): T {
  return isFlat(value) ? { ...value } : (new Copier((it) => it).copy(value) as T);
}

/** Copies plain data like `copyOf`, and replaces each actor or reference. */
export function rebind<T>(value: T, resolve: (address: Address) => unknown): T {
  if (isFlat(value)) return { ...value };
  return new Copier((it) => {
    const address = addressOf(it);
    return address === undefined ? it : resolve(address);
  }).copy(value) as T;
}

/**
 * Returns a function that makes storable copies. That function throws a TypeError for a value that
 * would not work after a restore. `onReference` may shorten the address that is stored.
 */
export function flattener(
  onReference: (address: Address, value: unknown) => Partial<Address> = (address) => address,
): (value: unknown) => unknown {
  const copier: Copier = new Copier((value, place) => {
    const address = addressOf(value);
    if (address !== undefined) return { [REFERENCE]: { ...onReference(address, value) } };
    if (isDataOnly(value)) return copier.copyFields(value as Fields);
    const where = place === '' ? '' : ` at '${place}'`;
    throw new TypeError(`${describe(value)}${where} cannot be stored; use plain data instead`);
  });
  return (value) => copier.copy(value);
}

/** Replaces the stored references in a decoded value. */
export function revive<T>(value: T, resolve: (address: Partial<Address>) => unknown): T {
  return new Copier((it) => {
    const address = (it as Fields)[REFERENCE];
    return address === undefined ? it : resolve(address as Partial<Address>);
  }).copy(value) as T;
}

/** Encodes a flattened value as a string with one character per byte. */
export function encode(value: unknown): string {
  return stringOf(encodeStructured(value, { isStrict: false }));
}

export function decode(encoded: string): unknown {
  return decodeStructured(bytesOf(encoded));
}

/** Makes deep copies that keep cycles and shared objects. */
class Copier {
  readonly #replace: Replace;
  readonly #copies = new Map<unknown, unknown>();

  constructor(replace: Replace) {
    this.#replace = replace;
  }

  copy(value: unknown, place = ''): unknown {
    if (typeof value === 'function' || typeof value === 'symbol') {
      return this.#replace(value, place);
    }
    if (typeof value !== 'object' || value === null) return value;
    const known = this.#copies.get(value);
    if (known !== undefined) return known;
    if (Array.isArray(value)) {
      const copy = this.#begin(value, value.slice());
      value.forEach((item, at) => {
        copy[at] = this.copy(item, place);
      });
      return copy;
    }
    if (ADDRESS in value || REFERENCE in value) return this.#replace(value, place);
    return isPlain(value) ? this.copyFields(value as Fields) : this.#copyInstance(value, place);
  }

  copyFields(value: Fields): Fields {
    // Spreading defines the fields, so assigning to `__proto__` below cannot set the prototype.
    const copy = this.#begin(value, { ...value });
    for (const name of Object.keys(copy)) copy[name] = this.copy(copy[name], name);
    return copy;
  }

  #copyInstance(value: object, place: string): unknown {
    const kind = kindOf(value);
    if (kind === 'Map') {
      const copy = this.#begin(value, new Map());
      for (const [key, item] of value as Map<unknown, unknown>) {
        copy.set(this.copy(key, place), this.copy(item, place));
      }
      return copy;
    }
    if (kind === 'Set') {
      const copy = this.#begin(value, new Set());
      for (const item of value as Set<unknown>) copy.add(this.copy(item, place));
      return copy;
    }
    const isLeaf = LEAVES.has(kind) || ArrayBuffer.isView(value) || value instanceof Error;
    return isLeaf ? value : this.#replace(value, place);
  }

  #begin<T>(value: object, copy: T): T {
    this.#copies.set(value, copy);
    return copy;
  }
}

/** Whether the value is a plain object without nested objects, as most events are. */
function isFlat(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || ADDRESS in value) return false;
  if (Object.getPrototypeOf(value) !== Object.prototype) return false;
  for (const name in value) if (typeof (value as Fields)[name] === 'object') return false;
  return true;
}

function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

/** Also true for the objects of another realm, such as a Jest sandbox. */
function isPlain(value: object): boolean {
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || !prototype || !Object.getPrototypeOf(prototype);
}

/** Whether a value is an instance of a class without methods, which a restore would lose. */
function isDataOnly(value: unknown): boolean {
  if (kindOf(value) !== 'Object' || REFERENCE in (value as object)) return false;
  for (let at = value as object; !isPlain(at); at = Object.getPrototypeOf(at)) {
    if (Reflect.ownKeys(Object.getPrototypeOf(at)).length > 1) return false;
  }
  return true;
}

function describe(value: unknown): string {
  if (typeof value !== 'object' || value === null) return `a ${typeof value}`;
  if (REFERENCE in value) return `an object with the reserved field '${REFERENCE}'`;
  return `an instance of ${value.constructor?.name || 'a class'}`;
}
