/**
 * Binary fields one after the other, for what is encoded too often for MessagePack: commands,
 * results, snapshots. Little-endian; lengths before what they measure.
 *
 * On the way of a request, ask bytes for their `length`: V8 calls a function for `byteLength`.
 */
import { FieldCutOff, MalformedMessage } from './fields.js';

const TEXT_ENCODER = new TextEncoder();
/** A mark of the byte order is a character like any other: what was written is what is read. */
const TEXT_DECODER = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** For one number on its way: a view for each writer and reader would cost more than all else. */
const NUMBER = new DataView(new ArrayBuffer(8));

const SLAB_BYTES = 64 * 1024;
/** What is larger has a buffer of its own. */
const BRIEF_BYTES_MAX = 4096;
const SLAB = { buffer: new ArrayBuffer(0), used: 0 };

/**
 * Memory for what is soon forgotten, such as a request on its way: many share a buffer, which costs
 * a fifth of one for each. Whoever kept a part of it would keep all; what was there before is not
 * cleared.
 */
export function briefBytes(sizeBytes: number): Uint8Array {
  if (sizeBytes > BRIEF_BYTES_MAX) return new Uint8Array(sizeBytes);
  if (SLAB.used + sizeBytes > SLAB.buffer.byteLength) {
    SLAB.buffer = new ArrayBuffer(SLAB_BYTES);
    SLAB.used = 0;
  }
  const bytes = new Uint8Array(SLAB.buffer, SLAB.used, sizeBytes);
  SLAB.used += (sizeBytes + 7) & ~7;
  return bytes;
}

/** Longer texts are left to the engine's encoder, which takes a while to begin. */
const SHORT_TEXT = 64;

/** Grows as needed; `finish()` gives the bytes and ends it. */
export class ByteWriter {
  #bytes: Uint8Array;
  #at = 0;

  /** Begins with so many bytes, or with those, which are overwritten. */
  constructor(memory: number | Uint8Array = 256) {
    this.#bytes = typeof memory === 'number' ? new Uint8Array(memory) : memory;
  }

  /** Writes over all the memory behind `free`, which nobody needs any more; without it, in new. */
  static in(free: Uint8Array | undefined, sizeBytes: number): ByteWriter {
    return new ByteWriter(free === undefined ? sizeBytes : new Uint8Array(free.buffer));
  }

  get sizeBytes(): number {
    return this.#at;
  }

  u8(value: number): this {
    this.#room(1);
    this.#bytes[this.#at++] = value;
    return this;
  }

  u32(value: number): this {
    this.#room(4);
    const bytes = this.#bytes;
    const at = this.#at;
    bytes[at] = value;
    bytes[at + 1] = value >>> 8;
    bytes[at + 2] = value >>> 16;
    bytes[at + 3] = value >>> 24;
    this.#at += 4;
    return this;
  }

  /** Any number; an integer below 2^53 is kept exactly. */
  number(value: number): this {
    NUMBER.setFloat64(0, value, true);
    return this.u32(NUMBER.getInt32(0, true)).u32(NUMBER.getInt32(4, true));
  }

  /** With its length before it. */
  bytes(value: Uint8Array): this {
    this.u32(value.length);
    return this.raw(value);
  }

  text(value: string): this {
    const { length } = value;
    if (length > SHORT_TEXT || !this.#ascii(value)) return this.bytes(TEXT_ENCODER.encode(value));
    this.u32(length);
    this.#at += length;
    return this;
  }

  /** Writes it behind the place of its length; false: it has other characters. */
  #ascii(value: string): boolean {
    this.#room(4 + value.length);
    const bytes = this.#bytes;
    const start = this.#at + 4;
    for (let at = 0; at < value.length; at++) {
      const code = value.charCodeAt(at);
      if (code > 0x7f) return false;
      bytes[start + at] = code;
    }
    return true;
  }

  /** As it is: the reader must know where it ends. */
  raw(value: Uint8Array): this {
    this.#room(value.length);
    this.#bytes.set(value, this.#at);
    this.#at += value.length;
    return this;
  }

  finish(): Uint8Array {
    const { length } = this.#bytes;
    return this.#at === length ? this.#bytes : this.#bytes.slice(0, this.#at);
  }

  /** The same as a view of the writer's memory, which may be larger. */
  finishInPlace(): Uint8Array {
    return this.#bytes.subarray(0, this.#at);
  }

  #room(sizeBytes: number): void {
    const needed = this.#at + sizeBytes;
    if (needed > this.#bytes.length) this.#grow(needed);
  }

  #grow(needed: number): void {
    const bytes = new Uint8Array(Math.max(needed, 2 * this.#bytes.length));
    bytes.set(this.#bytes.subarray(0, this.#at));
    this.#bytes = bytes;
  }
}

function wordAt(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
  return low | ((bytes[at + 2] as number) << 16) | ((bytes[at + 3] as number) << 24);
}

/** Throws `MalformedMessage` when a field is cut off. Binary fields are views. */
export class ByteReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** How many bytes have been read. */
  get at(): number {
    return this.#at;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  u8(): number {
    return this.#bytes[this.#take(1)] as number;
  }

  u32(): number {
    return wordAt(this.#bytes, this.#take(4)) >>> 0;
  }

  number(): number {
    const at = this.#take(8);
    NUMBER.setInt32(0, wordAt(this.#bytes, at), true);
    NUMBER.setInt32(4, wordAt(this.#bytes, at + 4), true);
    return NUMBER.getFloat64(0, true);
  }

  /** An integer that is not negative. */
  count(): number {
    const value = this.number();
    if (Number.isSafeInteger(value) && value >= 0) return value;
    throw new MalformedMessage('a whole number is expected');
  }

  bytes(): Uint8Array {
    return this.raw(this.u32());
  }

  /** So many bytes, as they are. */
  raw(length: number): Uint8Array {
    const start = this.#take(length);
    return this.#bytes.subarray(start, start + length);
  }

  /** Passes over bytes with their length before them. */
  skip(): void {
    this.#take(this.u32());
  }

  text(): string {
    try {
      return TEXT_DECODER.decode(this.bytes());
    } catch (error) {
      if (error instanceof MalformedMessage) throw error;
      throw new MalformedMessage('these bytes are no text');
    }
  }

  rest(): Uint8Array {
    return this.#bytes.subarray(this.#take(this.#bytes.length - this.#at));
  }

  #take(sizeBytes: number): number {
    const start = this.#at;
    this.#at += sizeBytes;
    const missingBytes = this.#at - this.#bytes.length;
    if (missingBytes > 0) throw new FieldCutOff(missingBytes);
    return start;
  }
}
