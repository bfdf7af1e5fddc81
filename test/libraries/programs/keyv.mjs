/** See run.mjs. */
import assert from 'node:assert/strict';
import { createKeyv } from '@keyv/redis';

export const packages = ['@keyv/redis'];
export const tried = 'single and batch operations, 5 MB values, delete, `clear`';

export default async ({ url, hear }) => {
  const keyv = hear(createKeyv(url));
  await keyv.set('x', { deep: [1] }, 60_000);
  assert.deepEqual(await keyv.get('x'), { deep: [1] });
  const entries = ['a', 'b', 'c'].map((key) => ({ key, value: key }));
  await keyv.set('d', 'd');
  await keyv.setMany(entries);
  assert.deepEqual(await keyv.getMany(['a', 'b', 'c']), ['a', 'b', 'c']);
  await keyv.deleteMany(['a', 'b']);
  assert.deepEqual(await keyv.getMany(['a', 'b', 'c']), [undefined, undefined, 'c']);
  const page = '<p>'.repeat(1_666_667);
  await keyv.setMany([{ key: 'page', value: page }, ...entries]);
  assert.ok((await keyv.getMany(['a', 'page']))[1] === page);
  await keyv.clear();
  assert.equal(await keyv.get('d'), undefined);
};
