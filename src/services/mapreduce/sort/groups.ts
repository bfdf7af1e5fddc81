/** Groups a sorted stream by key, and iterates over the values of each key. */
import { FREQUENT_BYTES, FREQUENT_VALUES } from './frequent-key.js';
import { type RecordStream, readCount } from './record-stream.js';

export class Groups {
  readonly #stream: RecordStream;
  readonly #kind: 'text' | 'counts';
  /** The stream's current pair has not been returned yet. */
  #isPending = false;
  #isStarted = false;
  /** The current key is `key[0, keyLength)`. */
  key = Buffer.allocUnsafeSlow(256);
  keyLength = 0;

  constructor(stream: RecordStream, kind: 'text' | 'counts') {
    this.#stream = stream;
    this.#kind = kind;
  }

  /** Moves to the next key, skipping any unread values. Returns false at the end. */
  next(): boolean {
    if (this.#isStarted) while (this.nextValue());
    else this.#isPending = this.#stream.next();
    this.#isStarted = true;
    if (!this.#isPending) return false;
    const { bytes, keyStart, keyEnd } = this.#stream;
    const length = keyEnd - keyStart;
    if (length > this.key.length) this.key = Buffer.allocUnsafeSlow(length * 2);
    const key = this.key;
    for (let i = 0; i < length; i++) key[i] = bytes[keyStart + i] as number;
    this.keyLength = length;
    return true;
  }

  /** Moves to the current key's next value. Returns false if there is none. */
  nextValue(): boolean {
    if (!this.#isPending) {
      if (!this.#stream.next()) return false;
      this.#isPending = true;
    }
    if (!this.#isSameKey()) return false;
    this.#isPending = false;
    return true;
  }

  /** The current value as a string. A count is formatted in decimal. */
  get valueText(): string {
    if (this.#kind === 'counts') return String(this.valueCount);
    const { bytes, valueStart, valueEnd } = this.#stream;
    return textOf(bytes, valueStart, valueEnd);
  }

  get valueCount(): number {
    return readCount(this.#stream.bytes, this.#stream.valueStart, this.#stream.valueEnd);
  }

  get keyText(): string {
    return textOf(this.key, 0, this.keyLength);
  }

  /** Reads the key's remaining values. Calls `onMany` periodically if the key is frequent. */
  values(onMany?: (count: number) => void): string[] {
    const values: string[] = [];
    let unreportedBytes = 0;
    while (this.nextValue()) {
      values.push(this.valueText);
      unreportedBytes += this.#stream.valueEnd - this.#stream.valueStart;
      if (values.length % FREQUENT_VALUES !== 0 && unreportedBytes < FREQUENT_BYTES) continue;
      unreportedBytes = 0;
      onMany?.(values.length);
    }
    return values;
  }

  /** Sums the key's remaining counts. */
  sum(): number {
    let sum = 0;
    while (this.nextValue()) sum += this.valueCount;
    return sum;
  }

  #isSameKey(): boolean {
    const { bytes, keyStart, keyEnd } = this.#stream;
    const length = this.keyLength;
    if (keyEnd - keyStart !== length) return false;
    const key = this.key;
    for (let i = length - 1; i >= 0; i--) if (key[i] !== bytes[keyStart + i]) return false;
    return true;
  }
}

function textOf(bytes: Uint8Array, start: number, end: number): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('utf8');
}
