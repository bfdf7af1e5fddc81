/**
 * Encodes user values. It follows structured cloning, with four differences. Temporal values are
 * kept. An instance of the user's class with `toJSON` is replaced by that method's result. Errors
 * keep a custom `name` and `code`, and the errors that they contain. Views that share a buffer are
 * decoded with separate buffers, each holding only the visible bytes.
 */

import { ByteWriter } from '../../../actors/codec/bytes.js';
import { isPrimitive } from '../support/primitive-fields.js';
import { builtInClassOf, isError, kindOf, opaqueClassOf } from './built-ins.js';
import { ERROR_FIELDS, ERRORS, KIND, STRUCTURED, VIEWS } from './structured-format.js';
import { isTemporalClass, TEMPORAL_ADVICE, temporalText } from './temporal.js';

/** Thrown for a value that cannot be encoded. The message names the offending part. */
export class NotCloneable extends Error {
  constructor(what: string, place?: string | number, advice?: string) {
    const problem = `${what} cannot be encoded${place === undefined ? '' : ` (at '${place}')`}`;
    super(advice === undefined ? problem : `${problem}; ${advice}`);
    this.name = 'NotCloneable';
  }
}

export interface StructuredOptions {
  /** Refuses functions. If false, they become undefined, so states and results may have methods. */
  readonly isStrict: boolean;
  /**
   * By default, a built-in object that is not data is refused. With `json`, one that has `toJSON`
   * becomes that method's result. With `all`, the others also become plain objects, mostly empty.
   * The results of old log entries use `all`, so its bytes and its refusals must never change.
   */
  readonly flattens?: 'json' | 'all';
  /** Set below cluster version 8. A Temporal value is then refused, or is text with `all`. */
  readonly lacksTemporal?: boolean;
  /** Called for each part that decoding would not restore as it is, such as a class instance. */
  readonly onLoss?: (() => void) | undefined;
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
  /** Inside an error, nothing is refused. */
  #isInError = false;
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
      default: {
        const isDropped = typeof value === 'function' && !this.#isStrict;
        if (!isDropped && !this.#isInError)
          throw new NotCloneable(`a ${typeof value}`, this.#place);
        this.#options.onLoss?.();
        bytes.u8(KIND.undefined);
      }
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
    const wasInError = this.#isInError;
    if (prototype !== Object.prototype && prototype !== Array.prototype) {
      const { flattens, onLoss } = this.#options;
      this.#isInError ||= flattens !== 'all' && isError(value);
      if (onLoss && losesClass(value)) onLoss();
    }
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
    this.#isInError = wasInError;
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
    if (isTemporalClass(builtIn) && !this.#options.lacksTemporal) {
      this.#begin(value, KIND.temporal).text(builtIn).text(temporalText(builtIn, value));
      return;
    }
    const { toJSON } = value as { readonly toJSON?: unknown };
    if (typeof toJSON === 'function') this.#refuseOpaque(value, 'json');
    const json: unknown = typeof toJSON === 'function' ? toJSON.call(value) : value;
    if (json !== value) this.#value(json);
    else if (value instanceof Map || builtIn === 'Map') this.#map(value as Map<unknown, unknown>);
    else if (value instanceof Set || builtIn === 'Set') this.#set(value as Set<unknown>);
    else if (kind === 'Error' || value instanceof Error) this.#clonedError(value as Error);
    else if (kind === 'ArrayBuffer') {
      this.#begin(value, KIND.buffer).bytes(new Uint8Array(value as ArrayBuffer));
    } else if (value instanceof RegExp || builtIn === 'RegExp') {
      const { source, flags } = value as RegExp;
      this.#begin(value, KIND.regExp).text(source).text(flags);
    } else if (isBox(value)) {
      this.#begin(value, KIND.boxed);
      this.#value(value.valueOf());
    } else {
      this.#refuseOpaque(value, 'all');
      this.#fields(value as Plain);
    }
  }

  /** Throws for a built-in object, unless the options allow the given way to flatten it. */
  #refuseOpaque(value: object, way: 'json' | 'all'): void {
    const { flattens } = this.#options;
    if (flattens === 'all' || this.#isInError) return;
    const builtIn = builtInClassOf(value);
    if (isTemporalClass(builtIn))
      throw new NotCloneable(`a ${builtIn}`, this.#place, TEMPORAL_ADVICE);
    // The `toJSON` of a subclass of `Map` or `Set` is the user's own choice.
    const isKept = builtIn || value instanceof Map || value instanceof Set;
    const name = flattens === way || isKept ? undefined : opaqueClassOf(value);
    if (name !== undefined) throw new NotCloneable(`${article(name)} ${name}`, this.#place);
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
    return keys.filter((key) => {
      const isKept = (field: unknown) => this.#isErrorWhole || isKeptInCopy(value, key, field);
      return fieldPasses(value, key, (field) => isData(field) && isKept(field));
    });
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
    this.#error(value, ownFieldsOf(value));
    this.#errorEnd = outerEnd;
    this.#isErrorWhole = isOuterWhole;
    // A later reference from outside the error needs the whole object.
    if (outerEnd === undefined)
      for (const it of this.#insideError.splice(0)) this.#known.delete(it);
  }

  /** Like structured cloning, this leaves out an error's own fields, unless they hold errors. */
  #clonedError(value: Error): void {
    const fields = this.#options.flattens === 'all' ? [] : ownFieldsOf(value);
    this.#error(
      value,
      fields.filter((key) => fieldPasses(value, key, holdsErrors)),
    );
  }

  #error(value: Error, ownFields: readonly string[]): void {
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

function losesClass(value: object): boolean {
  return builtInClassOf(value) === undefined || value.constructor.name === 'Buffer';
}

/** The two errors in a `SuppressedError` are not enumerable. */
function ownFieldsOf(error: Error): string[] {
  return [
    ...Object.keys(error),
    ...['error', 'suppressed'].filter((it) => Object.hasOwn(error, it)),
  ];
}

/** Whether a value is an error, or an array or a plain object that has only errors. */
function holdsErrors(value: unknown): boolean {
  if (isError(value)) return true;
  const parts =
    Array.isArray(value) || kindOf(value) === 'Object' ? Object.values(value as object) : [];
  return parts.length > 0 && parts.every(isError);
}

/** Whether decoding restores the value itself. Its parts are not examined. */
function isData(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return isPrimitive(value);
  if (isError(value)) return true;
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null || !!builtInClassOf(value);
}

/** A getter may throw, as some do once the connection of a request has closed. */
function fieldPasses(value: object, key: string, test: (field: unknown) => boolean): boolean {
  try {
    return test((value as Plain)[key]);
  } catch {
    return false;
  }
}

/**
 * The rule for copied errors. Libraries attach their requests to errors, with the credentials. An
 * error, and each object in its cause, therefore keeps only its primitive fields, its `cause` and
 * the errors that it contains. The `errors` of an `AggregateError`, which are not enumerable, count
 * as causes.
 */
function isKeptInCopy(owner: object, key: string, field: unknown): boolean {
  if (isPrimitive(field) || key === 'cause' || holdsErrors(field)) return true;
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
  return /^[AEIO]/.test(name) ? 'an' : 'a';
}
