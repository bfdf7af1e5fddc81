/**
 * Replies in a form that is independent of the RESP version, and their binary encoding between a
 * replica and the Redis thread.
 */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { ByteReader, ByteWriter } from '../../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../../actors/codec/fields.js';

/**
 * An error: an upper-case prefix, a space and a message, without line breaks. The text has one
 * character per byte, because it may quote the client's input.
 */
export interface ErrorReply {
  readonly error: string;
}

/** A published message. Its bytes may be views. */
export interface Publication {
  readonly channel: Uint8Array;
  readonly message: Uint8Array;
  /** True for a shard channel, which is in a separate namespace. */
  readonly isOfShard: boolean;
}

/** The reply of a script that published messages. The Redis server delivers them. */
export interface PublishingReply {
  readonly published: readonly Publication[];
  readonly reply: Reply;
}

/** Stands in for a value too large for one reply. The server reads it with `encodeRange`. */
export interface LongValue {
  readonly key: Uint8Array;
  readonly database: number;
  readonly version: number;
  readonly length: number;
}

export type Reply =
  /** An integer. Values beyond 2^53 are bigints. */
  | number
  | bigint
  /** A bulk string. */
  | Uint8Array
  /** A status, such as `OK`, `PONG` or `QUEUED`. */
  | string
  /** Null. In RESP2 it is a null bulk string, or a null array for `EXEC`. */
  | null
  | readonly Reply[]
  | ErrorReply
  | { readonly map: readonly (readonly [Reply, Reply])[] }
  | { readonly set: readonly Reply[] }
  | { readonly double: number }
  /** A boolean from a script that selected RESP3. In RESP2 it is 1 or 0. */
  | { readonly boolean: boolean }
  /** Human-readable text: a verbatim string in RESP3, a bulk string in RESP2. */
  | { readonly verbatim: string }
  /** Pub/sub messages. Each is a push in RESP3 and an array in RESP2. */
  | { readonly pushes: readonly (readonly Reply[])[] }
  | PublishingReply
  /** A reply within `EXEC` that is written in this RESP version, because `HELLO` changed it. */
  | { readonly protocol: 2 | 3; readonly reply: Reply }
  | { readonly long: LongValue };

export function isError(reply: Reply): reply is ErrorReply {
  return typeof reply === 'object' && reply !== null && 'error' in reply;
}

export function isPublishing(reply: Reply): reply is PublishingReply {
  return typeof reply === 'object' && reply !== null && 'published' in reply;
}

/** Copies the bulk strings in a reply, so that it stays valid when the keyspace changes. */
export function heldReply(reply: Reply): Reply {
  if (reply instanceof Uint8Array) return reply.slice();
  return Array.isArray(reply) ? reply.map(heldReply) : reply;
}

/** Returns the total size of the bulk strings in a reply. */
export function bulkBytes(reply: Reply): number {
  if (reply instanceof Uint8Array) return reply.length;
  if (!Array.isArray(reply)) return 0;
  return reply.reduce((sum: number, it: Reply) => sum + bulkBytes(it), 0);
}

const NULL = 0;
const INTEGER = 1;
const BIG_INTEGER = 2;
const BULK = 3;
const STATUS = 4;
const ARRAY = 5;
const ERROR = 6;
const MAP = 7;
const SET = 8;
const DOUBLE = 9;
const VERBATIM = 10;
const BOOLEAN = 11;
const PUSHES = 12;
const PUBLISHING = 13;
const LONG = 14;

/** Deeper than any valid reply, including those of scripts. */
const DEPTH_MAX = 512;

const OK = Uint8Array.of(STATUS, 2, 0, 0, 0, 0x4f, 0x4b);
const NIL = Uint8Array.of(NULL);

/** Encodes a reply. Do not modify the result: the bytes of common replies are shared. */
export function encodeReply(reply: Reply): Uint8Array {
  if (reply === 'OK') return OK;
  if (reply === null) return NIL;
  const guessedBytes = Array.isArray(reply) ? 64 : 16;
  const writer = new ByteWriter(reply instanceof Uint8Array ? 5 + reply.length : guessedBytes);
  writeReply(writer, reply);
  return writer.finish();
}

/** Returns the encoded size of a bulk string. */
export function bulkReplyBytes({ length }: Uint8Array): number {
  return 5 + length;
}

/** Appends the encoding of a bulk string to a writer. */
export function writeBulkReply(writer: ByteWriter, bytes: Uint8Array): void {
  writer.u8(BULK).bytes(bytes);
}

/** Decodes a reply, with views for bulk strings. Throws `MalformedMessage`. */
export function decodeReply(bytes: Uint8Array): Reply {
  if (isOk(bytes)) return 'OK';
  const reader = new ByteReader(bytes);
  const reply = readReply(reader, 0);
  if (!reader.isAtEnd) throw new MalformedMessage('a reply with something behind it');
  return reply;
}

/** A fast path for `OK`, the most common reply to a write. Decoding text is relatively slow. */
function isOk(bytes: Uint8Array): boolean {
  return (
    bytes.length === OK.length &&
    bytes[0] === STATUS &&
    bytes[OK.length - 2] === OK[OK.length - 2] &&
    bytes[OK.length - 1] === OK[OK.length - 1]
  );
}

function writeReply(writer: ByteWriter, reply: Reply): void {
  if (reply === null) writer.u8(NULL);
  else if (reply instanceof Uint8Array) writer.u8(BULK).bytes(reply);
  else if (typeof reply === 'number') writer.u8(INTEGER).number(reply);
  else if (typeof reply === 'bigint') writer.u8(BIG_INTEGER).text(String(reply));
  else if (typeof reply === 'string') writer.u8(STATUS).text(reply);
  else if (isArray(reply)) writeReplies(writer.u8(ARRAY), reply);
  else if ('error' in reply) writer.u8(ERROR).byteString(reply.error);
  else if ('map' in reply) writeReplies(writer.u8(MAP), reply.map.flat() as Reply[]);
  else if ('set' in reply) writeReplies(writer.u8(SET), reply.set);
  else if ('double' in reply) writer.u8(DOUBLE).number(reply.double);
  else if ('boolean' in reply) writer.u8(BOOLEAN).u8(reply.boolean ? 1 : 0);
  else if ('pushes' in reply) writeReplies(writer.u8(PUSHES), reply.pushes);
  else if ('published' in reply) writePublishing(writer.u8(PUBLISHING), reply);
  else if ('protocol' in reply) writeReply(writer, reply.reply);
  else if ('long' in reply) writeLong(writer.u8(LONG), reply.long);
  else writer.u8(VERBATIM).text(reply.verbatim);
}

/** Starts the encoding of a bulk string. The caller appends `length` bytes. */
export function beginBulkReply(length: number): ByteWriter {
  return new ByteWriter(5 + length).u8(BULK).u32(length);
}

export function isLongValue(reply: Uint8Array): boolean {
  return reply[0] === LONG;
}

/** Decodes a `LongValue` reply. Returns undefined for any other reply. */
export function longIn(reply: Uint8Array): LongValue | undefined {
  return reply[0] === LONG ? readLong(new ByteReader(reply.subarray(1))) : undefined;
}

function writeLong(writer: ByteWriter, { key, database, version, length }: LongValue): void {
  writer.bytes(key).u8(database).number(version).u32(length);
}

function readLong(reader: ByteReader): LongValue {
  const [key, database] = [reader.bytes(), reader.u8()];
  return { key, database, version: reader.number(), length: reader.u32() };
}

function writePublishing(writer: ByteWriter, { published, reply }: PublishingReply): void {
  writer.u32(published.length);
  for (const { channel, message, isOfShard } of published) {
    writer
      .bytes(channel)
      .bytes(message)
      .u8(isOfShard ? 1 : 0);
  }
  writeReply(writer, reply);
}

function readPublishing(reader: ByteReader, depth: number): PublishingReply {
  const published: Publication[] = [];
  for (let left = reader.u32(); left > 0; left--) {
    const [channel, message] = [reader.bytes(), reader.bytes()];
    published.push({ channel, message, isOfShard: reader.u8() === 1 });
  }
  return { published, reply: readReply(reader, depth + 1) };
}

/** `Array.isArray` does not narrow a readonly array. */
function isArray(reply: object): reply is readonly Reply[] {
  return Array.isArray(reply);
}

function writeReplies(writer: ByteWriter, replies: readonly Reply[]): void {
  writer.u32(replies.length);
  for (const reply of replies) writeReply(writer, reply);
}

function readReply(reader: ByteReader, depth: number): Reply {
  if (depth > DEPTH_MAX) throw new MalformedMessage('a reply too deep');
  switch (reader.u8()) {
    case NULL:
      return null;
    case INTEGER:
      return reader.number();
    case BIG_INTEGER:
      return BigInt(reader.text());
    case BULK:
      return reader.bytes();
    case STATUS:
      return reader.text();
    case ARRAY:
      return readReplies(reader, depth);
    case ERROR:
      return { error: stringOf(reader.bytes()) };
    case MAP:
      return { map: pairsOf(readReplies(reader, depth)) };
    case SET:
      return { set: readReplies(reader, depth) };
    case DOUBLE:
      return { double: reader.number() };
    case VERBATIM:
      return { verbatim: reader.text() };
    case BOOLEAN:
      return { boolean: reader.u8() === 1 };
    case PUSHES:
      return { pushes: readReplies(reader, depth) as Reply[][] };
    case LONG:
      return { long: readLong(reader) };
    case PUBLISHING:
      return readPublishing(reader, depth);
    default:
      throw new MalformedMessage('a reply of no known kind');
  }
}

function readReplies(reader: ByteReader, depth: number): Reply[] {
  const replies: Reply[] = [];
  for (let left = reader.u32(); left > 0; left--) replies.push(readReply(reader, depth + 1));
  return replies;
}

function pairsOf(flat: readonly Reply[]): (readonly [Reply, Reply])[] {
  const pairs: (readonly [Reply, Reply])[] = [];
  for (let at = 0; at + 1 < flat.length; at += 2) {
    pairs.push([flat[at] as Reply, flat[at + 1] as Reply]);
  }
  return pairs;
}
