/**
 * A value as `DUMP` gives it: as a Redis does, so that values can go from one to the other. Before
 * the string there is its type, behind it a version and a checksum.
 */
import { stringOf } from '../../codec/byte-strings.js';
import { concatenate } from '../../raft/snapshot-store.js';
import { crc64 } from './crc64.js';

const STRING = 0;
const LIBRARY = 245;
const VERSION = 10;
const FOOT_BYTES = 10;

const [INT8, INT16, INT32, COMPRESSED] = [0xc0, 0xc1, 0xc2, 0xc3];
const LENGTH_OF_32_BITS = 0x80;

export function dumpOf(value: Uint8Array): Uint8Array {
  const head = integerOf(value);
  const body = head ?? value;
  const length = head === undefined ? lengthBytes(value.byteLength) : new Uint8Array();
  return withFoot([Uint8Array.of(STRING), length, body]);
}

/** As `FUNCTION DUMP` gives them. */
export function dumpOfLibraries(sources: readonly Uint8Array[]): Uint8Array {
  return withFoot(
    sources.flatMap((it) => [Uint8Array.of(LIBRARY), lengthBytes(it.byteLength), it]),
  );
}

function withFoot(parts: readonly Uint8Array[]): Uint8Array {
  const dump = concatenate([...parts, new Uint8Array(FOOT_BYTES)]);
  const end = dump.byteLength - FOOT_BYTES;
  dump[end] = VERSION;
  dump.set(crc64(dump.subarray(0, end + 2)), end + 2);
  return dump;
}

/** Small integers are stored as such. */
function integerOf(value: Uint8Array): Uint8Array | undefined {
  if (value.byteLength > 11) return undefined;
  const text = stringOf(value);
  const number = Number(text);
  if (String(number) !== text || number !== (number | 0)) return undefined;
  if (number === (number << 24) >> 24) return Uint8Array.of(INT8, number);
  if (number === (number << 16) >> 16) return Uint8Array.of(INT16, number, number >> 8);
  return Uint8Array.of(INT32, number, number >> 8, number >> 16, number >> 24);
}

function lengthBytes(length: number): Uint8Array {
  if (length < 64) return Uint8Array.of(length);
  if (length < 16_384) return Uint8Array.of(0x40 | (length >> 8), length);
  return Uint8Array.of(LENGTH_OF_32_BITS, length >> 24, length >> 16, length >> 8, length);
}

/** `damaged`: the version or the checksum is wrong; `bad`: it is no string that could be read. */
export function valueIn(dump: Uint8Array): Uint8Array | 'damaged' | 'bad' {
  const body = bodyOf(dump);
  if (body === undefined) return 'damaged';
  // Redis does not look at what stands behind the string either.
  return new StringReader(body).read(STRING) ?? 'bad';
}

/** Their sources; see `valueIn`. */
export function librariesIn(dump: Uint8Array): readonly Uint8Array[] | 'damaged' | 'bad' {
  const body = bodyOf(dump);
  if (body === undefined) return 'damaged';
  const sources: Uint8Array[] = [];
  for (const reader = new StringReader(body); !reader.isAtEnd; ) {
    const source = reader.read(LIBRARY);
    if (source === undefined) return 'bad';
    sources.push(source);
  }
  return sources;
}

function bodyOf(dump: Uint8Array): Uint8Array | undefined {
  const end = dump.byteLength - FOOT_BYTES;
  if (end < 0) return undefined;
  const version = (dump[end] as number) | ((dump[end + 1] as number) << 8);
  const sum = crc64(dump.subarray(0, end + 2));
  if (version > VERSION || sum.some((byte, at) => byte !== dump[end + 2 + at])) return undefined;
  return dump.subarray(0, end);
}

class StringReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.byteLength;
  }

  /** Undefined: it is none, or of another type. */
  read(type: number): Uint8Array | undefined {
    if (this.#bytes[this.#at++] !== type) return undefined;
    const kind = this.#bytes[this.#at];
    if (kind === INT8) return this.#integer(1);
    if (kind === INT16) return this.#integer(2);
    if (kind === INT32) return this.#integer(4);
    if (kind !== COMPRESSED) return this.#take(this.#length());
    this.#at++;
    const [packedBytes, length] = [this.#length(), this.#length()];
    const packed = this.#take(packedBytes);
    return packed && length !== undefined ? unpacked(packed, length) : undefined;
  }

  #integer(sizeBytes: number): Uint8Array | undefined {
    this.#at++;
    const bytes = this.#take(sizeBytes);
    if (bytes === undefined) return undefined;
    const shift = 32 - 8 * sizeBytes;
    const bits = bytes.reduceRight((sum, byte) => (sum << 8) | byte, 0);
    return Uint8Array.from(String((bits << shift) >> shift), (digit) => digit.charCodeAt(0));
  }

  #length(): number | undefined {
    const first = this.#bytes[this.#at++];
    if (first === undefined) return undefined;
    if (first < 0x40) return first;
    if (first < LENGTH_OF_32_BITS) return ((first & 0x3f) << 8) | (this.#bytes[this.#at++] ?? 0);
    if (first !== LENGTH_OF_32_BITS) return undefined;
    return this.#take(4)?.reduce((sum, byte) => 256 * sum + byte, 0);
  }

  #take(length: number | undefined): Uint8Array | undefined {
    if (length === undefined || this.#at + length > this.#bytes.byteLength) return undefined;
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }
}

/** More than any value has: what is said to be longer must not be made room for. */
const UNPACKED_BYTES_MAX = 512 * 1024 * 1024;
/** A reference of three bytes stands for at most that many. */
const REFERENCE_BYTES_MAX = 264;

/**
 * LZF: a byte below 32 says how many follow as they are, plus one; others say how long a copy of
 * something before is, and how far back it stands.
 */
function unpacked(packed: Uint8Array, length: number): Uint8Array | undefined {
  if (length > Math.min(UNPACKED_BYTES_MAX, REFERENCE_BYTES_MAX * packed.byteLength)) {
    return undefined;
  }
  const out = new Uint8Array(length);
  let [from, to] = [0, 0];
  while (from < packed.byteLength) {
    const control = packed[from++] as number;
    if (control < 32) {
      const count = control + 1;
      if (from + count > packed.byteLength || to + count > length) return undefined;
      out.set(packed.subarray(from, from + count), to);
      from += count;
      to += count;
      continue;
    }
    let count = (control >> 5) + 2;
    if (count === 9) count += packed[from++] ?? 0;
    const back = (((control & 31) << 8) | (packed[from++] ?? 0)) + 1;
    if (back > to || to + count > length) return undefined;
    // It may reach into what it makes.
    for (; count > 0; count--, to++) out[to] = out[to - back] as number;
  }
  return to === length ? out : undefined;
}
