/** See run.mjs. */
import assert from 'node:assert/strict';
import { Redlock } from '@sesamecare-oss/redlock';
import { Redis } from 'ioredis';

export const packages = ['@sesamecare-oss/redlock'];
export const tried = 'locks: acquire, extend, contention, release; `using`';

export default async ({ url, hear }) => {
  const client = hear(new Redis(url));
  const patient = new Redlock([client]);
  const hasty = new Redlock([client], { retryCount: 0 });
  const lock = await patient.acquire(['resource'], 10_000);
  await assert.rejects(hasty.acquire(['resource'], 10_000));
  await (await lock.extend(20_000)).release();
  assert.equal(await hasty.using(['resource'], 10_000, async () => 'done'), 'done');
};
