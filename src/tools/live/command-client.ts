/**
 * The Redis client through which the visualizer sends commands to the store, like any other client.
 * Replies are formatted in the style of `redis-cli`.
 */

import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { ConclaveError } from '../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import { TlsFiles } from '../../runtime/tls/tls-files.js';
import { ReplyReader } from '../../services/redis/protocol/reply-reader.js';
import type { CommandPort } from './live-protocol.js';

const REPLY_MS_MAX = 15_000;
const SHOWN_CHARS = 2_000;
const CR_LF = '\r\n';

interface Asked {
  readonly resolve: (text: string) => void;
  readonly reject: (error: Error) => void;
  readonly timer: NodeJS.Timeout;
}

export class CommandClient {
  readonly #port: CommandPort;
  #socket: Socket | undefined;
  #replies = new ReplyReader();
  #asked: Asked[] = [];

  constructor(port: CommandPort) {
    this.#port = port;
  }

  /** Sends a command line as typed, including quotes. Rejects if the server returns an error. */
  line(line: string): Promise<string> {
    // Send exactly one command. Reject an empty line, because the server would never reply to it.
    const command = line.replaceAll(/[\r\n]+/g, ' ').trim();
    if (command === '') return Promise.reject(new ConclaveError('INPUT', 'the command is empty'));
    return this.#ask(`${command}${CR_LF}`);
  }

  words(words: readonly (string | number)[]): Promise<string> {
    const parts = words.map(String).map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`);
    return this.#ask(`*${parts.length}\r\n${parts.join('')}`);
  }

  close(): void {
    this.#socket?.destroy();
  }

  #ask(bytes: string): Promise<string> {
    return new Promise((resolve, reject) => {
      const socket = this.#connected();
      const late = () =>
        socket.destroy(new ConclaveError('TIMEOUT', 'the store did not reply in time'));
      const timer = setTimeout(late, REPLY_MS_MAX);
      this.#asked.push({ resolve, reject, timer });
      socket.write(bytes);
    });
  }

  #connected(): Socket {
    if (this.#socket !== undefined) return this.#socket;
    const { password } = this.#port;
    const socket = dial(this.#port);
    this.#socket = socket;
    this.#replies = new ReplyReader();
    socket.on('data', (chunk: Buffer) => {
      try {
        this.#take(chunk);
      } catch (error) {
        socket.destroy(error as Error);
      }
    });
    let why: Error = new ConclaveError('CLOSED', 'the store has closed the connection');
    socket.on('error', (error) => {
      why = error;
    });
    socket.on('close', () => {
      this.#socket = undefined;
      for (const { reject, timer } of this.#asked.splice(0)) {
        clearTimeout(timer);
        reject(why);
      }
    });
    if (password !== undefined) this.words(['AUTH', password]).catch(() => {});
    return socket;
  }

  #take(chunk: Buffer): void {
    this.#replies.push(chunk);
    for (let bytes = this.#replies.next(); bytes !== undefined; bytes = this.#replies.next()) {
      const asked = this.#asked.shift();
      if (asked === undefined) continue;
      clearTimeout(asked.timer);
      const reply = readReply(bytes);
      const text = reply.text.slice(0, SHOWN_CHARS);
      if (reply.isError) asked.reject(new ConclaveError('INPUT', text));
      else asked.resolve(text);
    }
  }
}

/**
 * With TLS, both ends use the server's own certificate. That certificate need not name the loopback
 * address, so the client compares the certificate itself, and sends nothing until it matches.
 */
function dial({ host, port, tls }: CommandPort): Socket {
  if (tls === undefined) return connect({ host, port, noDelay: true });
  const { pem, certificate } = new TlsFiles({ ...tls, ca: undefined }).current;
  const socket = connectTls({ host, port, ...pem, rejectUnauthorized: false });
  socket.setNoDelay().cork();
  return socket.once('secureConnect', () => {
    if (socket.getPeerCertificate().raw?.equals(certificate.raw)) socket.uncork();
    else socket.destroy(new ConclaveError('REFUSED', "the store's certificate has just changed"));
  });
}

interface Reply {
  readonly text: string;
  readonly isError: boolean;
}

function readReply(bytes: Buffer): Reply {
  return { text: shown(bytes, 0).text, isError: '-!'.includes(String.fromCharCode(bytes[0] ?? 0)) };
}

/** Formats one item of a complete reply, and returns the offset at which it ends. */
function shown(bytes: Buffer, start: number): { readonly text: string; readonly end: number } {
  const lineEnd = bytes.indexOf(CR_LF, start);
  const line = bytes.toString('utf8', start + 1, lineEnd);
  const end = lineEnd + 2;
  switch (String.fromCharCode(bytes[start] as number)) {
    case '$':
    case '=':
    case '!':
      return shownBytes(bytes, end, Number(line));
    case '*':
    case '~':
    case '>':
      return shownList(bytes, end, Number(line));
    case '%':
      return shownList(bytes, end, 2 * Number(line));
    case ':':
      return { text: `(integer) ${line}`, end };
    case '_':
      return { text: '(nil)', end };
    default:
      return { text: line, end };
  }
}

function shownBytes(bytes: Buffer, start: number, size: number) {
  if (size < 0) return { text: '(nil)', end: start };
  const end = start + size + 2;
  const text = bytes.toString('utf8', start, end - 2);
  return { text: text === '' ? '""' : text, end };
}

function shownList(bytes: Buffer, start: number, count: number) {
  if (count < 0) return { text: '(nil)', end: start };
  const texts: string[] = [];
  let end = start;
  let chars = 0;
  // Stop reading a list once it is too long to show.
  for (let at = 1; at <= count && chars <= SHOWN_CHARS; at++) {
    const item = shown(bytes, end);
    texts.push(`${at}) ${item.text}`);
    chars += item.text.length;
    end = item.end;
  }
  return { text: texts.length === 0 ? '(empty)' : texts.join('\n'), end };
}
