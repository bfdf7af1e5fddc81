/**
 * Reads a large value in chunks, so that other clients are served in between. The replica first
 * returns only the value's length and version. If the value changes before the last chunk, the read
 * starts again.
 */
import type { ByteWriter } from '../../../../actors/codec/bytes.js';
import { bulk, refusal } from '../protocol/arguments.js';
import { repliesIn } from '../store/pipeline.js';
import {
  beginBulkReply,
  decodeReply,
  encodeReply,
  type LongValue,
  longIn,
} from '../store/reply.js';
import { encodeCommand, encodeRange } from '../store/request.js';

const TRIES_MAX = 5;
const CHANGES_TOO_FAST = encodeReply(
  refusal('TRYAGAIN The value changes faster than it can be read; the command only reads'),
);

export class LongRead {
  #value: LongValue;
  #reply: ByteWriter;
  #offset = 0;
  #tries = 1;
  #isAnew = false;

  constructor(value: LongValue) {
    this.#value = value;
    this.#reply = beginBulkReply(value.length);
  }

  /** The size of the buffer allocated for the value. */
  get sizeBytes(): number {
    return this.#value.length;
  }

  /** The next request to send to the store. */
  get request(): Uint8Array {
    const { key, database, version } = this.#value;
    if (this.#isAnew) return encodeCommand([bulk('GET'), key], 0, database);
    return encodeRange({ key, database, version, offset: this.#offset });
  }

  /** Handles the store's answer. Returns the complete reply, or undefined if more is needed. */
  answered(result: Uint8Array): Uint8Array | undefined {
    const [reply] = repliesIn(result);
    if (reply === undefined) return CHANGES_TOO_FAST;
    if (this.#isAnew) return this.#begin(reply);
    const piece = decodeReply(reply);
    if (!(piece instanceof Uint8Array)) {
      this.#isAnew = true;
      return ++this.#tries > TRIES_MAX ? CHANGES_TOO_FAST : undefined;
    }
    this.#reply.raw(piece);
    this.#offset += piece.byteLength;
    return this.#offset < this.#value.length ? undefined : this.#reply.finishInPlace();
  }

  /** Restarts the read. The value may now be small or deleted, in which case `reply` is final. */
  #begin(reply: Uint8Array): Uint8Array | undefined {
    const value = longIn(reply);
    if (value === undefined) return reply;
    this.#value = value;
    this.#reply = beginBulkReply(value.length);
    this.#offset = 0;
    this.#isAnew = false;
    return undefined;
  }
}
