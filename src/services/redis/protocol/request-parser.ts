/**
 * An incremental parser for RESP arrays of bulk strings and for inline commands. `push` adds input,
 * and `next` returns one request at a time, so the caller controls the pace.
 *
 * Parsing takes linear time. A declared length alone allocates nothing: buffers grow as data
 * arrives. An oversized request is skipped and rejected, and the connection stays open. Malformed
 * input is fatal, because the start of the next request is unknown. Error texts follow Redis.
 */

import { limit } from '../../../../machines/limits.js';
import { isClientFrame } from '../../../runtime/gateway/frames.js';
import { commandTooLong, type SizeLimits, valueTooLong } from '../store/errors.js';
import type { ErrorReply } from '../store/reply.js';
import { splitInline } from './inline-command.js';
import {
  ARGUMENTS_MAX,
  COMMAND_BYTES_MAX,
  INLINE_BYTES_MAX,
  LENGTH_LINE_BYTES_MAX,
  SKIPPED_BYTES_MAX,
  UNAUTHENTICATED_ARGUMENT_BYTES_MAX,
  UNAUTHENTICATED_ARGUMENTS_MAX,
  VALUE_BYTES_MAX,
} from './limits.js';

/** A command and its arguments. They are views of the input, so copy any that you retain. */
export type Arguments = Uint8Array[];

/** A request that the parser rejected. */
export class Refusal {
  /** The text of the error reply, starting with `ERR`. */
  readonly message: string;
  /** True if the connection must be closed. */
  readonly isFatal: boolean;

  constructor(message: string, isFatal: boolean) {
    this.message = message;
    this.isFatal = isFatal;
  }
}

/** Returned internally when more input is needed. */
const MORE = Symbol('more');

const CR = 0x0d;
const LF = 0x0a;
const ASTERISK = 0x2a;
const DOLLAR = 0x24;
const MINUS = 0x2d;
const ZERO = 0x30;
const NINE = 0x39;
const DIGITS_MAX = 10;

const NOTHING = new Uint8Array(0);
/** The initial buffer size for an argument that spans chunks. The buffer doubles as needed. */
const GATHER_BYTES_MIN = limit('redis.gatherBytes', 1024, [1, 16]);
const GATHER_BYTES_WHOLE = limit('redis.gatherWholeBytes', 1024 * 1024, [1, 64]);

const PARSED: SizeLimits = { valueBytes: VALUE_BYTES_MAX, commandBytes: COMMAND_BYTES_MAX };

export class RequestParser {
  /** True until the client has authenticated. Much smaller limits apply meanwhile. */
  isUnauthenticated = false;
  readonly #limits: SizeLimits;
  #chunk: Uint8Array = NOTHING;
  #at = 0;
  #chunks: Uint8Array[] = [];
  #waitingBytes = 0;
  /** The number of arguments that the current request still needs. 0 between requests. */
  #argumentsLeft = 0;
  #argv: Uint8Array[] = [];
  #argvBytes = 0;
  /** Set if the current request is being skipped. Returned once the request is complete. */
  #refusal: Refusal | undefined;
  /** The length of the current argument, or -1 before its length line has been read. */
  #bulkLength = -1;
  /** How many bytes of the current argument and its CRLF have been consumed. */
  #bulkTaken = 0;
  #gathered: Uint8Array = NOTHING;
  /** The length of the incomplete line in `#gathered`. */
  #gatheredLine = 0;
  #isInline = false;

  /** The limits default to those in `protocol/limits.ts`. */
  constructor(limits: SizeLimits = PARSED) {
    this.#limits = limits;
  }

  /** The number of bytes that were pushed but not parsed yet. */
  get waitingBytes(): number {
    return this.#waitingBytes + this.#chunk.length - this.#at;
  }

  /** The number of argument bytes held for the current, incomplete request. */
  get begunBytes(): number {
    if (this.#argumentsLeft === 0 || this.#refusal !== undefined) return 0;
    const isWithin = this.#bulkLength >= 0;
    return this.#argvBytes - (isWithin ? this.#bulkLength - this.#bulkTaken : 0);
  }

  /** True if a request has been partly parsed. */
  get isWithinRequest(): boolean {
    return this.#argumentsLeft > 0 || this.#gatheredLine > 0;
  }

  /** Adds input. The chunk is not copied, so the caller must not modify it afterwards. */
  push(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    // Avoid `Buffer`: its views are slow to create, and its `slice` does not copy.
    const plain = new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length);
    // Always enqueue, even if the current chunk is used up: earlier chunks may be queued.
    this.#chunks.push(plain);
    this.#waitingBytes += chunk.length;
  }

  /**
   * Returns the next request, or undefined if it is incomplete. Must not be called again after a
   * fatal refusal.
   */
  next(): Arguments | Refusal | undefined {
    for (;;) {
      if (this.#at === this.#chunk.length && !this.#nextChunk()) return undefined;
      const found = this.#argumentsLeft > 0 ? this.#argument() : this.#begin();
      if (found !== MORE && found !== undefined) return found;
    }
  }

  #nextChunk(): boolean {
    const next = this.#chunks.shift();
    if (next === undefined) {
      this.#chunk = NOTHING;
      this.#at = 0;
      return false;
    }
    this.#waitingBytes -= next.length;
    this.#chunk = next;
    this.#at = 0;
    return true;
  }

  // ---- the first line of a request

  #begin(): Arguments | Refusal | typeof MORE | undefined {
    if (this.#gatheredLine === 0) this.#isInline = this.#chunk[this.#at] !== ASTERISK;
    if (this.#isInline) return this.#inline();
    const count = this.#length('mbulk');
    if (count === MORE || count instanceof Refusal) return count;
    if (count === undefined || count > ARGUMENTS_MAX) {
      return broken(`invalid multibulk length (at most ${ARGUMENTS_MAX} arguments)`);
    }
    if (this.isUnauthenticated && count > UNAUTHENTICATED_ARGUMENTS_MAX) {
      return broken('unauthenticated multibulk length');
    }
    if (count <= 0) return undefined;
    this.#argumentsLeft = count;
    this.#argv = [];
    this.#argvBytes = 0;
    this.#refusal = undefined;
    this.#bulkLength = -1;
    return undefined;
  }

  #inline(): Arguments | Refusal | typeof MORE | undefined {
    const end = this.#chunk.indexOf(LF, this.#at);
    const limit = this.isUnauthenticated ? UNAUTHENTICATED_ARGUMENT_BYTES_MAX : INLINE_BYTES_MAX;
    const until = end < 0 ? this.#chunk.length : end;
    const length = this.#gatheredLine + until - this.#at;
    if (length > limit) return broken('too big inline request');
    if (end < 0) {
      // A client of the peer port sends no line feed, so it would wait until its timeout.
      if (this.#gatheredLine === 0 && isClientFrame(this.#chunk.subarray(this.#at))) {
        return broken('this is not a peer port');
      }
      this.#gather(this.#chunk.subarray(this.#at), this.#gatheredLine);
      this.#gatheredLine = length;
      this.#at = this.#chunk.length;
      return MORE;
    }
    const argv = splitInline(this.#takeLine(end));
    this.#at = end + 1;
    if (argv === undefined) return broken('unbalanced quotes in request');
    return argv.length === 0 ? undefined : argv;
  }

  /** Reads a length line. Returns undefined if it does not hold a valid number. */
  #length(what: 'mbulk' | 'bulk'): number | undefined | Refusal | typeof MORE {
    const plain = this.#plainLength();
    if (plain > 0) return plain;
    const line = this.#line(what);
    return line === MORE || line instanceof Refusal ? line : lengthIn(line);
  }

  /** The fast path for a complete line with a positive number. Returns 0 if it does not apply. */
  #plainLength(): number {
    if (this.#gatheredLine > 0) return 0;
    const chunk = this.#chunk;
    const first = this.#at + 1;
    const end = Math.min(chunk.length, first + DIGITS_MAX);
    let value = 0;
    let at = first;
    for (; at < end; at++) {
      const digit = (chunk[at] as number) - ZERO;
      if (digit < 0 || digit > 9) break;
      value = 10 * value + digit;
    }
    if (value === 0 || chunk[first] === ZERO) return 0;
    if (chunk[at] !== CR || chunk[at + 1] !== LF) return 0;
    this.#at = at + 2;
    return value;
  }

  /** Reads a line, including its type byte but without the CRLF. */
  #line(what: 'mbulk' | 'bulk'): Uint8Array | Refusal | typeof MORE {
    const chunk = this.#chunk;
    const from = this.#at;
    const end = Math.min(chunk.length, from + LENGTH_LINE_BYTES_MAX - this.#gatheredLine);
    let at = from;
    while (at < end && chunk[at] !== LF) at++;
    if (at < end) {
      const line = this.#takeLine(at);
      this.#at = at + 1;
      if (line[line.length - 1] !== CR) return broken(`no CR LF after the ${what} count`);
      return line.subarray(0, -1);
    }
    if (end < chunk.length) return broken(`too big ${what} count string`);
    this.#gather(chunk.subarray(from, end), this.#gatheredLine);
    this.#gatheredLine += end - from;
    this.#at = end;
    if (this.#gatheredLine >= LENGTH_LINE_BYTES_MAX) return broken(`too big ${what} count string`);
    return MORE;
  }

  /** Returns the line that ends at `end`, including any part from earlier chunks. */
  #takeLine(end: number): Uint8Array {
    const rest = this.#chunk.subarray(this.#at, end);
    if (this.#gatheredLine === 0) return rest;
    this.#gather(rest, this.#gatheredLine);
    const line = this.#gathered.subarray(0, this.#gatheredLine + rest.length);
    this.#gathered = NOTHING;
    this.#gatheredLine = 0;
    return line;
  }

  // ---- arguments

  #argument(): Arguments | Refusal | typeof MORE | undefined {
    if (this.#bulkLength < 0) {
      const refusal = this.#announce();
      if (refusal !== undefined) return refusal;
    }
    const bytes = this.#bulk();
    if (bytes === MORE || bytes instanceof Refusal) return bytes;
    if (bytes !== undefined) this.#argv.push(bytes);
    this.#bulkLength = -1;
    this.#argumentsLeft--;
    if (this.#argumentsLeft > 0) return undefined;
    const argv = this.#argv;
    this.#argv = [];
    const refusal = this.#refusal;
    this.#refusal = undefined;
    return refusal ?? argv;
  }

  /** Reads and validates the length line of an argument. */
  #announce(): Refusal | typeof MORE | undefined {
    if (this.#gatheredLine === 0) {
      const byte = this.#chunk[this.#at] as number;
      if (byte !== DOLLAR) return broken(`expected '$', got '${printable(byte)}'`);
    }
    const length = this.#length('bulk');
    if (length === MORE || length instanceof Refusal) return length;
    if (length === undefined || length < 0 || length > SKIPPED_BYTES_MAX) {
      return broken('invalid bulk length');
    }
    if (this.isUnauthenticated && length > UNAUTHENTICATED_ARGUMENT_BYTES_MAX) {
      return broken('unauthenticated bulk length');
    }
    this.#bulkLength = length;
    this.#bulkTaken = 0;
    this.#argvBytes += length;
    if (length > this.#limits.valueBytes) this.#refuse(valueTooLong(this.#limits));
    else if (this.#argvBytes > this.#limits.commandBytes)
      this.#refuse(commandTooLong(this.#limits));
    // The argument's bytes may start in the next chunk.
    return this.#at === this.#chunk.length && !this.#nextChunk() ? MORE : undefined;
  }

  #refuse({ error }: ErrorReply): void {
    this.#refusal ??= new Refusal(error, false);
    this.#argv = [];
  }

  /** Reads the bytes of an argument. Returns undefined if the request is being skipped. */
  #bulk(): Uint8Array | Refusal | typeof MORE | undefined {
    const length = this.#bulkLength;
    const chunk = this.#chunk;
    const from = this.#at;
    if (this.#bulkTaken === 0 && chunk.length - from >= length + 2) {
      this.#at = from + length + 2;
      if (chunk[from + length] !== CR || chunk[from + length + 1] !== LF) return unended();
      return this.#refusal === undefined ? chunk.subarray(from, from + length) : undefined;
    }
    return this.#bulkInPieces(length);
  }

  #bulkInPieces(length: number): Uint8Array | Refusal | typeof MORE | undefined {
    const chunk = this.#chunk;
    const room = Math.min(length - this.#bulkTaken, chunk.length - this.#at);
    if (room > 0) {
      if (this.#refusal === undefined) {
        this.#gather(chunk.subarray(this.#at, this.#at + room), this.#bulkTaken);
      }
      this.#bulkTaken += room;
      this.#at += room;
    }
    while (this.#bulkTaken < length + 2) {
      if (this.#at === chunk.length) return MORE;
      const expected = this.#bulkTaken === length ? CR : LF;
      if (chunk[this.#at] !== expected) return unended();
      this.#at++;
      this.#bulkTaken++;
    }
    const bytes = this.#gathered.subarray(0, length);
    this.#gathered = NOTHING;
    return this.#refusal === undefined ? bytes : undefined;
  }

  /** Appends to `#gathered`, whose first `taken` bytes are in use. */
  #gather(bytes: Uint8Array, taken: number): void {
    const needed = taken + bytes.length;
    if (needed > this.#gathered.length) {
      // Once 1 MiB has arrived, allocate the full length to avoid repeated copying.
      const wholeBytes = taken >= GATHER_BYTES_WHOLE() ? this.#bulkLength : 0;
      const grown = new Uint8Array(Math.max(needed, GATHER_BYTES_MIN(), 2 * taken, wholeBytes));
      grown.set(this.#gathered.subarray(0, taken));
      this.#gathered = grown;
    }
    this.#gathered.set(bytes, taken);
  }
}

/** Parses the integer after the type byte. Returns undefined unless it has 1 to 10 digits. */
function lengthIn(line: Uint8Array): number | undefined {
  const isNegative = line[1] === MINUS;
  const first = isNegative ? 2 : 1;
  const digits = line.length - first;
  if (digits < 1 || digits > DIGITS_MAX) return undefined;
  if (line[first] === ZERO && (digits > 1 || isNegative)) return undefined;
  let value = 0;
  for (let at = first; at < line.length; at++) {
    const digit = line[at] as number;
    if (digit < ZERO || digit > NINE) return undefined;
    value = 10 * value + digit - ZERO;
  }
  return isNegative ? -value : value;
}

function printable(byte: number): string {
  return byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '?';
}

function broken(what: string): Refusal {
  return new Refusal(`ERR Protocol error: ${what}`, true);
}

function unended(): Refusal {
  return broken('no CR LF after an argument');
}
