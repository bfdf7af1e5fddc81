// Runs the system on threads, stores it in data/, and serves it over HTTP.
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type RejectionReason, startSystem } from 'conclave/system';
import type shop from './shop.ts';
import type { OrderEvent } from './shop.ts';

const STATUS = { absent: 404, ignored: 409, threw: 500, full: 503, unanswered: 503 };

// With JOIN, this process is one server of a cluster, as in cluster.ts. Servers on different
// machines also need CERTS, a folder from `npx conclave cert server HOST`.
const { PORT = 3000, DATA_DIR = 'data', JOIN, PEER_PORT = 6370, SERVER_NAME, CERTS } = process.env;
const system = await startSystem<typeof shop>({
  module: new URL('./shop.js', import.meta.url),
  dataDir: DATA_DIR,
  ...(JOIN && { join: JOIN.split(','), peerPort: Number(PEER_PORT) }),
  ...(SERVER_NAME && { name: SERVER_NAME }),
  ...(CERTS && { certs: CERTS }),
}).catch((error) => {
  // If stored orders do not fit the edited shop, the message says what to do.
  console.error(error.cause?.code === 'INCOMPATIBLE' ? error.message : error);
  process.exit(1);
});

// GET /health, GET /orders/ID, POST /orders/ID/add?cents=300 and POST /orders/ID/pay.
async function handle(request: IncomingMessage): Promise<[number, object]> {
  const { method, url = '', headers } = request;
  const { pathname, searchParams } = new URL(url, 'http://localhost');
  if (pathname === '/health') {
    const { isRunning, cluster } = system.health();
    return [isRunning ? 200 : 503, { isRunning, cluster }];
  }
  const [, id, type] = /^\/orders\/([\w-]{1,64})(?:\/(add|pay))?$/.exec(pathname) ?? [];
  if (!id || method !== (type ? 'POST' : 'GET')) return [404, { error: 'no such route' }];
  const order = system.families.order.get(id);
  if (type) {
    const cents = Number(searchParams.get('cents'));
    if (type === 'add' && !(Number.isSafeInteger(cents) && cents > 0)) {
      return [400, { error: 'cents must be a whole number from 1' }];
    }
    const event: OrderEvent = type === 'add' ? { type, cents } : { type: 'pay' };
    // A client can safely retry a request with the same key: the order applies the event once.
    const idempotencyKey = headers['idempotency-key']?.toString();
    await order.send(event, { strict: true, create: type === 'add', idempotencyKey });
  }
  const snapshot = await order.getSnapshot();
  if (snapshot === undefined) return [404, { error: 'no such order' }];
  return [200, { state: snapshot.value, ...snapshot.context }];
}

function failure(error: Error & { code?: string; reason?: RejectionReason }): [number, object] {
  // USAGE means that the client's key is malformed, or belongs to another event.
  const status = error.reason ? STATUS[error.reason] : error.code === 'USAGE' ? 400 : 500;
  return [status, { error: error.message }];
}

const server = createServer(async (request, response) => {
  const [status, body] = await handle(request).catch(failure);
  // A client that keeps its connection busy would keep a stopping server alive.
  if (!server.listening) response.setHeader('connection', 'close');
  response.writeHead(status, { 'content-type': 'application/json' });
  response.end(`${JSON.stringify(body)}\n`);
});

server.listen(Number(PORT), '127.0.0.1', () => {
  const order = `http://127.0.0.1:${(server.address() as AddressInfo).port}/orders/A`;
  const requests = [
    `curl -X POST -H "Idempotency-Key: item-1" "${order}/add?cents=300"`,
    `curl -X POST "${order}/pay"`,
    `curl "${order}"`,
  ];
  console.log(['The shop is running. Try:', ...requests.slice(0, JOIN ? 1 : 3)].join('\n  '));
});

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => {
    // The requests in flight finish before the system closes.
    server.close(() => void system.close());
    setTimeout(() => server.closeAllConnections(), 10_000).unref();
  });
}
