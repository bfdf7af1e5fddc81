/** Encodes requests, cuts them into chunks and feeds them to the request parser. */
import { Refusal, RequestParser } from '../../../src/services/redis/protocol/request-parser.js';

export const MIB = 1024 * 1024;

export function bytesOf(text: string): Uint8Array {
  return Uint8Array.from(Buffer.from(text, 'latin1'));
}

/** Takes requests out of a parser, and keeps what they said. */
export class Reader {
  readonly parser = new RequestParser({ valueBytes: MIB, commandBytes: 4 * MIB });
  readonly requests: string[][] = [];
  readonly refusals: string[] = [];
  isBroken = false;

  /** At most so many. */
  take(count: number): void {
    for (let left = count; left > 0 && !this.isBroken; left--) {
      const found = this.parser.next();
      if (found === undefined) return;
      if (found instanceof Refusal) {
        this.refusals.push(found.message);
        this.isBroken = found.isFatal;
      } else this.requests.push(found.map((word) => Buffer.from(word).toString('latin1')));
    }
  }

  get got() {
    return { requests: this.requests, refusals: this.refusals, isBroken: this.isBroken };
  }
}

export function parse(chunks: Iterable<Uint8Array>, isUnauthenticated = false): Reader['got'] {
  const reader = new Reader();
  reader.parser.isUnauthenticated = isUnauthenticated;
  for (const chunk of chunks) {
    reader.parser.push(chunk);
    reader.take(Number.POSITIVE_INFINITY);
    if (reader.isBroken) break;
  }
  return reader.got;
}

/** As pieces of these lengths, over and over. */
export function* cut(input: Uint8Array, lengths: readonly number[]): Generator<Uint8Array> {
  for (let at = 0, piece = 0; at < input.byteLength; piece++) {
    const length = lengths[piece % lengths.length] as number;
    yield input.slice(at, at + length);
    at += length;
  }
}

export function asArray(words: readonly string[]): string {
  return `*${words.length}\r\n${words.map((it) => `$${it.length}\r\n${it}\r\n`).join('')}`;
}
