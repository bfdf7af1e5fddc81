/** See run.mjs. */
import { Redis } from 'ioredis';
import { Semaphore } from 'redis-semaphore';

export const packages = ['redis-semaphore'];
export const tried = '`Semaphore`: acquire, release';

export default async ({ url, hear }) => {
  const semaphore = new Semaphore(hear(new Redis(url)), 'job', 2);
  await semaphore.acquire();
  await semaphore.release();
};
