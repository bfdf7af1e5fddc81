/** See run.mjs. */
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import { createClient } from 'redis';

export const packages = ['rate-limiter-flexible'];
export const tried = 'consuming points with ioredis and node-redis; `get`, `block`, `delete`';

export default async ({ url, hear }) => {
  const clients = [
    { storeClient: hear(new Redis(url)) },
    { storeClient: await hear(createClient({ url })).connect(), useRedisPackage: true },
  ];
  for (const [at, client] of clients.entries()) {
    const limiter = new RateLimiterRedis({
      ...client,
      points: 2,
      duration: 60,
      keyPrefix: `${at}`,
    });
    const left = [];
    for (let count = 0; count < 3; count++) {
      left.push(
        await limiter.consume('me').then(
          (it) => it.remainingPoints,
          () => 'limited',
        ),
      );
    }
    assert.deepEqual(left, [1, 0, 'limited']);
    assert.equal((await limiter.get('me')).consumedPoints, 3);
    await limiter.delete('me');
    await limiter.block('me', 60);
    await assert.rejects(limiter.consume('me'));
  }
};
