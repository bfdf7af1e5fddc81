/**
 * The HTTP server for the visualizer, for browsers on this machine. It serves only content held in
 * memory and never maps a URL to a file. It checks the `Host` header to prevent DNS rebinding, and
 * the `Origin` of WebSockets, because browsers allow those across origins.
 */
import { chmodSync, existsSync, lstatSync, unlinkSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { dirname } from 'node:path';
import type { Duplex } from 'node:stream';
import { ConnectionLimit } from '../../runtime/platform/connection-limit.js';

export const LOOPBACK = '127.0.0.1';
const TIMES = { headersMs: 5000, requestMs: 10_000 };
/** How many times per header timeout the server checks for slow connections. */
const CHECKS_PER_TIMEOUT = 5;
const CONNECTIONS_MAX = 64;
const OWNER_ONLY = 0o600;
const FORWARDED_NAME = /^(127\.0\.0\.1|localhost)(:\d{1,5})?$/;
const REQUESTS_OF_CONNECTION_MAX = 1000;

export interface Content {
  readonly type: string;
  readonly body: Uint8Array | string;
}

/** Takes over the connection of a WebSocket upgrade request. */
export type TakeSocket = (request: IncomingMessage, socket: Duplex, head: Buffer) => void;

export interface PageServerOptions {
  readonly port: number;
  /**
   * The path of a Unix socket to listen on instead of the port. Only this user can open it.
   * Browsers reach it through a forwarded port, for example with `ssh -L`.
   */
  readonly socket?: string | undefined;
  /** The responses, by URL path. */
  readonly contents: ReadonlyMap<string, Content>;
  /** The WebSocket handlers, by URL path. Without them, all upgrades are refused. */
  readonly sockets?: ReadonlyMap<string, TakeSocket>;
  /** The timeouts for a request's headers and for the whole request. */
  readonly times?: typeof TIMES;
}

export class PageServer {
  readonly #options: PageServerOptions;
  readonly #server: Server;
  readonly #limit = new ConnectionLimit(CONNECTIONS_MAX);

  private constructor(options: PageServerOptions) {
    this.#options = options;
    const { headersMs: headersTimeout, requestMs: requestTimeout } = options.times ?? TIMES;
    const connectionsCheckingInterval = Math.ceil(headersTimeout / CHECKS_PER_TIMEOUT);
    this.#server = createServer(
      { headersTimeout, requestTimeout, connectionsCheckingInterval },
      (request, response) => this.#answer(request, response),
    );
    this.#server.on('connection', (socket) => this.#limit.add(socket));
    this.#server.maxRequestsPerSocket = REQUESTS_OF_CONNECTION_MAX;
    this.#server.on('clientError', (_, socket) => socket.destroy());
    this.#server.on('upgrade', (request, socket, head) => this.#upgrade(request, socket, head));
  }

  /** Listens on loopback or the Unix socket. Rejects with the OS error if the address is in use. */
  static async listen(options: PageServerOptions): Promise<PageServer> {
    const it = new PageServer(options);
    const { port, socket } = options;
    if (socket !== undefined) await prepareSocketPath(socket);
    await new Promise<void>((resolve, reject) => {
      it.#server.once('error', reject);
      if (socket === undefined) it.#server.listen(port, LOOPBACK, resolve);
      else it.#server.listen(socket, resolve);
    });
    if (socket !== undefined) chmodSync(socket, OWNER_ONLY);
    return it;
  }

  /** The TCP port, or 0 for a Unix socket. */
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
    else if (content === undefined) end(response, 404, NOT_FOUND);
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
    // Accept any port, because the forwarding tool chooses it.
    if (this.#options.socket !== undefined) return FORWARDED_NAME.test(host ?? '');
    return host === `${LOOPBACK}:${this.port}` || host === `localhost:${this.port}`;
  }
}

/**
 * The maximum length of a Unix socket path on macOS (Linux allows 108 bytes). Node.js silently
 * truncates a longer path.
 */
const SOCKET_PATH_BYTES_MAX = 103;

/**
 * Validates the socket path and removes a stale socket left by a killed server. A live socket is
 * left alone. Any other kind of file rejects with `EEXIST`. That needs its own check, because
 * connecting to such a file fails in the same way as connecting to a stale socket.
 */
async function prepareSocketPath(socket: string): Promise<void> {
  const length = Buffer.byteLength(socket);
  if (length > SOCKET_PATH_BYTES_MAX) {
    const limit = `a socket's path has at most ${SOCKET_PATH_BYTES_MAX} bytes`;
    throw unusable('ENAMETOOLONG', `${limit}, and this one ${length}`);
  }
  if (!existsSync(dirname(socket))) throw unusable('ENOENT', 'there is no such directory');
  const found = lstatSync(socket, { throwIfNoEntry: false });
  if (found === undefined) return;
  if (!found.isSocket()) {
    throw unusable('EEXIST', 'a file with that name exists and is not a socket');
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

/** The page has its own script policy. These headers keep other sites from embedding it. */
const HEADERS = {
  'Cache-Control': 'no-store',
  'Content-Security-Policy': "frame-ancestors 'none'; base-uri 'none'; form-action 'none'",
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
  'X-Frame-Options': 'DENY',
} as const;

/** Each command has its own link, so a tab from an earlier command finds nothing on this port. */
const NOT_FOUND = 'Conclave has no page at this address. Open the link that the terminal shows.\n';

/** Responds with an error and closes the connection without reading the rest of the request. */
function end(response: ServerResponse, status: number, text = ''): void {
  response.writeHead(status, { ...HEADERS, 'Content-Type': 'text/plain', Connection: 'close' });
  response.end(text, () => response.socket?.destroy());
}
