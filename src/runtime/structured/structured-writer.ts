/**
 * Encodes user values. It follows structured cloning, with three differences. A class instance with
 * `toJSON` is replaced by that method's result. Errors keep a custom `name` and `code`. Views that
 * share a buffer are decoded with separate buffers, each holding only the visible bytes.
 */
import { ByteWriter } from '../../../actors/codec/bytes.js';
import { ERROR_FIELDS, ERRORS, KIND, STRUCTURED, VIEWS } from './structured-format.js';

/** Thrown for a value that cannot be encoded. The message names the offending part. */
export class NotCloneable extends Error {
  constructor(what: string, place?: string | number) {
    super(`${what} cannot be encoded${place === undefined ? '' : ` (at '${place}')`}`);
    this.name = 'NotCloneable';
  }
}

export interface StructuredOptions {
  /**
   * If true, functions, promises and similar values are refused. If false, a function becomes
   * undefined and a thread-bound object becomes an empty object, so states and results may have
   * methods.
   */
  readonly isStrict: boolean;
  /** Keeps the null prototype of an object, and refuses an instance whose class would be lost. */
  readonly refusesClasses?: boolean;
  /** A `Buffer` is decoded as a `Buffer`. By default, it becomes a `Uint8Array`. */
  readonly keepsBuffers?: boolean;
  /**
   * Turns on the rule for copied errors (`isKeptInCopy`), under which no error is refused. Once an
   * error has taken this many bytes, its further objects and long texts are left out too.
   */
  readonly errorBytesMax?: number;
  /** These errors are exempt from that rule, and keep the plain data in all their fields. */
  readonly wholeErrors?: WeakSet<Error>;
  /** Refuses objects that are nested more deeply. By default, only the stack limits the depth. */
  readonly depthMax?: number;
}

/** Throws `NotCloneable`, or a `RangeError` if the value is nested too deeply. */
export function writeStructured(
  value: unknown,
  options: StructuredOptions,
  onCopiedError?: () => void,
): Uint8Array {
  return new StructuredWriter(options, onCopiedError).finish(value);
}

/** Built-in classes whose instances are bound to one thread. */
const THREAD_BOUND = new Set([
  ...['Promise', 'WeakMap', 'WeakSet', 'WeakRef', 'FinalizationRegistry', 'SharedArrayBuffer'],
  ...['Generator', 'AsyncGenerator', 'Map Iterator', 'Set Iterator', 'Array Iterator'],
  ...['Blob', 'File', 'MessagePort', 'ReadableStream', 'WritableStream'],
]);

/** The classes that decoding restores, apart from errors. */
const KEPT_CLASSES = new Set([
  ...['Object', 'Array', 'Date', 'Map', 'Set', 'RegExp', 'ArrayBuffer'],
  ...VIEWS.keys(),
]);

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
  const name = owner.name === 'Buffer' ? 'Uint8Array' : owner.name;
  return name === kind && KEPT_CLASSES.has(kind) ? kind : undefined;
}

/** A text in an error keeps this many characters, however large the error is. */
const ERROR_TEXT_CHARS = 4096;

type Plain = Readonly<Record<string, unknown>>;

class StructuredWriter {
  readonly #bytes = new ByteWriter();
  readonly #isStrict: boolean;
  readonly #refusesClasses: boolean;
  readonly #depthMax: number;
  readonly #known = new Map<object, number>();
  #objectCount = 0;
  /** The objects that were first written inside the current error, which may have lost parts. */
  readonly #insideError: object[] = [];
  /** The most recent key or index, for error messages. */
  #place: string | number | undefined;
  #depth = 0;
  readonly #errorBytesMax: number | undefined;
  /** Inside an error, the output size at which that error has taken `errorBytesMax`. */
  #errorEnd: number | undefined;
  /** Whether the innermost error is one of `wholeErrors`. */
  #isErrorWhole = false;
  /** The numbers of the objects that are `Buffer`s. */
  readonly #buffers: number[] = [];
  readonly #options: StructuredOptions;
  readonly #onCopiedError: (() => void) | undefined;

  constructor(options: StructuredOptions, onCopiedError: (() => void) | undefined) {
    const { isStrict, refusesClasses = false, depthMax = Infinity } = options;
    this.#options = options;
    this.#onCopiedError = onCopiedError;
    this.#errorBytesMax = options.errorBytesMax;
    this.#depthMax = depthMax;
    this.#refusesClasses = refusesClasses;
    this.#isStrict = isStrict;
  }

  finish(value: unknown): Uint8Array {
    this.#bytes.u8(STRUCTURED);
    this.#value(value);
    for (const number of this.#buffers) this.#bytes.u32(number);
    return this.#bytes.finish();
  }

  #value(given: unknown): void {
    const bytes = this.#bytes;
    const value = this.#errorEnd === undefined ? given : this.#keptInError(given, this.#errorEnd);
    switch (typeof value) {
      case 'string':
        this.#text(value);
        break;
      case 'number':
        if (value >>> 0 === value && !Object.is(value, -0)) bytes.u8(KIND.natural).u32(value);
        else bytes.u8(KIND.number).number(value);
        break;
      case 'boolean':
        bytes.u8(value ? KIND.true : KIND.false);
        break;
      case 'undefined':
        bytes.u8(KIND.undefined);
        break;
      case 'bigint':
        bytes.u8(KIND.bigint).text(value.toString(16));
        break;
      case 'object':
        if (value === null) bytes.u8(KIND.null);
        else this.#object(value);
        break;
      case 'function':
        if (this.#isStrict) throw new NotCloneable('a function', this.#place);
        bytes.u8(KIND.undefined);
        break;
      default:
        throw new NotCloneable('a symbol', this.#place);
    }
  }

  /** Returns the part of a value that an error keeps, or undefined. */
  #keptInError(value: unknown, end: number): unknown {
    const bytesLeft = end - this.#bytes.sizeBytes;
    if (typeof value === 'string') return value.slice(0, Math.max(ERROR_TEXT_CHARS, bytesLeft));
    if (!isData(value)) return undefined;
    if (typeof value !== 'object' || value === null || this.#known.has(value)) return value;
    const isCollection = builtInClassOf(value) !== 'Object' && !isError(value);
    const { byteLength, length, size } = (isCollection ? value : {}) as Record<string, number>;
    const fits = (byteLength ?? length ?? size ?? 0) < bytesLeft;
    return fits && this.#depth < this.#depthMax ? value : undefined;
  }

  #text(text: string): void {
    if (text.isWellFormed()) {
      this.#bytes.u8(KIND.text).text(text);
      return;
    }
    this.#bytes.u8(KIND.brokenText).u32(text.length);
    for (let at = 0; at < text.length; at++) {
      const unit = text.charCodeAt(at);
      this.#bytes.u8(unit & 0xff).u8(unit >>> 8);
    }
  }

  #object(value: object): void {
    const number = this.#known.get(value);
    if (number !== undefined) {
      this.#bytes.u8(KIND.known).u32(number);
      return;
    }
    if (++this.#depth > this.#depthMax) {
      const what = `a value that is nested over ${this.#depthMax} levels deep`;
      throw new NotCloneable(what, this.#place);
    }
    const prototype = Object.getPrototypeOf(value);
    if (prototype === Object.prototype) this.#fields(value as Plain);
    else if (prototype === null) {
      this.#fields(value as Plain, this.#refusesClasses ? KIND.dictionary : KIND.object);
    } else if (this.#errorBytesMax !== undefined && isError(value)) {
      this.#limitedError(value, this.#errorBytesMax);
    } else if (this.#refusesClasses && builtInClassOf(value) === undefined) {
      const name = Object.hasOwn(prototype, 'constructor') && prototype.constructor.name;
      throw new NotCloneable(`an instance of ${name || 'a class'}`, this.#place);
    } else if (Array.isArray(value)) this.#array(value);
    else if (ArrayBuffer.isView(value)) this.#view(value);
    else this.#instance(value);
    this.#depth--;
  }

  /** Assigns the object its number and writes its kind. */
  #begin(value: object, kind: number): ByteWriter {
    this.#known.set(value, this.#objectCount++);
    if (this.#errorEnd !== undefined && kind !== KIND.error) this.#insideError.push(value);
    return this.#bytes.u8(kind);
  }

  #instance(value: object): void {
    const kind = kindOf(value);
    const builtIn = builtInClassOf(value);
    if (kind === 'Date') {
      this.#begin(value, KIND.date).number((value as Date).getTime());
      return;
    }
    const { toJSON } = value as { readonly toJSON?: unknown };
    const json: unknown = typeof toJSON === 'function' ? toJSON.call(value) : value;
    if (json !== value) this.#value(json);
    else if (value instanceof Map || builtIn === 'Map') this.#map(value as Map<unknown, unknown>);
    else if (value instanceof Set || builtIn === 'Set') this.#set(value as Set<unknown>);
    else if (kind === 'Error' || value instanceof Error) this.#error(value as Error);
    else if (kind === 'ArrayBuffer') {
      this.#begin(value, KIND.buffer).bytes(new Uint8Array(value as ArrayBuffer));
    } else if (value instanceof RegExp || builtIn === 'RegExp') {
      const { source, flags } = value as RegExp;
      this.#begin(value, KIND.regExp).text(source).text(flags);
    } else if (isBox(value)) {
      this.#begin(value, KIND.boxed);
      this.#value(value.valueOf());
    } else if (this.#isStrict && THREAD_BOUND.has(kind)) {
      throw new NotCloneable(`${article(kind)} ${kind}`, this.#place);
    } else this.#fields(value as Plain);
  }

  #fields(value: Plain, kind: number = KIND.object): void {
    const keys = this.#keptKeys(value, Object.keys(value));
    this.#begin(value, kind).u32(keys.length);
    for (const key of keys) {
      this.#text(key);
      this.#place = key;
      this.#value(value[key]);
    }
  }

  #keptKeys(value: object, keys: string[]): string[] {
    if (this.#errorEnd === undefined) return keys;
    return keys.filter(
      (it) => hasData(value, it) && (this.#isErrorWhole || isKeptInCopy(value, it)),
    );
  }

  #array(value: readonly unknown[]): void {
    if (hasHole(value)) {
      const there = Object.keys(value).filter((key) => String(Number(key) >>> 0) === key);
      this.#begin(value, KIND.sparse).u32(value.length).u32(there.length);
      for (const key of there) {
        this.#bytes.u32(Number(key));
        this.#place = key;
        this.#value(value[Number(key)]);
      }
      return;
    }
    this.#begin(value, KIND.array).u32(value.length);
    for (let at = 0; at < value.length; at++) {
      this.#place = at;
      this.#value(value[at]);
    }
  }

  #map(value: ReadonlyMap<unknown, unknown>): void {
    this.#begin(value, KIND.map).u32(value.size);
    for (const [key, it] of value) {
      this.#value(key);
      this.#place = typeof key === 'object' ? 'a value of a Map' : String(key);
      this.#value(it);
    }
  }

  #set(value: ReadonlySet<unknown>): void {
    this.#begin(value, KIND.set).u32(value.size);
    for (const it of value) this.#value(it);
  }

  #limitedError(value: Error, bytesMax: number): void {
    const outerEnd = this.#errorEnd;
    const isOuterWhole = this.#isErrorWhole;
    this.#errorEnd ??= this.#bytes.sizeBytes + bytesMax;
    this.#isErrorWhole = this.#options.wholeErrors?.has(value) === true;
    if (!this.#isErrorWhole) this.#onCopiedError?.();
    this.#error(value, Object.keys(value));
    this.#errorEnd = outerEnd;
    this.#isErrorWhole = isOuterWhole;
    // A later reference from outside the error needs the whole object.
    if (outerEnd === undefined)
      for (const it of this.#insideError.splice(0)) this.#known.delete(it);
  }

  #error(value: Error, ownFields: readonly string[] = []): void {
    const kinds = [...ERRORS].find(([, kind]) => value instanceof kind);
    const names = this.#keptKeys(value, [...new Set([...ERROR_FIELDS, ...ownFields])]);
    const fields = names.filter((field) => {
      // A DOMException has its message in a getter of its prototype.
      if (field === 'message' && value.message) return true;
      return Object.hasOwn(value, field) && (field !== 'stack' || typeof value.stack === 'string');
    });
    this.#begin(value, KIND.error).text(kinds?.[0] ?? 'Error');
    this.#text(String(value.name));
    this.#bytes.u32(fields.length);
    for (const field of fields) {
      this.#bytes.text(field);
      this.#place = field;
      this.#value((value as unknown as Plain)[field]);
    }
  }

  #view(value: ArrayBufferView): void {
    const { buffer, byteOffset, byteLength } = value;
    const bytes = new Uint8Array(buffer, byteOffset, byteLength);
    const name = value instanceof Uint8Array ? 'Uint8Array' : nameOfView(value);
    const isBuffer = name === 'Uint8Array' && value.constructor?.name === 'Buffer';
    if (isBuffer && this.#options.keepsBuffers) this.#buffers.push(this.#objectCount);
    if (name === 'Uint8Array') this.#begin(value, KIND.bytes).bytes(bytes);
    else this.#begin(value, KIND.view).text(name).bytes(bytes);
  }
}

/** The name of the built-in view class that `value` is an instance of. */
function nameOfView(value: ArrayBufferView): string {
  const found = [...VIEWS].find(([, view]) => value instanceof view);
  return found?.[0] ?? kindOf(value);
}

function kindOf(value: object): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

function isError(value: object): value is Error {
  return value instanceof Error || kindOf(value) === 'Error';
}

/** Whether decoding restores the value itself. Its parts are not examined. */
function isData(value: unknown): boolean {
  if (typeof value !== 'object') return typeof value !== 'function' && typeof value !== 'symbol';
  if (value === null || isError(value)) return true;
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null || !!builtInClassOf(value);
}

/** A getter may throw, as some do once the connection of a request has closed. */
function hasData(value: object, key: string): boolean {
  try {
    return isData((value as Plain)[key]);
  } catch {
    return false;
  }
}

/**
 * The rule for copied errors. Libraries attach their requests to errors, with the credentials. An
 * error, and each object in its cause, therefore keeps only its primitive fields and its `cause`.
 * The `errors` of an `AggregateError`, which are not enumerable, count as causes.
 */
function isKeptInCopy(owner: object, key: string): boolean {
  const field = (owner as Plain)[key];
  if (typeof field !== 'object' || field === null || key === 'cause') return true;
  return key === 'errors' && !Object.prototype.propertyIsEnumerable.call(owner, key);
}

function isBox(value: object): boolean {
  return [Number, String, Boolean, BigInt].some((box) => value instanceof box);
}

function hasHole(value: readonly unknown[]): boolean {
  for (let at = 0; at < value.length; at++) {
    if (value[at] === undefined && !(at in value)) return true;
  }
  return false;
}

function article(name: string): 'a' | 'an' {
  return /^[AEIOU]/.test(name) ? 'an' : 'a';
}
