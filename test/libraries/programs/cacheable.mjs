/** See run.mjs. */
import assert from 'node:assert/strict';
import { createKeyv } from '@keyv/redis';
import { Cacheable } from 'cacheable';

export const packages = ['cacheable'];
export const tried = 'two processes that share a cache: set, get, batch operations, delete';

export default async ({ url, hear }) => {
  const open = () => hear(new Cacheable({ secondary: hear(createKeyv(url)) }));
  const one = open();
  await one.set('x', 1);
  assert.equal(await open().get('x'), 1);
  const keys = ['a', 'b', 'c'];
  await one.setMany(keys.map((key) => ({ key, value: key })));
  assert.deepEqual(await open().getMany(keys), keys);
  await one.deleteMany(keys);
  assert.deepEqual(await open().getMany(keys), [undefined, undefined, undefined]);
};
