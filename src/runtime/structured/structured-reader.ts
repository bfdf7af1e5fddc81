/** Decodes user values, in the format of `structured-writer.ts` or in MessagePack. */
import { ByteReader } from '../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../actors/codec/fields.js';
import { decodeCopying } from '../../../actors/codec/positional.js';
import { ERROR_FIELDS, ERRORS, KIND, STRUCTURED, VIEWS } from './structured-format.js';
import { temporalOf } from './temporal.js';

/**
 * The result shares no memory with `bytes`. Throws if the bytes are in neither format. It adds each
 * decoded error to `errors`.
 */
export function decodeStructured(bytes: Uint8Array, errors?: WeakSet<Error>): unknown {
  if (bytes[0] !== STRUCTURED) return decodeCopying(bytes);
  return new StructuredReader(bytes.subarray(1), errors, temporalOf).read();
}

/**
 * Decodes a value only to compare or print it. `isDeepStrictEqual` and `inspect` of Node.js cannot
 * see the content of a Temporal value, so each one becomes an object that shows its content.
 */
export function decodeComparable(bytes: Uint8Array): unknown {
  if (bytes[0] !== STRUCTURED) return decodeCopying(bytes);
  const read = (name: string, text: string) => new ComparableTemporal(name, text);
  return new StructuredReader(bytes.subarray(1), undefined, read).read();
}

export class ComparableTemporal {
  readonly name: string;
  readonly text: string;

  constructor(name: string, text: string) {
    this.name = name;
    this.text = text;
  }

  [Symbol.for('nodejs.util.inspect.custom')](): string {
    return `${this.name} ${temporalOf(this.name, this.text)}`;
  }
}

class StructuredReader {
  readonly #bytes: ByteReader;
  /** The objects decoded so far, by number. */
  readonly #known: object[] = [];
  readonly #errors: WeakSet<Error> | undefined;
  readonly #temporalOf: typeof temporalOf;

  constructor(bytes: Uint8Array, errors: WeakSet<Error> | undefined, temporal: typeof temporalOf) {
    this.#temporalOf = temporal;
    this.#bytes = new ByteReader(bytes);
    this.#errors = errors;
  }

  read(): unknown {
    const value = this.value();
    while (!this.#bytes.isAtEnd) {
      const bytes = this.#knownAt(this.#bytes.u32());
      if (!(bytes instanceof Uint8Array)) throw new MalformedMessage('a Buffer has no bytes');
      if (typeof Buffer === 'function') Object.setPrototypeOf(bytes, Buffer.prototype);
    }
    return value;
  }

  value(): unknown {
    const bytes = this.#bytes;
    const kind = bytes.u8();
    switch (kind) {
      case KIND.null:
        return null;
      case KIND.undefined:
        return undefined;
      case KIND.false:
        return false;
      case KIND.true:
        return true;
      case KIND.natural:
        return bytes.u32();
      case KIND.number:
        return bytes.number();
      case KIND.bigint:
        return bigintOf(bytes.text());
      case KIND.text:
        return bytes.text();
      case KIND.brokenText:
        return this.#brokenText();
      case KIND.known:
        return this.#knownAt(bytes.u32());
      default:
        return this.#object(kind);
    }
  }

  #object(kind: number): object {
    const bytes = this.#bytes;
    switch (kind) {
      case KIND.array:
        return this.#array();
      case KIND.sparse:
        return this.#sparse();
      case KIND.object:
        return this.#fields({});
      case KIND.dictionary:
        return this.#fields(Object.create(null));
      case KIND.map:
        return this.#map();
      case KIND.set:
        return this.#set();
      case KIND.date:
        return this.#begin(new Date(bytes.number()));
      case KIND.temporal:
        return this.#begin(this.#temporalOf(bytes.text(), bytes.text()));
      case KIND.regExp:
        return this.#begin(new RegExp(bytes.text(), bytes.text()));
      case KIND.error:
        return this.#error();
      case KIND.boxed:
        return this.#begin(Object(this.value()));
      case KIND.buffer:
        return this.#begin(this.#copied());
      case KIND.bytes:
        return this.#begin(new Uint8Array(this.#copied()));
      case KIND.view:
        return this.#view();
      default:
        throw new MalformedMessage(`unknown value kind ${kind}`);
    }
  }

  /** Registers an object before its contents are read, because they may refer to it. */
  #begin<T extends object>(value: T): T {
    this.#known.push(value);
    return value;
  }

  #knownAt(number: number): object {
    const value = this.#known[number];
    if (value === undefined) throw new MalformedMessage('reference to an unknown object');
    return value;
  }

  #brokenText(): string {
    let text = '';
    for (let left = this.#bytes.u32(); left > 0; left--) {
      text += String.fromCharCode(this.#bytes.u8() | (this.#bytes.u8() << 8));
    }
    return text;
  }

  #copied(): ArrayBuffer {
    return new Uint8Array(this.#bytes.bytes()).buffer;
  }

  #array(): unknown[] {
    const value = this.#begin<unknown[]>([]);
    for (let left = this.#bytes.u32(); left > 0; left--) value.push(this.value());
    return value;
  }

  #sparse(): unknown[] {
    const value = this.#begin<unknown[]>([]);
    value.length = this.#bytes.u32();
    for (let left = this.#bytes.u32(); left > 0; left--) value[this.#bytes.u32()] = this.value();
    return value;
  }

  #fields(empty: Record<string, unknown>): object {
    const value = this.#begin(empty);
    for (let left = this.#bytes.u32(); left > 0; left--) {
      const key = this.value() as string;
      const it = this.value();
      // An assignment to `__proto__` would set the prototype.
      if (key === '__proto__') define(value, key, it, true);
      else value[key] = it;
    }
    return value;
  }

  #map(): Map<unknown, unknown> {
    const value = this.#begin(new Map<unknown, unknown>());
    for (let left = this.#bytes.u32(); left > 0; left--) value.set(this.value(), this.value());
    return value;
  }

  #set(): Set<unknown> {
    const value = this.#begin(new Set<unknown>());
    for (let left = this.#bytes.u32(); left > 0; left--) value.add(this.value());
    return value;
  }

  #error(): Error {
    const kind = ERRORS.get(this.#bytes.text()) ?? Error;
    const value = this.#begin(new kind());
    this.#errors?.add(value);
    // Drop the decoder's own stack trace, which could differ between replicas.
    define(value, 'stack', undefined, false);
    const name = this.value();
    if (value.name !== name) define(value, 'name', name, false);
    for (let left = this.#bytes.u32(); left > 0; left--) {
      const field = this.#bytes.text();
      define(
        value,
        field,
        this.value(),
        field === 'code' || !ERROR_FIELDS.some((it) => it === field),
      );
    }
    return value;
  }

  #view(): ArrayBufferView {
    const name = this.#bytes.text();
    const view = VIEWS.get(name);
    if (view === undefined) throw new MalformedMessage(`this version of Node.js has no ${name}`);
    return this.#begin(new view(this.#copied()));
  }
}

function define(on: object, key: string, value: unknown, enumerable: boolean): void {
  Object.defineProperty(on, key, { value, enumerable, writable: true, configurable: true });
}

function bigintOf(hex: string): bigint {
  return hex.startsWith('-') ? -BigInt(`0x${hex.slice(1)}`) : BigInt(`0x${hex}`);
}
