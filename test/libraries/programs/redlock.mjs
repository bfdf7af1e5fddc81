/** See run.mjs. */
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import Redlock from 'redlock';

export const packages = ['redlock'];
export const tried = 'locks: acquire, extend, contention, release';

export default async ({ url, hear }) => {
  const client = hear(new Redis(url));
  const patient = new Redlock([client]);
  const hasty = new Redlock([client], { retryCount: 0 });
  const lock = await patient.lock('resource', 10_000);
  await assert.rejects(hasty.lock('resource', 10_000));
  await lock.extend(20_000);
  await lock.unlock();
  await (await hasty.lock('resource', 10_000)).unlock();
};
