/** See run.mjs. */
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import { Mutex } from 'redis-semaphore';

export const packages = ['redis-semaphore'];
export const tried = '`Mutex`: acquire, refresh, contention, release';

export default async ({ url, hear }) => {
  const client = hear(new Redis(url));
  const refreshed = new Promise((resolve) => {
    const { evalsha } = client;
    let count = 0;
    client.evalsha = function (...words) {
      // Behind the one that takes the lock.
      if (++count > 2) resolve();
      return evalsha.apply(this, words);
    };
  });
  const mutex = new Mutex(client, 'job', { lockTimeout: 5000, refreshInterval: 50 });
  await mutex.acquire();
  assert.equal(await new Mutex(client, 'job', { acquireTimeout: 100 }).tryAcquire(), false);
  await refreshed;
  assert.ok(mutex.isAcquired);
  await mutex.release();
  assert.equal(await new Mutex(client, 'job').tryAcquire(), true);
};
