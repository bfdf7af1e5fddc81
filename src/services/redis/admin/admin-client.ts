/** The client behind `conclave admin`. It sends one command to a running server. */
import type { Socket } from 'node:net';
import { hostAndPort, hostIn, isLoopback } from '../../../runtime/support/addresses.js';
import {
  ConclaveError,
  codeOf,
  ERROR_CODES,
  type ErrorCode,
  messageOf,
} from '../../../runtime/support/errors.js';
import { ReplyReader } from '../protocol/reply-reader.js';
import { connected, dial, type SocketAddress } from './admin-socket.js';
import { readAdminToken, TOKEN_FILE_VERB, TOKEN_USER, tokenProof } from './admin-token.js';

export interface ServerAddress extends SocketAddress {
  readonly password?: string | undefined;
}

/**
 * Sends `CONCLAVE.ADMIN` and resolves with the reply text. Rejects with `UNREACHABLE` if no
 * Conclave server listens at the address, with `CLOSED` if the connection closes before the reply,
 * and with the signal's reason if aborted. An error reply rejects with its own code, or `REFUSED`.
 */
export function askServer(
  address: ServerAddress,
  words: readonly string[],
  signal: AbortSignal,
): Promise<string> {
  return withServer(address, signal, (ask) => ask(words));
}

/** Like `askServer`, for several commands in sequence on one connection. */
export async function withServer<T>(
  address: ServerAddress,
  signal: AbortSignal,
  use: (ask: (words: readonly string[]) => Promise<string>) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const { password } = address;
  const socket = dial(address);
  const abort = (): void => void socket.destroy(signal.reason);
  signal.addEventListener('abort', abort);
  try {
    await connected(socket, address);
    const line = new Line(socket, address);
    if (password !== undefined) await line.ask(['AUTH', password]);
    return await use((words) => {
      const command = ['CONCLAVE.ADMIN', ...words];
      return line.ask(command).catch(async (error: unknown) => {
        if (!messageOf(error).startsWith('NOAUTH ')) throw error;
        await authenticateWithToken(line, socket);
        return line.ask(command);
      });
    });
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  } finally {
    signal.removeEventListener('abort', abort);
    socket.destroy();
  }
}

/**
 * Authenticates as the server's own OS user; see `admin/admin-token.ts`. Rejects with `REFUSED`.
 */
async function authenticateWithToken(line: Line, socket: Socket): Promise<void> {
  const client = hostAndPort(socket.localAddress ?? '', socket.localPort ?? 0);
  const server = hostAndPort(socket.remoteAddress ?? '', socket.remotePort ?? 0);
  const required = 'NOAUTH the server requires a password: give --password-file';
  const file = isLoopback(hostIn(server))
    ? await line.ask(['CONCLAVE.ADMIN', TOKEN_FILE_VERB]).catch(() => undefined)
    : undefined;
  if (file === undefined) throw new ConclaveError('REFUSED', required);
  let proof: string;
  try {
    proof = tokenProof(readAdminToken(file), { client, server });
  } catch (cause) {
    const why = `cannot read ${JSON.stringify(file)}: ${codeOf(cause) ?? messageOf(cause)}`;
    const message = `${required}, or run this as the server's OS user (${why})`;
    throw new ConclaveError('REFUSED', message, { cause });
  }
  await line.ask(['AUTH', TOKEN_USER, proof]).catch((cause: unknown) => {
    const message = `${required}, or connect to the server directly instead of through a proxy`;
    throw new ConclaveError('REFUSED', message, { cause });
  });
}

const GONE =
  'the server closed the connection before it answered: check that --port is its Redis port; ' +
  'if the command was a change, it may have been made, so repeat it at any server';

interface Asked {
  readonly resolve: (text: string) => void;
  readonly reject: (error: Error) => void;
}

/** A connection with one request in flight at a time. */
class Line {
  readonly #socket: Socket;
  readonly #address: ServerAddress;
  readonly #replies = new ReplyReader();
  #asked: Asked | undefined;

  constructor(socket: Socket, address: ServerAddress) {
    this.#socket = socket;
    this.#address = address;
    socket.on('data', (chunk: Buffer) => this.#take(chunk));
    socket.on('error', (error) => this.#asked?.reject(error));
    socket.on('close', () => this.#asked?.reject(new ConclaveError('CLOSED', GONE)));
  }

  ask(words: readonly string[]): Promise<string> {
    return new Promise((resolve, reject) => {
      if (this.#socket.destroyed) throw new ConclaveError('CLOSED', GONE);
      this.#asked = { resolve, reject };
      const parts = words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`);
      this.#socket.write(`*${parts.length}\r\n${parts.join('')}`);
    });
  }

  #take(chunk: Buffer): void {
    let reply: Buffer | undefined;
    try {
      this.#replies.push(chunk);
      reply = this.#replies.next();
    } catch (cause) {
      this.#asked?.reject(this.#notConclaveError(cause));
      return;
    }
    if (reply === undefined) return;
    const answer = answerIn(reply) ?? this.#notConclaveError();
    if (typeof answer === 'string') this.#asked?.resolve(answer);
    else this.#asked?.reject(answer);
  }

  #notConclaveError(cause?: unknown): ConclaveError {
    const where = hostAndPort(this.#address.host, this.#address.port);
    const message = `the program at ${where} is not a Conclave server; check --host and --port`;
    return new ConclaveError('UNREACHABLE', message, { cause });
  }
}

/** Decodes a status, bulk string or error. Returns undefined for any other reply type. */
function answerIn(reply: Buffer): string | ConclaveError | undefined {
  const lineEnd = reply.indexOf('\r\n');
  const line = reply.toString('utf8', 1, lineEnd);
  switch (String.fromCharCode(reply[0] as number)) {
    case '+':
      return line;
    case '$':
      return line === '-1' ? undefined : reply.toString('utf8', lineEnd + 2, reply.length - 2);
    case '-':
      return errorOf(line);
    default:
      return undefined;
  }
}

/** Converts an error reply. Keeps a Conclave error code; a Redis error becomes `REFUSED`. */
function errorOf(line: string): ConclaveError {
  const [, code = '', message = ''] = /^([A-Z_]+) (.*)$/.exec(line) ?? [];
  if (Object.hasOwn(ERROR_CODES, code)) return new ConclaveError(code as ErrorCode, message);
  return new ConclaveError('REFUSED', code === 'ERR' ? message : line);
}
