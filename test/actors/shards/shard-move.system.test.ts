/** A shard move during a large volume of writes. */
import { test } from 'tap';
import { SHARD, World } from './move-world.js';

test('shards: a large shard moves although more than 64 MiB are written during its copy', (t) => {
  const world = new World();
  const put = (key: string): void => world.source.put(key, 1_000_000);
  for (let key = 0; key < 20; key++) put(`old ${key}`);
  let isWritten = false;
  world.latencyMicros = () => {
    if (isWritten || world.bytes.proposed < 15_000_000) return 1000;
    isWritten = true;
    for (let count = 0; count < 72; count++) put('hot');
    return 1000;
  };
  world.run(1000);
  t.equal(world.destination.machine.slots[SHARD]?.state.value, 'serving');
  t.ok(world.bytes.proposed > 92_000_000, 'the first copy was completed, with all those writes');
  t.end();
});
