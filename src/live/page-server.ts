/**
 * Hands out the page to browsers of this machine, and lets it speak to whoever serves it. No
 * address is a file: all that there is to get is in memory. It answers only who asks for it by its
 * own name: a page from elsewhere that has its name point to 127.0.0.1 (DNS rebinding) is refused,
 * and so is a WebSocket from any page but ours, which browsers would let through.
 */
import { chmodSync, existsSync, lstatSync, unlinkSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { dirname } from 'node:path';
import type { Duplex } from 'node:stream';
import { ConnectionLimit } from '../connection-limit.js';

export const LOOPBACK = '127.0.0.1';
const TIMES = { headersMs: 5000, requestMs: 10_000 };
/** How often it looks for those who take longer. */
const LOOKS = 5;
const CONNECTIONS_MAX = 64;
const OWNER_ONLY = 0o600;
const FORWARDED_NAME = /^(127\.0\.0\.1|localhost)(:\d{1,5})?$/;
const REQUESTS_OF_CONNECTION_MAX = 1000;

export interface Content {
  readonly type: string;
  readonly body: Uint8Array | string;
}

/** Takes over the connection of a WebSocket. */
export type TakeSocket = (request: IncomingMessage, socket: Duplex, head: Buffer) => void;

export interface PageServerOptions {
  readonly port: number;
  /**
   * A file: a Unix socket in the place of the port, which only this user may open. Browsers reach
   * it through a port that somebody forwards there, as `ssh -L` does.
   */
  readonly socket?: string | undefined;
  /** By the path of their address. */
  readonly contents: ReadonlyMap<string, Content>;
  /** By path too; without it there is nobody to speak to. */
  readonly sockets?: ReadonlyMap<string, TakeSocket>;
  /** How long it waits for the head of a request, and for all of it. */
  readonly times?: typeof TIMES;
}

export class PageServer {
  readonly #options: PageServerOptions;
  readonly #server: Server;
  readonly #limit = new ConnectionLimit(CONNECTIONS_MAX);

  private constructor(options: PageServerOptions) {
    this.#options = options;
    const { headersMs: headersTimeout, requestMs: requestTimeout } = options.times ?? TIMES;
    const connectionsCheckingInterval = Math.ceil(headersTimeout / LOOKS);
    this.#server = createServer(
      { headersTimeout, requestTimeout, connectionsCheckingInterval },
      (request, response) => this.#answer(request, response),
    );
    this.#server.on('connection', (socket) => this.#limit.add(socket));
    this.#server.maxRequestsPerSocket = REQUESTS_OF_CONNECTION_MAX;
    this.#server.on('clientError', (_, socket) => socket.destroy());
    this.#server.on('upgrade', (request, socket, head) => this.#upgrade(request, socket, head));
  }

  /** Listens on this machine only. Rejects with the system's error when the place is taken. */
  static async listen(options: PageServerOptions): Promise<PageServer> {
    const it = new PageServer(options);
    const { port, socket } = options;
    if (socket !== undefined) await makeRoom(socket);
    await new Promise<void>((resolve, reject) => {
      it.#server.once('error', reject);
      if (socket === undefined) it.#server.listen(port, LOOPBACK, resolve);
      else it.#server.listen(socket, resolve);
    });
    if (socket !== undefined) chmodSync(socket, OWNER_ONLY);
    return it;
  }

  /** 0 of a Unix socket. */
  get port(): number {
    const address = this.#server.address() as AddressInfo | string;
    return typeof address === 'string' ? 0 : address.port;
  }

  get address(): string {
    return `http://${LOOPBACK}:${this.port}/`;
  }

  /** Protects the connection of a browser that has presented its token from eviction. */
  markAuthenticated(request: IncomingMessage): void {
    this.#limit.markAuthenticated(request.socket);
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    const isRead = request.method === 'GET' || request.method === 'HEAD';
    const content = this.#options.contents.get(request.url ?? '');
    if (!this.#isOwnName(request.headers.host)) end(response, 403);
    else if (!isRead) end(response, 405);
    else if (content === undefined) end(response, 404);
    else {
      response.writeHead(200, { ...HEADERS, 'Content-Type': content.type });
      response.end(request.method === 'HEAD' ? undefined : content.body);
    }
  }

  #upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    socket.on('error', () => socket.destroy());
    const { host, origin = '' } = request.headers;
    const isOwn = this.#isOwnName(host) && origin === `http://${host}`;
    const take = this.#options.sockets?.get(request.url ?? '');
    if (isOwn && take !== undefined) take(request, socket, head);
    else socket.end(`HTTP/1.1 ${isOwn ? 404 : 403} Refused\r\nConnection: close\r\n\r\n`);
  }

  #isOwnName(host: string | undefined): boolean {
    // The port is that of whoever forwards.
    if (this.#options.socket !== undefined) return FORWARDED_NAME.test(host ?? '');
    return host === `${LOOPBACK}:${this.port}` || host === `localhost:${this.port}`;
  }
}

/** What macOS takes; Linux takes 108. Node.js cuts off the rest, and listens elsewhere. */
const SOCKET_PATH_BYTES_MAX = 103;

/**
 * A server that was killed leaves its socket's file; one that answers is not disturbed. To connect
 * to a file of any other kind fails in the same way as to a socket that nobody has: such a file is
 * somebody's, and rejects with `EEXIST`.
 */
async function makeRoom(socket: string): Promise<void> {
  const length = Buffer.byteLength(socket);
  if (length > SOCKET_PATH_BYTES_MAX) {
    const limit = `a socket's path has at most ${SOCKET_PATH_BYTES_MAX} bytes`;
    throw unusable('ENAMETOOLONG', `${limit}, and this one ${length}`);
  }
  if (!existsSync(dirname(socket))) throw unusable('ENOENT', 'there is no such directory');
  const found = lstatSync(socket, { throwIfNoEntry: false });
  if (found === undefined) return;
  if (!found.isSocket()) {
    throw unusable('EEXIST', 'something of that name is there, and is no socket');
  }
  const failure = await new Promise<string | undefined>((resolve) => {
    const probe = connect(socket, () => {
      probe.destroy();
      resolve(undefined);
    });
    probe.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code));
  });
  if (failure === 'ECONNREFUSED') unlinkSync(socket);
}

function unusable(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}

/** The page's own policy names its script; this one keeps it out of other pages. */
const HEADERS = {
  'Cache-Control': 'no-store',
  'Content-Security-Policy': "frame-ancestors 'none'; base-uri 'none'; form-action 'none'",
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
  'X-Frame-Options': 'DENY',
} as const;

/** What else it has sent is not read. */
function end(response: ServerResponse, status: number): void {
  response.writeHead(status, { ...HEADERS, Connection: 'close' });
  response.end(() => response.socket?.destroy());
}
