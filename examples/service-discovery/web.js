/**
 * An HTTP service that registers itself, and takes its greeting from the store. Run each of these
 * in its own terminal:
 *
 *     npx conclave serve --store --data data
 *     node web.js web-1
 *     npx conclave kv watch services/
 *     npx conclave kv put config/greeting Hola
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { connectStore } from 'conclave';
import { Mirror, register } from './discovery.js';

const { PEERS = '127.0.0.1:6370' } = process.env;
const id = process.argv[2] ?? `web-${process.pid}`;
const store = await connectStore({ servers: PEERS.split(',') });
const clerk = store.clerk();

const config = await Mirror.open(clerk, 'config/');
config.on('change', () => console.log(`${id} has a new configuration`));

const server = createServer((_request, response) => {
  response.end(`${config.entries.get('greeting') ?? 'Hello'} from ${id}`);
});
await once(server.listen(0, '127.0.0.1'), 'listening');

const address = `http://127.0.0.1:${server.address().port}`;
for (;;) {
  try {
    await register(clerk, 'web', id, address); // the clerk restores the key after an outage
    break;
  } catch (error) {
    // During an outage, the key can expire before its first registration is confirmed.
    if (error.code !== 'TIMEOUT') throw error;
  }
}
