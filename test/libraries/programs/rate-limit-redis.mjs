/** See run.mjs. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import { RedisStore } from 'rate-limit-redis';
import { createClient } from 'redis';

export const packages = ['rate-limit-redis'];
export const tried = 'rate limiting in Express';

export default async ({ url, hear }) => {
  const client = await hear(createClient({ url })).connect();
  const store = new RedisStore({ sendCommand: (...words) => client.sendCommand(words) });
  const app = express();
  app.use(rateLimit({ windowMs: 60_000, limit: 2, store }));
  app.get('/', (_, response) => response.send('hello'));
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const statuses = [];
  for (let count = 0; count < 3; count++) {
    statuses.push((await fetch(`http://127.0.0.1:${server.address().port}`)).status);
  }
  assert.deepEqual(statuses, [200, 200, 429]);
};
