/**
 * Serves `/livez`, `/readyz` and `/metrics`. Unlike the visualizer, this port exposes no keys or
 * values, so it may listen beyond loopback. A server that is waiting for its peers counts as alive,
 * because a restart would not help it.
 */

import { createServer, type IncomingMessage, type Server } from 'node:http';
import { ConnectionLimit } from '../../runtime/platform/connection-limit.js';
import { hostAndPort } from '../../runtime/support/addresses.js';
import { messageOf } from '../../runtime/support/errors.js';
import { listenAt, listenError, listenFailure, portOf } from '../../runtime/support/listening.js';
import { describeForLog, type LogEvent } from './events.js';

const TIMES = { headersTimeout: 5_000, requestTimeout: 5_000, connectionsCheckingInterval: 1_000 };
const CONNECTIONS_MAX = 256;
const TEXT = 'text/plain; charset=utf-8';
const PROMETHEUS = 'text/plain; version=0.0.4; charset=utf-8';
const HEADERS = {
  'Cache-Control': 'no-store',
  Connection: 'close',
  Allow: 'GET, HEAD',
};

export interface HealthChecks {
  /** Resolves with the reason why the server is not ready, or with undefined if it is ready. */
  whyNotReady(): Promise<string | undefined>;
  metrics(): Promise<string>;
  record(event: LogEvent): void;
}

type Answer = readonly [status: number, text: string, contentType?: string];

export interface HealthPort {
  readonly address: string;
  close(): void;
}

/** Starts the HTTP server for health checks. Rejects with `LISTEN` if it cannot open the port. */
export async function openHealthPort(
  host: string,
  port: number,
  checks: HealthChecks,
  option = '--health-port',
): Promise<HealthPort> {
  const shared = {
    whyNotReady: oneAtATime(() => checks.whyNotReady()),
    metrics: oneAtATime(() => checks.metrics()),
  };
  const failed = (error: unknown): Answer => {
    const message = `a request to the health port failed: ${describeForLog(error)}`;
    checks.record({ event: 'notice', level: 'error', source: 'server', message });
    return [500, `internal error: ${messageOf(error)}`];
  };
  const limit = new ConnectionLimit(CONNECTIONS_MAX);
  const make = (): Server => {
    const server = createServer(TIMES, async (request, response) => {
      const [status, text, type = TEXT] = await answerTo(request, shared).catch(failed);
      response.writeHead(status, { ...HEADERS, 'Content-Type': type }).end(`${text}\n`);
    });
    server.on('connection', (socket) => limit.add(socket));
    // Ignore accept errors, such as running out of file descriptors. A later accept may succeed.
    return server.on('error', () => {});
  };
  const servers = (await listenAt(host, port, make).catch((error: unknown) => {
    throw listenError(host, listenFailure(port, error), option);
  })) as readonly Server[];
  return {
    address: hostAndPort(host, portOf(servers[0] as Server)),
    close: () => {
      for (const server of servers) server.close().closeAllConnections();
    },
  };
}

/** Concurrent requests share one call, which bounds the load on the replicas. */
function oneAtATime<T>(call: () => Promise<T>): () => Promise<T> {
  let pending: Promise<T> | undefined;
  return () => {
    pending ??= call().finally(() => {
      pending = undefined;
    });
    return pending;
  };
}

async function answerTo(
  { method, url = '' }: IncomingMessage,
  checks: Omit<HealthChecks, 'record'>,
): Promise<Answer> {
  const [path = ''] = url.split('?');
  if (!['/livez', '/readyz', '/metrics'].includes(path)) {
    return [404, 'not found: use /livez, /readyz or /metrics'];
  }
  if (method !== 'GET' && method !== 'HEAD') return [405, 'method not allowed: use GET or HEAD'];
  if (path === '/metrics') return [200, (await checks.metrics()).trimEnd(), PROMETHEUS];
  const why = path === '/livez' ? undefined : await checks.whyNotReady();
  return why === undefined ? [200, 'ok'] : [503, why];
}
