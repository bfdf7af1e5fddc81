import { test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { ReplyWriter } from '../../../src/services/redis/protocol/reply-writer.js';
import { Run } from '../../../src/services/redis/requests/run.js';
import { StoreRequest } from '../../../src/services/redis/requests/store-request.js';
import { withLimitValues } from '../../limit-values.js';
import { makeServices, PatientShards } from './in-process.js';

test('run: it asks a limited number of shards at a time, and replies in order', async (t) => {
  const shards = new PatientShards(0);
  const { store } = makeServices(shards, 100);
  const run = new Run();
  for (const shard of [0, 1, 2, 3, 4, 0, 1]) {
    const argv = ['INCRBY', 'key', `${10 + shard}`].map((it) => Buffer.from(it));
    run.ask(new StoreRequest({ request: { argv, random: 0 }, isRead: false, shard }));
  }
  const random = stream(1, 'replies');
  const writer = new ReplyWriter();
  // The group refuses the first request, which covers all shards.
  for (const expected of [[0], [0, 1], [2, 3], [4, 0], [1]]) {
    withLimitValues({ 'redis.runShards': 2 }, () => run.send(store, () => {}));
    const asked = shards.open.map(({ shard }) => shard);
    t.same(asked, expected);
    while (shards.open.length > 0) shards.answer(random);
    run.write(writer, { version: 2, muted: 0 });
  }
  t.ok(run.isEmpty);
  t.equal(Buffer.from(writer.take()).toString().replaceAll('\r\n', ''), ':10:11:12:13:14:20:22');
});
