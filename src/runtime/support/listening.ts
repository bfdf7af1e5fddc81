/** Opens listening sockets and explains why opening one failed. */
import { type AddressInfo, createServer, type Server } from 'node:net';
import { hostAndPort } from './addresses.js';
import { ConclaveError, codeOf, messageOf } from './errors.js';

export interface ListenFailure {
  readonly port: number;
  /** The operating system's error code, such as `EADDRINUSE`. */
  readonly code: string;
  readonly message: string;
}

const WHY: Readonly<Record<string, string>> = {
  EADDRINUSE: 'another program uses it; choose another with --port',
  EACCES: 'this user may not open it; choose one above 1023 with --port',
  EADDRNOTAVAIL: 'this machine has no such address; choose another with --host',
  ENOTFOUND: 'there is no such host; choose another with --host',
};

/** Windows reserves port ranges for virtual machines and containers. */
const RESERVED = 'the system has reserved it; choose another with --port';

/** Builds a `LISTEN` error. `flag` is the command-line flag that selects this port. */
export function listenError(
  host: string,
  { port, code, message }: ListenFailure,
  flag = '--port',
): ConclaveError {
  const known = code === 'EACCES' && port > 1023 ? RESERVED : WHY[code];
  const why = known?.replace('--port', flag) ?? message;
  return new ConclaveError('LISTEN', `${hostAndPort(host, port)} cannot be opened: ${why}`);
}

export function listenFailure(port: number, error: unknown): ListenFailure {
  return { port, code: codeOf(error) ?? 'UNKNOWN', message: messageOf(error) };
}

const BACKLOG = 511;
/** `localhost` listens on both addresses, because some clients try only one of them. */
const LOCALHOST = ['127.0.0.1', '::1'];
/** These errors mean that the machine lacks IPv4 or IPv6. The other address is then enough. */
const NO_SUCH_ADDRESS = ['EADDRNOTAVAIL', 'EAFNOSUPPORT'];

/**
 * Listens on `host`; port 0 selects a free port. Returns one server per address, so up to two for
 * `localhost`. Rejects with the system's error.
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
      // The port chosen for the first address is taken on the second. Try another.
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

/** Returns a port that is free now, for a server that must know its port before it listens. */
export async function freePort(host: string): Promise<number> {
  const server = await listening(createServer(), host, 0);
  const port = portOf(server);
  await new Promise((resolve) => server.close(resolve));
  return port;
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
 * Rejects with `LISTEN` if the port cannot be opened. Called before the replicas start, so that the
 * server fails fast.
 */
export async function assertFree(
  host: string,
  port: number,
  errorOf = (failure: ListenFailure) => listenError(host, failure),
): Promise<void> {
  const servers = await listenAt(host, port, createServer).catch((error: unknown) => {
    throw errorOf(listenFailure(port, error));
  });
  for (const server of servers) await new Promise((resolve) => server.close(resolve));
}
