/** See run.mjs. */
import assert from 'node:assert/strict';
import { ThrottlerStorageRedisService } from '@nest-lab/throttler-storage-redis';
import { Redis } from 'ioredis';

export const packages = ['@nest-lab/throttler-storage-redis'];
export const tried = "NestJS's throttler storage: counting hits, blocking over the limit";

export default async ({ url, hear }) => {
  const storage = new ThrottlerStorageRedisService(hear(new Redis(url)));
  const hits = [];
  for (let count = 0; count < 3; count++) {
    const { totalHits, isBlocked } = await storage.increment('me', 60_000, 2, 60_000, 'default');
    hits.push([totalHits, isBlocked]);
  }
  assert.deepEqual(hits, [
    [1, false],
    [2, false],
    [3, true],
  ]);
};
