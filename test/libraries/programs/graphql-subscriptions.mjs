/** See run.mjs. */
import assert from 'node:assert/strict';
import { RedisPubSub } from 'graphql-redis-subscriptions';
import { Redis } from 'ioredis';

export const packages = ['graphql-redis-subscriptions'];
export const tried = 'publishing an event to a subscriber';

export default async ({ url, hear }) => {
  const open = () => hear(new Redis(url));
  const events = new RedisPubSub({ publisher: open(), subscriber: open() });
  const received = new Promise((resolve, reject) => {
    const subscribed = events.subscribe('news', resolve);
    subscribed.then(() => events.publish('news', { id: 1 })).catch(reject);
  });
  assert.deepEqual(await received, { id: 1 });
};
