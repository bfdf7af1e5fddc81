/**
 * A streaming RESP2 reply parser for simulated clients. It shares no code with the server. Status
 * replies start with `+` and errors with `-`.
 */
import { stringOf } from '../../../../../actors/codec/byte-strings.js';
import type { PlainReply } from '../encoding.js';

/** Thrown for bytes that are not valid RESP. */
export class MalformedReply extends Error {}

const WHOLE_NUMBER = /^(0|-?[1-9][0-9]*)$/;

export class ReplyStream {
  #text = '';
  #at = 0;

  /** The number of buffered bytes of an incomplete reply. */
  get restBytes(): number {
    return this.#text.length - this.#at;
  }

  push(bytes: Uint8Array): void {
    this.#text = this.#text.slice(this.#at) + stringOf(bytes);
    this.#at = 0;
  }

  /** Returns the next complete reply, if there is one. */
  next(): PlainReply | undefined {
    const start = this.#at;
    const reply = this.#reply();
    if (reply === undefined) this.#at = start;
    return reply;
  }

  #reply(): PlainReply | undefined {
    const line = this.#line();
    if (line === undefined) return undefined;
    const [type, rest] = [line[0], line.slice(1)];
    if (type === '+' || type === '-') return line;
    if (!WHOLE_NUMBER.test(rest)) throw new MalformedReply(line.slice(0, 100));
    const count = Number(rest);
    if (type === ':') return count;
    if (type === '$') return count === -1 ? null : this.#bulk(count);
    if (type === '*') return count === -1 ? null : this.#items(count);
    throw new MalformedReply(line.slice(0, 100));
  }

  #line(): string | undefined {
    const end = this.#text.indexOf('\r\n', this.#at);
    if (end < 0) return undefined;
    const line = this.#text.slice(this.#at, end);
    this.#at = end + 2;
    return line;
  }

  #bulk(length: number): string | undefined {
    const end = this.#at + length;
    if (this.#text.length < end + 2) return undefined;
    const text = this.#text.slice(this.#at, end);
    if (this.#text.slice(end, end + 2) !== '\r\n')
      throw new MalformedReply('a value without an end');
    this.#at = end + 2;
    return text;
  }

  #items(count: number): PlainReply | undefined {
    const items: PlainReply[] = [];
    while (items.length < count) {
      const item = this.#reply();
      if (item === undefined) return undefined;
      items.push(item);
    }
    return items;
  }
}
