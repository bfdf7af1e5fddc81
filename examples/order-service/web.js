/**
 * The web process of an order service. It keeps no state, so you can run several and kill any of
 * them. Run each of these commands in its own terminal:
 *
 *     npx --no conclave serve --durable --data data       # the store
 *     node payments.js
 *     node worker.js
 *     node web.js
 *
 * Then use the service:
 *
 *     curl -X PUT 'localhost:3000/orders/42?cents=1999'   # create the order, unless it exists
 *     curl -X POST localhost:3000/orders/42/pay           # send pay, cancel or ship
 *     curl localhost:3000/orders/42                       # read its state
 *     curl 'localhost:3000/orders/42?until=paid'          # wait up to 60 s for a state
 *     curl localhost:3000/orders                          # count the orders in each state
 *     npx --no conclave instances show order 42
 *
 * The process replies after a majority of the replicas has stored the change. A client that gets no
 * reply can repeat its request with the same Idempotency-Key header: the event is applied once.
 *
 * To survive the loss of a machine, run the store on three machines with `--join` and `--certs`.
 */
import { createServer } from 'node:http';
import { connectDurable } from 'conclave/durable';
import options from './order.js';

const durable = await connectDurable({
  ...options,
  worker: false, // Leave the timers and payments to worker.js.
  timeoutMs: 60_000,
  visualize: true, // Its URL grants read access to every order, so keep it out of shared logs.
});

const EVENTS = ['pay', 'cancel', 'ship'];
const STATUS = {
  USAGE: 400,
  NOT_FOUND: 404,
  FINISHED: 409,
  EVENT_IGNORED: 409, // The order's state does not accept the event, or the order has failed.
  LIMIT: 429,
  CLOSED: 503,
  INCOMPATIBLE: 503, // During a deploy, a new process must handle this request.
  TIMEOUT: 504,
};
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
    const ref = await durable.create('order', id, { input: { id, cents } });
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
    return show(await durable.get('order', id).send({ type }, { idempotencyKey, strict: true }));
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
process.once('SIGTERM', async () => {
  server.close();
  await durable.close(); // Waiting requests get the status 503, and their clients repeat them.
  server.closeAllConnections();
});
