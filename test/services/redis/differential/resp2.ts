/** A minimal RESP2 codec for the differential test, independent of the server's codec. */

import { ReplyWriter } from '../../../../src/services/redis/protocol/reply-writer.js';
import type { Reply } from '../../../../src/services/redis/store/reply.js';

export type Value = number | bigint | string | Buffer | null | Value[] | { error: string };

export interface Frame {
  readonly raw: Buffer;
  readonly value: Value;
}

/** Encodes what a state machine answers; maps and doubles are not among it. */
export function encodeResp2(reply: Reply): Buffer {
  if (reply === null) return Buffer.from('$-1\r\n');
  if (typeof reply === 'number' || typeof reply === 'bigint') return Buffer.from(`:${reply}\r\n`);
  if (typeof reply === 'string') return Buffer.from(`+${reply}\r\n`);
  if (reply instanceof Uint8Array) {
    return Buffer.concat([Buffer.from(`$${reply.byteLength}\r\n`), reply, Buffer.from('\r\n')]);
  }
  if (Array.isArray(reply)) {
    return Buffer.concat([Buffer.from(`*${reply.length}\r\n`), ...reply.map(encodeResp2)]);
  }
  if ('error' in reply) return Buffer.from(`-${reply.error}\r\n`, 'latin1');
  // Only of scripts.
  const writer = new ReplyWriter();
  writer.write(reply, 2);
  return Buffer.from(writer.take());
}

/** Cuts a stream of bytes into replies. */
export class FrameReader {
  #bytes = Buffer.alloc(0);

  push(bytes: Buffer): void {
    this.#bytes = Buffer.concat([this.#bytes, bytes]);
  }

  /** The next whole reply, if it has come. */
  next(): Frame | undefined {
    const parsed = parse(this.#bytes, 0);
    if (parsed === undefined) return undefined;
    const raw = this.#bytes.subarray(0, parsed.end);
    this.#bytes = this.#bytes.subarray(parsed.end);
    return { raw, value: parsed.value };
  }
}

/** The one reply that the bytes are. */
export function frameOf(raw: Buffer): Frame {
  const parsed = parse(raw, 0);
  if (parsed?.end !== raw.byteLength) throw new Error(`not one reply: ${raw.toString('latin1')}`);
  return { raw, value: parsed.value };
}

interface Parsed {
  readonly value: Value;
  readonly end: number;
}

function parse(bytes: Buffer, start: number): Parsed | undefined {
  const lineEnd = bytes.indexOf('\r\n', start);
  if (lineEnd < 0) return undefined;
  const line = bytes.toString('latin1', start + 1, lineEnd);
  const end = lineEnd + 2;
  switch (bytes.toString('latin1', start, start + 1)) {
    case '+':
      return { value: line, end };
    case '-':
      return { value: { error: line }, end };
    case ':':
      return { value: Number.isSafeInteger(Number(line)) ? Number(line) : BigInt(line), end };
    case '$':
      return parseBulk(bytes, end, Number(line));
    case '*':
      return parseArray(bytes, end, Number(line));
    default:
      throw new Error(`not a reply: ${bytes.toString('latin1', start, start + 60)}`);
  }
}

function parseBulk(bytes: Buffer, start: number, length: number): Parsed | undefined {
  if (length < 0) return { value: null, end: start };
  const end = start + length + 2;
  return bytes.byteLength < end ? undefined : { value: bytes.subarray(start, end - 2), end };
}

function parseArray(bytes: Buffer, start: number, length: number): Parsed | undefined {
  if (length < 0) return { value: null, end: start };
  const values: Value[] = [];
  let end = start;
  for (let left = length; left > 0; left--) {
    const parsed = parse(bytes, end);
    if (parsed === undefined) return undefined;
    values.push(parsed.value);
    end = parsed.end;
  }
  return { value: values, end };
}
