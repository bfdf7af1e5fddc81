/** Groups a sorted stream by key, and iterates over the values of each key. */
import type { ValueKind } from '../app.js';
import { allocateBlock, copy, textOf } from './byte-block.js';
import { FREQUENT_BYTES, FREQUENT_VALUES } from './frequent-key.js';
import {
  addCounts,
  REPEATED,
  REPEATED_HEADER_BYTES,
  type RecordStream,
  readCount,
  readValue,
  repeatsKey,
  type Value,
} from './record-stream.js';

export class Groups {
  readonly #stream: RecordStream;
  readonly #kind: ValueKind;
  /**
   * The stream's current pair: the unread first value of the current key, a value that has been
   * read, or the first pair of the next key.
   */
  #position: 'start' | 'firstValue' | 'value' | 'nextKey' | 'end' = 'start';
  /** The current value if the stream's pair is `REPEATED`, and how often it is still to come. */
  #repeated: Value | undefined;
  #repeatsLeft = 0;
  /** The current key is `key[0, keyLength)`. */
  key = allocateBlock(256);
  keyLength = 0;
  /** The length of its common prefix with the previous key. */
  sharedBytes = 0;

  constructor(stream: RecordStream, kind: ValueKind) {
    this.#stream = stream;
    this.#kind = kind;
  }

  /** Moves to the next key, skipping any unread values. Returns false at the end. */
  next(): boolean {
    if (this.#position === 'start') this.#position = this.#stream.next() ? 'nextKey' : 'end';
    while (this.#position === 'firstValue' || this.#position === 'value') this.nextValue();
    if (this.#position === 'end') return false;
    const { block, keyStart, keyEnd } = this.#stream;
    const length = keyEnd - keyStart;
    if (length > this.key.bytes.length) this.key = allocateBlock(length * 2);
    this.sharedBytes = this.#stream.sharedBytes;
    this.keyLength = copy(block, keyStart, keyEnd, this.key, 0);
    this.#position = 'firstValue';
    return true;
  }

  /** Moves to the current key's next value. Returns false if there is none. */
  nextValue(): boolean {
    if (this.#repeatsLeft > 0) {
      this.#repeatsLeft--;
      return true;
    }
    if (this.#position === 'firstValue') this.#position = 'value';
    else if (this.#position !== 'value') return false;
    else if (!this.#stream.next()) this.#position = 'end';
    else if (!repeatsKey(this.#stream)) this.#position = 'nextKey';
    if (this.#position !== 'value') return false;
    if (this.#kind === 'values') this.#readRepeats();
    return true;
  }

  #readRepeats(): void {
    const { block, valueStart, valueEnd } = this.#stream;
    const start = valueStart + REPEATED_HEADER_BYTES;
    this.#repeated = undefined;
    if (start > valueEnd || block.bytes[valueStart] !== REPEATED) return;
    this.#repeatsLeft = block.view.getUint16(valueStart + 1, true) - 1;
    this.#repeated = readValue(block, start, valueEnd);
  }

  get value(): Value {
    if (this.#kind === 'counts') return this.valueCount;
    const { block, valueStart, valueEnd } = this.#stream;
    return this.#repeated ?? readValue(block, valueStart, valueEnd);
  }

  get valueCount(): number {
    return readCount(this.#stream.block.bytes, this.#stream.valueStart, this.#stream.valueEnd);
  }

  get keyText(): string {
    return textOf(this.key, 0, this.keyLength);
  }

  /** Reads the key's remaining values. Calls `onMany` periodically if the key is frequent. */
  values(onMany?: (count: number) => void): Value[] {
    const values: Value[] = [];
    let unreportedBytes = 0;
    while (this.nextValue()) {
      values.push(this.value);
      unreportedBytes += this.#stream.valueEnd - this.#stream.valueStart;
      if (values.length % FREQUENT_VALUES !== 0 && unreportedBytes < FREQUENT_BYTES) continue;
      unreportedBytes = 0;
      onMany?.(values.length);
    }
    return values;
  }

  /** Reads the key's next values, up to the size of a frequent key. Empty if none remain. */
  batch(): Value[] {
    const values: Value[] = [];
    let bytes = 0;
    while (values.length < FREQUENT_VALUES && bytes < FREQUENT_BYTES && this.nextValue()) {
      values.push(this.value);
      bytes += this.#stream.valueEnd - this.#stream.valueStart;
    }
    return values;
  }

  /** Sums the key's remaining counts. */
  sum(): number {
    let sum = 0;
    while (this.nextValue()) sum = addCounts(sum, this.valueCount);
    return sum;
  }
}
