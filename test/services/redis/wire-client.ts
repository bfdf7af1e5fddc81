/** A raw Redis client for tests. It sends the given bytes and exposes the bytes received. */

import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { commandBytes } from '../../../src/services/redis/protocol/resp-client.js';

/** A reply of RESP2 or RESP3 as plain data; an error is `Error`. */
export type Shown = string | number | null | Error | readonly Shown[];

export function asArray(words: readonly (string | Uint8Array)[]): Buffer {
  return commandBytes(words.map((word) => Buffer.from(word as string, 'latin1')));
}

export class WireClient {
  readonly socket: Socket;
  #text = '';
  #waiting: (() => void)[] = [];
  isClosed = false;

  constructor(port: number, host = '127.0.0.1', tls?: ConnectionOptions) {
    this.socket = tls ? connectTls({ port, host, ...tls }) : connect({ port, host, noDelay: true });
    this.socket.on('data', (chunk) => {
      this.#text += chunk.toString('latin1');
      this.#tell();
    });
    this.socket.on('error', () => {});
    this.socket.on('close', () => {
      this.isClosed = true;
      this.#tell();
    });
  }

  /** All that came and was not read as a reply. */
  get rest(): string {
    return this.#text;
  }

  send(text: string | Uint8Array): void {
    this.socket.write(typeof text === 'string' ? Buffer.from(text, 'latin1') : text);
  }

  async ask(...words: string[]): Promise<Shown> {
    this.send(asArray(words));
    return this.reply();
  }

  /** The next reply; rejects when the connection ends before. */
  async reply(): Promise<Shown> {
    for (;;) {
      const found = read(this.#text, 0);
      if (found !== undefined) {
        this.#text = this.#text.slice(found[1]);
        return found[0];
      }
      if (this.isClosed) throw new Error(`the connection ended after ${this.#text}`);
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  async closed(): Promise<string> {
    while (!this.isClosed) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    return this.#text;
  }

  close(): void {
    this.socket.destroy();
  }

  #tell(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const go of waiting) go();
  }
}

/** All complete replies in the text. */
export function repliesOf(text: string): readonly Shown[] {
  const replies: Shown[] = [];
  for (let found = read(text, 0); found !== undefined; found = read(text, found[1])) {
    replies.push(found[0]);
  }
  return replies;
}

function read(text: string, from: number): [Shown, number] | undefined {
  const end = text.indexOf('\r\n', from);
  if (end < 0) return undefined;
  const line = text.slice(from + 1, end);
  const at = end + 2;
  switch (text[from]) {
    case '+':
    case ',':
      return [line, at];
    case '-':
      return [new Error(line), at];
    case ':':
      return [Number(line), at];
    case '_':
      return [null, at];
    case '$':
    case '=': {
      const length = Number(line);
      if (length < 0) return [null, at];
      if (text.length < at + length + 2) return undefined;
      return [text.slice(at, at + length), at + length + 2];
    }
    default:
      return readMany(text, at, Number(line) * (text[from] === '%' ? 2 : 1));
  }
}

function readMany(text: string, from: number, count: number): [Shown, number] | undefined {
  if (count < 0) return [null, from];
  const items: Shown[] = [];
  let at = from;
  for (let left = count; left > 0; left--) {
    const found = read(text, at);
    if (found === undefined) return undefined;
    items.push(found[0]);
    at = found[1];
  }
  return [items, at];
}
