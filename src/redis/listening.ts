/** Whether a port can be opened, and why not. */
import { type AddressInfo, createServer, type Server } from 'node:net';
import { ConclaveError, codeOf, messageOf } from '../errors.js';
import { hostAndPort } from './addresses.js';

export interface ListenFailure {
  readonly port: number;
  /** The operating system's. */
  readonly code: string;
  readonly message: string;
}

const WHY: Readonly<Record<string, string>> = {
  EADDRINUSE: 'another program uses it; choose another with --port',
  EACCES: 'this user may not open it; choose one above 1023 with --port',
  EADDRNOTAVAIL: 'this machine has no such address; choose another with --host',
  ENOTFOUND: 'there is no such host; choose another with --host',
};

/** Windows keeps whole ranges, for virtual machines and containers. */
const RESERVED = 'the system has reserved it; choose another with --port';

/** `flag`: by which that port is chosen. */
export function listenError(
  host: string,
  { port, code, message }: ListenFailure,
  flag = '--port',
): ConclaveError {
  const known = code === 'EACCES' && port > 1023 ? RESERVED : WHY[code];
  const why = known?.replace('--port', flag) ?? message;
  return new ConclaveError('LISTEN', `${hostAndPort(host, port)} cannot be opened: ${why}`);
}

const BACKLOG = 511;
/** Clients of `localhost` try one of them first, and not all of them the other, too. */
const LOCALHOST = ['127.0.0.1', '::1'];
/** A machine may have only one of the two kinds of addresses. */
const NO_SUCH_ADDRESS = ['EADDRNOTAVAIL', 'EAFNOSUPPORT'];

/**
 * Opens a port, which for 0 is any that is free, at the host; at `localhost` there are two servers.
 * Rejects with the system's error.
 */
export async function listenAt(
  host: string,
  port: number,
  make: () => Server,
): Promise<readonly Server[]> {
  if (host !== 'localhost') return [await listening(make(), host, port)];
  const servers: Server[] = [];
  let missing: unknown;
  for (const address of LOCALHOST) {
    try {
      const samePort = servers[0] === undefined ? port : portOf(servers[0]);
      servers.push(await listening(make(), address, samePort));
    } catch (error) {
      const code = codeOf(error) ?? '';
      missing = error;
      if (NO_SUCH_ADDRESS.includes(code)) continue;
      for (const server of servers) server.close();
      // What is free at one address is not at the other.
      if (port === 0 && code === 'EADDRINUSE') return await listenAt(host, port, make);
      throw error;
    }
  }
  if (servers.length === 0) throw missing;
  return servers;
}

export function portOf(server: Server): number {
  return (server.address() as AddressInfo).port;
}

function listening(server: Server, host: string, port: number): Promise<Server> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host, port, backlog: BACKLOG }, () => {
      server.off('error', reject);
      resolve(server);
    });
  });
}

/**
 * Rejects with `LISTEN` when the port cannot be opened now: that is told before anything is started
 * that takes a while.
 */
export async function assertFree(host: string, port: number): Promise<void> {
  const servers = await listenAt(host, port, createServer).catch((error: unknown) => {
    throw listenError(host, { port, code: codeOf(error) ?? 'UNKNOWN', message: messageOf(error) });
  });
  for (const server of servers) await new Promise((resolve) => server.close(resolve));
}
