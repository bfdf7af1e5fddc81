/** See run.mjs. */
import assert from 'node:assert/strict';
import rateLimit from '@fastify/rate-limit';
import Fastify from 'fastify';
import { Redis } from 'ioredis';

export const packages = ['@fastify/rate-limit'];
export const tried = 'rate limiting in Fastify';

export default async ({ url, hear }) => {
  const server = Fastify();
  const redis = hear(new Redis(url));
  await server.register(rateLimit, { max: 2, timeWindow: 60_000, redis });
  server.get('/', async () => 'hello');
  const statuses = [];
  for (let count = 0; count < 3; count++) {
    statuses.push((await server.inject('/')).statusCode);
  }
  assert.deepEqual(statuses, [200, 200, 429]);
};
