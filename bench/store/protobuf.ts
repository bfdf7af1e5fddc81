/** The two wire types of Protocol Buffers that etcd's API uses: integers, and bytes. */

const LENGTH_DELIMITED = 2;

function varint(value: number): number[] {
  return value < 128 ? [value] : [(value % 128) + 128, ...varint(Math.floor(value / 128))];
}

/** Encodes a field. A list of encoded fields is a nested message. */
export function field(number: number, value: number | string | readonly Buffer[]): Buffer {
  if (typeof value === 'number') return Buffer.from([number << 3, ...varint(value)]);
  const parts = typeof value === 'string' ? [Buffer.from(value)] : value;
  const length = parts.reduce((sum, it) => sum + it.length, 0);
  const head = Buffer.from([(number << 3) | LENGTH_DELIMITED, ...varint(length)]);
  return Buffer.concat([head, ...parts]);
}

/** Reads the fields of a message in ascending order, as etcd writes them, without copying. */
export class FieldReader {
  readonly #bytes: Buffer;
  readonly #end: number;
  #at: number;

  constructor(bytes: Buffer, start = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
  }

  integer(number: number): number {
    return this.#seek(number) ? this.#varint() : 0;
  }

  text(number: number): string {
    return this.#seek(number) ? this.#bytes.toString('utf8', this.#skipBytes(), this.#at) : '';
  }

  /** Decodes every occurrence of a nested message. */
  messages<T>(number: number, decode: (message: FieldReader) => T): T[] {
    const all: T[] = [];
    while (this.#seek(number)) {
      all.push(decode(new FieldReader(this.#bytes, this.#skipBytes(), this.#at)));
    }
    return all;
  }

  /** Moves to a field's value, or returns false. A tag is one byte for the numbers below 16. */
  #seek(number: number): boolean {
    while (this.#at < this.#end) {
      const tag = this.#bytes[this.#at] as number;
      if (tag >> 3 > number) break;
      this.#at++;
      if (tag >> 3 === number) return true;
      if ((tag & 7) === LENGTH_DELIMITED) this.#skipBytes();
      else this.#varint();
    }
    return false;
  }

  /** Returns the offset at which the skipped bytes start. */
  #skipBytes(): number {
    const length = this.#varint();
    this.#at += length;
    return this.#at - length;
  }

  #varint(): number {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = this.#bytes[this.#at++] ?? 0;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  }
}
