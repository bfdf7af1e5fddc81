import { test } from 'tap';
import { encodeGet } from '../../../actors/kv/commands.js';
import { encodeQueries } from '../../../actors/rsm/wire.js';
import { encodeAsk } from '../encoders.js';
import { SECOND, SHARD, World } from './move-world.js';

test('shards: the reply to a freeze has the remaining data, so clients wait for no further fetch', (t) => {
  const world = new World();
  world.source.put('first');
  world.run();
  t.equal(world.destination.machine.slots[SHARD]?.state.value, 'serving');
  t.same(
    world.asked.filter((what) => what.endsWith('frozen')),
    ['plain of frozen'],
    'only that it may be deleted',
  );
  const get = encodeAsk(SHARD, encodeQueries([encodeGet('first')]));
  t.ok((world.destination.read(get)?.byteLength ?? 0) > 10, 'and all of it has come');
  t.end();
});

test('shards: however much was written since the copy began, little is left at the freeze', (t) => {
  const world = new World();
  world.latencyMicros = () => {
    const isCopied = world.asked.length === 1;
    for (let left = isCopied ? 100 : 0; left > 0; left--)
      world.source.put(`large ${left}`, 100_000);
    return 1000;
  };
  world.run();
  t.equal(world.destination.machine.slots[SHARD]?.state.value, 'serving');
  t.ok(world.asked.length > 40, '10 MB are fetched in chunks');
  t.notOk(world.asked.includes('read of frozen'), 'before clients have to wait');
  t.end();
});

test('shards: a shard is not frozen while either group is stalled', (t) => {
  const roundsBefore = (latencies: readonly number[]): number => {
    const world = new World();
    const left = [...latencies];
    world.latencyMicros = () => left.shift() ?? 1000;
    world.run();
    return world.asked.indexOf('plain of offered') - 1;
  };
  t.equal(roundsBefore([]), 3, 'three rounds say how long one takes');
  t.equal(roundsBefore([1000, 1000, 1000, 50_000]), 4, 'after a slow one there is another');
  const slower = Array.from({ length: 40 }, (_, at) => 1000 * 2 ** at);
  t.equal(roundsBefore(slower), 16, 'but it is not postponed forever');
  t.end();
});

test('shards: a copy that the source dropped is repeated at twice the rate', (t) => {
  const world = new World();
  for (let key = 0; key < 4; key++) world.source.put(`old ${key}`, 1_000_000);
  world.latencyMicros = () => {
    if (world.asked.length === 1) world.source.machine.slots[SHARD]?.dropCopy();
    return 1000;
  };
  world.run(1);
  world.now += SECOND;
  const { counted, proposed } = world.bytes;
  world.run(1);
  world.now += SECOND;
  world.run(1000);
  t.equal(world.destination.machine.slots[SHARD]?.state.value, 'serving');
  const share = (world.bytes.counted - counted) / (world.bytes.proposed - proposed);
  t.ok(share > 0.49 && share <= 0.5, `${share} of the bytes count against the rate limit`);
  t.end();
});
