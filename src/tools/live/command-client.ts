/**
 * The Redis client through which the visualizer sends commands to the store, like any other client.
 * Replies are formatted in the style of `redis-cli`.
 */

import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { ConclaveError } from '../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import { TlsFiles } from '../../runtime/tls/tls-files.js';
import { commandBytes, RespClient } from '../../services/redis/protocol/resp-client.js';
import type { CommandPort } from './live-protocol.js';

const REPLY_MS_MAX = 15_000;
const SHOWN_CHARS = 2_000;
const CR_LF = '\r\n';

interface Connection {
  readonly socket: Socket;
  readonly client: RespClient;
}

export class CommandClient {
  readonly #port: CommandPort;
  readonly #timeoutMs: number | null;
  #connection: Connection | undefined;

  /** With a `timeoutMs` of null, a command waits for its reply indefinitely. */
  constructor(port: CommandPort, timeoutMs: number | null = REPLY_MS_MAX) {
    this.#port = port;
    this.#timeoutMs = timeoutMs;
  }

  /** Sends a command line as typed, including quotes. Rejects if the server returns an error. */
  line(line: string): Promise<string> {
    // Send exactly one command. Reject an empty line, because the server would never reply to it.
    const command = line.replaceAll(/[\r\n]+/g, ' ').trim();
    if (command === '') return Promise.reject(new ConclaveError('INPUT', 'the command is empty'));
    return this.#ask(`${command}${CR_LF}`);
  }

  /**
   * An admin command gets a separate connection without a timeout, because a topology change
   * replies only when its data has moved.
   */
  words(words: readonly (string | number)[]): Promise<string> {
    const command = commandBytes(words.map(String));
    if (words[0] !== 'CONCLAVE.ADMIN') return this.#ask(command);
    const client = new CommandClient(this.#port, null);
    return client.#ask(command).finally(() => client.close());
  }

  close(): void {
    this.#connection?.socket.destroy();
  }

  async #ask(command: string | Uint8Array): Promise<string> {
    const { socket, client } = this.#connection ?? this.#connect();
    const late = () =>
      socket.destroy(new ConclaveError('TIMEOUT', 'the store did not reply in time'));
    const timer = this.#timeoutMs === null ? undefined : setTimeout(late, this.#timeoutMs);
    const reply = await client.send(command).finally(() => clearTimeout(timer));
    const text = shown(reply, 0).text.slice(0, SHOWN_CHARS);
    if ('-!'.includes(reply.toString('latin1', 0, 1))) throw new ConclaveError('INPUT', text);
    return text;
  }

  #connect(): Connection {
    const { password } = this.#port;
    const socket = dial(this.#port).on('close', () => {
      this.#connection = undefined;
    });
    const client = new RespClient(socket, 'the store has closed the connection');
    this.#connection = { socket, client };
    if (password !== undefined) this.words(['AUTH', password]).catch(() => {});
    return this.#connection;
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
