/** See run.mjs. */
import assert from 'node:assert/strict';
import { Hono } from 'hono';
import { RedisStore, rateLimiter } from 'hono-rate-limiter';
import { createClient } from 'redis';

export const packages = ['hono-rate-limiter'];
export const tried = 'rate limiting in Hono';

export default async ({ url, hear }) => {
  const redis = await hear(createClient({ url })).connect();
  const client = {
    scriptLoad: (script) => redis.scriptLoad(script),
    evalsha: (name, keys, words) => {
      return redis.evalSha(name, { keys, arguments: words.map(String) });
    },
    decr: (key) => redis.decr(key),
    del: (key) => redis.del(key),
  };
  const app = new Hono();
  const store = new RedisStore({ client });
  app.use(rateLimiter({ windowMs: 60_000, limit: 2, keyGenerator: () => 'me', store }));
  app.get('/', (context) => context.text('hello'));
  const statuses = [];
  for (let count = 0; count < 3; count++) statuses.push((await app.request('/')).status);
  assert.deepEqual(statuses, [200, 200, 429]);
};
