/**
 * Encodes replies as RESP2 or RESP3. In RESP2, a map becomes a flat array and a double becomes a
 * bulk string. Output accumulates in one buffer, which is reused after `take()`. Statuses and
 * errors are strings with one character per byte, so that an error can echo the client's input.
 */
import { bytesOf } from '../../../../actors/codec/byte-strings.js';
import { limit } from '../../../../machines/limits.js';
import { isError, type Reply } from '../store/reply.js';
import type { ErrorCounts } from './error-counts.js';
import { concatBytes, copied, freshBytes } from './fresh-bytes.js';

/** The version of RESP. */
export type ProtocolVersion = 2 | 3;

const CR = 0x0d;
const LF = 0x0a;
const SCRATCH_BYTES_MIN = 16 * 1024;
/** A scratch buffer that has grown beyond this size is released after use. */
const SCRATCH_BYTES_MAX = 1024 * 1024;

/** Values of this size or more are not copied. They must not change until they are sent. */
const LONG_BYTES_MIN = limit('redis.uncopiedReplyBytes', 512 * 1024, [1, 64]);

/** Control characters in an error are replaced, because a line break would end the frame. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: those are what it is about.
const CONTROL = /[\u0000-\u001f\u007f]/g;

const ENCODER = new TextEncoder();

type Compound = Exclude<Reply, null | string | number | bigint | Uint8Array>;

export class ReplyWriter {
  #bytes = freshBytes(SCRATCH_BYTES_MIN);
  #at = 0;
  /** If set, counts each error reply. */
  errors: Pick<ErrorCounts, 'add'> | undefined;
  /** Finished output chunks: large values, and the bytes written between them. */
  #long: Uint8Array[] = [];
  #longBytes = 0;

  get sizeBytes(): number {
    return this.#longBytes + this.#at;
  }

  /** Truncates the output to `sizeBytes`. */
  cutTo(sizeBytes: number): void {
    while (this.#longBytes > sizeBytes) {
      const last = this.#long.pop() as Uint8Array;
      this.#longBytes -= last.length;
      const kept = last.subarray(0, Math.max(0, sizeBytes - this.#longBytes));
      this.#at = 0;
      if (kept.length > 0) this.#keep(kept);
    }
    this.#at = sizeBytes - this.#longBytes;
  }

  /** Returns the output, which the caller then owns, and empties the writer. */
  take(): Uint8Array {
    if (this.#long.length > 0) return concatBytes(this.takeAll());
    const taken = copied(this.#bytes, this.#at);
    this.#at = 0;
    if (this.#bytes.length > SCRATCH_BYTES_MAX) {
      this.#bytes = freshBytes(SCRATCH_BYTES_MIN);
    }
    return taken;
  }

  /** Like `take`, but returns a list of chunks so that large values are not copied. */
  takeAll(): readonly Uint8Array[] {
    if (this.#long.length === 0) return [this.take()];
    this.#gather();
    const all = this.#long;
    this.#long = [];
    this.#longBytes = 0;
    return all;
  }

  write(reply: Reply, version: ProtocolVersion): void {
    if (reply instanceof Uint8Array) this.#bulk(reply);
    else if (typeof reply === 'string') this.#line('+', reply);
    else if (reply === null) this.#raw(version === 3 ? '_\r\n' : '$-1\r\n');
    else if (typeof reply === 'number' || typeof reply === 'bigint') this.#line(':', String(reply));
    else this.#compound(reply, version);
  }

  /** Writes the null array that `EXEC` returns when a watched key has changed. */
  writeNullArray(version: ProtocolVersion): void {
    this.#raw(version === 3 ? '_\r\n' : '*-1\r\n');
  }

  #compound(reply: Compound, version: ProtocolVersion): void {
    if (isReplies(reply)) this.#all('*', reply, version);
    else if (isError(reply)) {
      this.#line('-', reply.error.replace(CONTROL, ' '));
      this.errors?.add(reply.error);
    } else if ('map' in reply) this.#map(reply.map, version);
    else if ('set' in reply) this.#all(version === 3 ? '~' : '*', reply.set, version);
    else if ('double' in reply) this.#double(reply.double, version);
    else if ('boolean' in reply) this.#boolean(reply.boolean, version);
    else if ('pushes' in reply) {
      for (const push of reply.pushes) this.#all(version === 3 ? '>' : '*', push, version);
    } else if ('verbatim' in reply) this.#verbatim(reply.verbatim, version);
    else if ('published' in reply) this.write(reply.reply, version);
    else if ('protocol' in reply) this.write(reply.reply, reply.protocol);
  }

  #boolean(value: boolean, version: ProtocolVersion): void {
    if (version === 3) this.#raw(value ? '#t\r\n' : '#f\r\n');
    else this.write(value ? 1 : 0, version);
  }

  #map(pairs: readonly (readonly [Reply, Reply])[], version: ProtocolVersion): void {
    this.#raw(version === 3 ? `%${pairs.length}\r\n` : `*${2 * pairs.length}\r\n`);
    for (const [key, value] of pairs) {
      this.write(key, version);
      this.write(value, version);
    }
  }

  #all(type: string, replies: readonly Reply[], version: ProtocolVersion): void {
    this.#raw(`${type}${replies.length}\r\n`);
    for (const reply of replies) this.write(reply, version);
  }

  #double(value: number, version: ProtocolVersion): void {
    const isInfinite = Math.abs(value) === Number.POSITIVE_INFINITY;
    const text = isInfinite ? `${value < 0 ? '-' : ''}inf` : String(value);
    if (version === 3) this.#line(',', text);
    else this.#bulk(bytesOf(text));
  }

  #verbatim(text: string, version: ProtocolVersion): void {
    if (version === 2) this.#bulk(ENCODER.encode(text));
    else {
      const bytes = ENCODER.encode(`txt:${text}`);
      this.#raw(`=${bytes.length}\r\n`);
      this.#ended(bytes);
    }
  }

  #bulk(bytes: Uint8Array): void {
    this.#raw(`$${bytes.length}\r\n`);
    if (bytes.length < LONG_BYTES_MIN()) {
      this.#ended(bytes);
      return;
    }
    this.#gather();
    this.#keep(bytes);
    this.#raw('\r\n');
  }

  /** Moves the contents of the scratch buffer to the list of finished chunks. */
  #gather(): void {
    if (this.#at === 0) return;
    this.#keep(copied(this.#bytes, this.#at));
    this.#at = 0;
  }

  #keep(bytes: Uint8Array): void {
    this.#long.push(bytes);
    this.#longBytes += bytes.length;
  }

  #ended(bytes: Uint8Array): void {
    this.#room(bytes.length + 2);
    this.#bytes.set(bytes, this.#at);
    this.#at += bytes.length;
    this.#end();
  }

  #line(type: string, text: string): void {
    this.#raw(type);
    this.#raw(text);
    this.#room(2);
    this.#end();
  }

  #end(): void {
    this.#bytes[this.#at++] = CR;
    this.#bytes[this.#at++] = LF;
  }

  /** Writes one byte per character. */
  #raw(text: string): void {
    const { length } = text;
    this.#room(length);
    for (let at = 0; at < length; at++) this.#bytes[this.#at + at] = text.charCodeAt(at);
    this.#at += length;
  }

  #room(sizeBytes: number): void {
    const needed = this.#at + sizeBytes;
    if (needed <= this.#bytes.length) return;
    const grown = freshBytes(Math.max(needed, 2 * this.#bytes.length));
    grown.set(this.#bytes.subarray(0, this.#at));
    this.#bytes = grown;
  }
}

function isReplies(reply: Compound): reply is readonly Reply[] {
  return Array.isArray(reply);
}
