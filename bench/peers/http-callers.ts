/**
 * Calls the servers of `order-server.ts` over HTTP. It writes to the sockets directly, because an
 * HTTP client would take a large share of the cores that the servers need.
 */
import { connect } from 'node:net';
import { stream } from '../../src/runtime/random/prng.js';

/** A multiple of the number of servers. */
export const HTTP_CONNECTIONS = 63;

interface HttpLoad {
  readonly ports: readonly number[];
  readonly members: number;
  readonly ms: number;
  /** Each load of a cluster needs its own seed, or its idempotency keys would be repeats. */
  readonly seed: number;
}

/** Each connection makes one call at a time. Resolves with the number of calls. */
export async function callOverHttp({ ports, members, ms, seed }: HttpLoad): Promise<number> {
  const random = stream(seed, 'http');
  const endMs = performance.now() + ms;
  let calls = 0;
  /** A member's calls always go to the same server. Every second call changes its member. */
  const nextRequest = (server: number): string => {
    const member = ports.length * random.below(Math.floor(members / ports.length)) + server;
    const type = ++calls % 2 === 0 ? 'add' : 'check';
    const headers = `host: orders\r\nidempotency-key: ${seed}-${calls}\r\ncontent-length: 0`;
    return `POST /${member}/${type} HTTP/1.1\r\n${headers}\r\n\r\n`;
  };
  const runConnection = (server: number): Promise<void> => {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const socket = connect({ port: ports[server] as number, host: '127.0.0.1', noDelay: true });
    const next = (): void => {
      if (performance.now() < endMs) socket.write(nextRequest(server));
      else resolve();
    };
    let response = '';
    socket.setEncoding('latin1').on('data', (text: string) => {
      response += text;
      if (!response.endsWith('\r\n\r\n')) return;
      if (!response.startsWith('HTTP/1.1 204')) return reject(new Error(response));
      response = '';
      next();
    });
    socket.on('connect', next).on('error', reject);
    socket.on('close', () => reject(new Error('a server closed its HTTP connection')));
    return promise.finally(() => socket.destroy());
  };
  const servers = Array.from({ length: HTTP_CONNECTIONS }, (_, at) => at % ports.length);
  await Promise.all(servers.map(runConnection));
  return calls;
}
