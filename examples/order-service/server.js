/**
 * An HTTP order service without a database. Orders, their timers and their payments survive
 * `kill -9`. Run `node server.js`, and then:
 *
 *     curl -X PUT 'localhost:3000/orders/42?cents=1999'   # create the order, unless it exists
 *     curl -X POST localhost:3000/orders/42/pay           # send pay, cancel or ship
 *     curl localhost:3000/orders/42                       # read its state
 *     curl 'localhost:3000/orders/42?until=paid'          # wait up to 60 s for a state
 *     curl localhost:3000/orders                          # count the orders in each state
 *     npx --no conclave instances show order 42 --data data
 *
 * The server replies after a majority of the replicas has stored the change. A client that gets no
 * reply can repeat its request with the same Idempotency-Key header: the event is applied once.
 *
 * The three replicas run in this process. To survive the loss of a machine, run the server on three
 * machines with the options `join` and `certs`.
 */
import { createServer } from 'node:http';
import { startDurable } from 'conclave/durable';
import { order } from './order.js';

const durable = await startDurable({
  machines: { order },
  dataDir: process.env.DATA_DIR ?? './data',
  timeoutMs: 60_000,
  history: true, // Record each order's recent steps.
  attach: true, // Let `conclave instances` inspect the running service.
  visualize: true, // Its URL grants read access to every order, so keep it out of shared logs.
});

const EVENTS = ['pay', 'cancel', 'ship'];
const STATUS = { USAGE: 400, NOT_FOUND: 404, FINISHED: 409, LIMIT: 429, TIMEOUT: 504 };
const fail = (code, message) => Object.assign(new Error(message), { code });
const show = ({ value, context }) => ({ state: value, cents: context.cents });

async function handle({ method, url, headers }) {
  const { pathname, searchParams } = new URL(url, 'http://localhost');
  const route = /^\/orders(?:\/([\w-]+)(?:\/(\w+))?)?$/.exec(pathname);
  const [, id, type] = route ?? [];
  if (route && !id && method === 'GET') return durable.count('order');
  if (id && !type && method === 'PUT') {
    const cents = Number(searchParams.get('cents'));
    if (!Number.isSafeInteger(cents) || cents < 1) throw fail('USAGE', 'cents must be 1 or more');
    const ref = await durable.create('order', id, { input: { cents } });
    return show(await ref.getSnapshot());
  }
  if (id && !type && method === 'GET') {
    const ref = durable.get('order', id);
    const until = searchParams.get('until');
    if (!until) return show(await ref.getSnapshot());
    return show(await ref.waitFor((snapshot) => snapshot.matches(until), { timeoutMs: 60_000 }));
  }
  if (EVENTS.includes(type) && method === 'POST') {
    const idempotencyKey = headers['idempotency-key'];
    return show(await durable.get('order', id).send({ type }, { idempotencyKey }));
  }
  throw fail('NOT_FOUND', `there is no route for ${method} ${pathname}`);
}

const server = createServer(async (request, response) => {
  const [status, body] = await handle(request).then(
    (result) => [200, result],
    (error) => [STATUS[error.code] ?? 500, { error: error.message }],
  );
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
});
server.listen(Number(process.env.PORT ?? 3000), '127.0.0.1', () => {
  console.log(`orders: http://127.0.0.1:${server.address().port}`);
  console.log(`visualizer: ${durable.visualizerAddress}`);
});
