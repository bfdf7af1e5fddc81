/**
 * Splits a RESP2 or RESP3 byte stream into complete replies, regardless of chunk boundaries.
 * Parsing resumes where it stopped, so the time is linear even if a reply arrives in many chunks.
 */
import { ConclaveError } from '../../../runtime/support/errors.js';

const CR_LF = '\r\n';
const CAPACITY_BYTES_MIN = 4096;

/** RESP type bytes, grouped by what follows the first line. */
const WITH_BYTES = '$=!';
const WITH_ITEMS = '*~>';
const WITH_PAIRS = '%';
const ONE_LINE = '+-:_#,(';

export class ReplyReader {
  #bytes = Buffer.alloc(0);
  /** Offsets of the current reply, of its next item, and of the end of the data. */
  #start = 0;
  #at = 0;
  #end = 0;
  /** The search for a line ending resumes here. There is none between `#at` and this offset. */
  #searched = 0;
  /** The number of items still needed to complete the current reply. */
  #lacking = 1;

  /** Appends the next chunk of the stream. */
  push(chunk: Uint8Array): void {
    if (this.#end + chunk.length > this.#bytes.length) this.#makeRoom(chunk.length);
    this.#bytes.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  /**
   * Returns the raw bytes of the next reply, or undefined if it is incomplete. The result is valid
   * until the next `push`. Throws `INPUT` if the data is not RESP; the reader is then unusable.
   */
  next(): Buffer | undefined {
    for (; this.#lacking > 0; this.#lacking--) {
      const end = this.#itemEnd();
      if (end === undefined) return undefined;
      this.#at = end;
      this.#searched = end;
    }
    const reply = this.#bytes.subarray(this.#start, this.#at);
    this.#start = this.#at;
    this.#lacking = 1;
    return reply;
  }

  /** Returns the end offset of the next item. Elements of an aggregate are separate items. */
  #itemEnd(): number | undefined {
    if (this.#at === this.#end) return undefined;
    const type = String.fromCharCode(this.#bytes[this.#at] as number);
    const isKnown = `${WITH_BYTES}${WITH_ITEMS}${WITH_PAIRS}${ONE_LINE}`.includes(type);
    if (!isKnown) throw new ConclaveError('INPUT', 'the reply is not in the Redis protocol');
    const lineEnd = this.#bytes.subarray(0, this.#end).indexOf(CR_LF, this.#searched);
    if (lineEnd < 0) {
      // The line feed may be the next byte.
      this.#searched = Math.max(this.#at, this.#end - 1);
      return undefined;
    }
    this.#searched = lineEnd;
    const end = lineEnd + CR_LF.length;
    if (ONE_LINE.includes(type)) return end;
    const size = Number(this.#bytes.toString('latin1', this.#at + 1, lineEnd));
    if (!Number.isSafeInteger(size)) throw new ConclaveError('INPUT', 'a reply has no length');
    // A length of -1 is a null, which has no body.
    if (size < 0) return end;
    if (WITH_BYTES.includes(type)) {
      const bodyEnd = end + size + CR_LF.length;
      return bodyEnd <= this.#end ? bodyEnd : undefined;
    }
    this.#lacking += WITH_PAIRS.includes(type) ? 2 * size : size;
    return end;
  }

  /** Doubles the buffer, so that copying takes amortized constant time per byte. */
  #makeRoom(more: number): void {
    const kept = this.#end - this.#start;
    const bytes = Buffer.allocUnsafe(Math.max(CAPACITY_BYTES_MIN, 2 * (kept + more)));
    this.#bytes.copy(bytes, 0, this.#start, this.#end);
    this.#bytes = bytes;
    this.#at -= this.#start;
    this.#searched -= this.#start;
    this.#start = 0;
    this.#end = kept;
  }
}
