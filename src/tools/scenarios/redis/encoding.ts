/** Encodes Redis commands from strings, for the simulated clients. */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import { decodeReply, type Reply } from '../../../services/redis/store/reply.js';
import {
  encodeCommand,
  encodeTransaction,
  encodeVersions,
  type Watched,
} from '../../../services/redis/store/request.js';

/** A decoded reply. Errors are strings that start with a hyphen. */
export type PlainReply = string | number | null | readonly PlainReply[];

const wordsOf = (line: string): readonly Uint8Array[] => line.split(' ').map(bytesOf);

export function command(line: string, random = 0): Uint8Array {
  return encodeCommand(wordsOf(line), random);
}

export function evaluate(script: string, line: string, random = 0): Uint8Array {
  return encodeCommand([bytesOf('EVAL'), bytesOf(script), ...wordsOf(line)], random);
}

export function transaction(lines: readonly string[], watch: readonly Watched[] = []): Uint8Array {
  return encodeTransaction({ multi: lines.map(wordsOf), watch });
}

export function versionsOf(keys: readonly string[]): Uint8Array {
  return encodeVersions(keys.map(bytesOf));
}

export function watched(keys: readonly string[], versions: PlainReply): readonly Watched[] {
  return keys.map((key, at) => [bytesOf(key), (versions as readonly number[])[at] as number]);
}

export function replyOf(result: Uint8Array): PlainReply {
  return plain(decodeReply(result));
}

function plain(reply: Reply): PlainReply {
  if (reply === null || typeof reply === 'number' || typeof reply === 'string') return reply;
  if (reply instanceof Uint8Array) return stringOf(reply);
  if (typeof reply === 'bigint') return String(reply);
  if (isReplies(reply)) return reply.map(plain);
  if ('error' in reply) return `-${reply.error}`;
  throw new TypeError('no command here is answered so');
}

function isReplies(reply: object): reply is readonly Reply[] {
  return Array.isArray(reply);
}
