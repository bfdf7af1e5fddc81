/** The client behind `conclave admin`. It sends one command to a running server. */

import type { Socket } from 'node:net';
import { hostAndPort, hostIn, isLoopback } from '../../../runtime/support/addresses.js';
import {
  ConclaveError,
  codeOf,
  ERROR_CODES,
  type ErrorCode,
  hasCode,
  messageOf,
} from '../../../runtime/support/errors.js';
import { commandBytes, RespClient } from '../protocol/resp-client.js';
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
  use: (ask: Ask) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const { password } = address;
  const socket = dial(address);
  const abort = (): void => void socket.destroy(signal.reason);
  signal.addEventListener('abort', abort);
  try {
    await connected(socket, address);
    const ask = askOn(socket, address);
    if (password !== undefined) await ask(['AUTH', password]);
    return await use((words) => {
      const command = ['CONCLAVE.ADMIN', ...words];
      return ask(command).catch(async (error: unknown) => {
        if (!messageOf(error).startsWith('NOAUTH ')) throw error;
        await authenticateWithToken(ask, socket);
        return ask(command);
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
async function authenticateWithToken(ask: Ask, socket: Socket): Promise<void> {
  const client = hostAndPort(socket.localAddress ?? '', socket.localPort ?? 0);
  const server = hostAndPort(socket.remoteAddress ?? '', socket.remotePort ?? 0);
  const required = 'NOAUTH the server requires a password: give --password-file';
  const file = isLoopback(hostIn(server))
    ? await ask(['CONCLAVE.ADMIN', TOKEN_FILE_VERB]).catch(() => undefined)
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
  await ask(['AUTH', TOKEN_USER, proof]).catch((cause: unknown) => {
    const message = `${required}, or connect to the server directly instead of through a proxy`;
    throw new ConclaveError('REFUSED', message, { cause });
  });
}

const GONE =
  'the server closed the connection before it answered: check that --port is not its peer port; ' +
  'if the command was a change, it may have been made, so repeat it at any server';

/** Sends a command and resolves with the reply text. */
type Ask = (words: readonly string[]) => Promise<string>;

function askOn(socket: Socket, { host, port }: ServerAddress): Ask {
  const client = new RespClient(socket, GONE);
  const notConclave = (cause?: unknown): ConclaveError => {
    const where = hostAndPort(host, port);
    const message = `the program at ${where} is not a Conclave server; check --host and --port`;
    return new ConclaveError('UNREACHABLE', message, { cause });
  };
  return async (words) => {
    const reply = await client.send(commandBytes(words)).catch((error: unknown) => {
      throw hasCode(error, 'INPUT') ? notConclave(error) : error;
    });
    const answer = answerIn(reply) ?? notConclave();
    if (typeof answer !== 'string') throw answer;
    return answer;
  };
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
