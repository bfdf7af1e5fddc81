/**
 * Serves `/livez` and `/readyz` for supervisors and load balancers. Unlike the visualizer, this
 * port exposes no data, so it may listen beyond loopback. A server that is waiting for its peers
 * counts as alive, because a restart would not help it.
 */
import { createServer, type IncomingMessage, type Server } from 'node:http';
import { ConnectionLimit } from '../platform/connection-limit.js';
import { hostAndPort } from '../redis/server/addresses.js';
import { listenAt, listenError, portOf } from '../redis/server/listening.js';
import { codeOf, messageOf } from '../support/errors.js';

const TIMES = { headersTimeout: 5_000, requestTimeout: 5_000, connectionsCheckingInterval: 1_000 };
const CONNECTIONS_MAX = 256;
const HEADERS = {
  'Content-Type': 'text/plain; charset=utf-8',
  'Cache-Control': 'no-store',
  Connection: 'close',
  Allow: 'GET, HEAD',
};

/**
 * Resolves with the reason why the server is not ready, or with undefined if it is ready. Never
 * rejects.
 */
type WhyNotReady = () => Promise<string | undefined>;

export interface HealthPort {
  readonly address: string;
  close(): void;
}

/** Starts the HTTP server for health checks. Rejects with `LISTEN` if it cannot open the port. */
export async function openHealthPort(
  host: string,
  port: number,
  whyNotReady: WhyNotReady,
): Promise<HealthPort> {
  // Concurrent probes share one readiness check, which bounds the load on the replicas.
  let asking: ReturnType<WhyNotReady> | undefined;
  const ask: WhyNotReady = () => {
    asking ??= whyNotReady().finally(() => {
      asking = undefined;
    });
    return asking;
  };
  const limit = new ConnectionLimit(CONNECTIONS_MAX);
  const make = (): Server => {
    const server = createServer(TIMES, async (request, response) => {
      const [status, text] = await answerTo(request, ask);
      response.writeHead(status, HEADERS).end(`${text}\n`);
    });
    server.on('connection', (socket) => limit.add(socket));
    // Ignore accept errors, such as running out of file descriptors. A later accept may succeed.
    return server.on('error', () => {});
  };
  const servers = (await listenAt(host, port, make).catch((error: unknown) => {
    const failure = { port, code: codeOf(error) ?? 'UNKNOWN', message: messageOf(error) };
    throw listenError(host, failure, '--health-port');
  })) as readonly Server[];
  return {
    address: hostAndPort(host, portOf(servers[0] as Server)),
    close: () => {
      for (const server of servers) server.close().closeAllConnections();
    },
  };
}

async function answerTo(
  { method, url = '' }: IncomingMessage,
  whyNotReady: WhyNotReady,
): Promise<readonly [status: number, text: string]> {
  const [path] = url.split('?');
  if (path !== '/livez' && path !== '/readyz') return [404, 'not found: use /livez or /readyz'];
  if (method !== 'GET' && method !== 'HEAD') return [405, 'method not allowed: use GET or HEAD'];
  const why = path === '/livez' ? undefined : await whyNotReady();
  return why === undefined ? [200, 'ok'] : [503, why];
}
