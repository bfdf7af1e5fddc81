/** A key's version never repeats, from the log entry that switches its shard. */
import { test } from 'tap';
import { bytesOf } from '../../../actors/codec/byte-strings.js';
import { decodeWrite, encodeDelete, encodePut, encodePutIf } from '../../../actors/kv/commands.js';
import { ShardDriver } from './shard-driver.js';

const VALUE = bytesOf('v');

function switched(shard = new ShardDriver()): ShardDriver {
  for (const command of shard.machine.upgradeCommands(7)) shard.apply(command);
  return shard;
}

function put(shard: ShardDriver, key = 'k'): number | undefined {
  const result = decodeWrite(shard.apply(encodePut(key, VALUE)));
  return result.ok ? result.version : undefined;
}

const REMOVALS: Readonly<Record<string, (shard: ShardDriver) => unknown>> = {
  delete: (shard) => shard.apply(encodeDelete('k')),
  transaction: (shard) => shard.apply({ type: 'atomic', checks: [], puts: [], deletes: ['k'] }),
  'a time entry': (shard) => shard.pass(1000),
  'the next write': (shard) => (shard.timeMicros += 1000),
};

test('versions: a key continues above its version after each kind of removal', async (t) => {
  for (const [name, remove] of Object.entries(REMOVALS)) {
    for (const movesAt of ['never', 'before', 'after']) {
      const shard = switched();
      shard.apply({ type: 'put', key: 'k', value: VALUE, ttlMicros: 100 });
      if (movesAt === 'before') shard.move();
      remove(shard);
      if (movesAt === 'after') shard.move();
      t.same(decodeWrite(shard.apply(encodePutIf('k', VALUE, 0))), { ok: true, version: 2 }, name);
      t.has(decodeWrite(shard.apply(encodePutIf('k', VALUE, 1))), { error: 'version' });
    }
  }
});

test('versions: they count from 1 without deletions, and by 1 for an existing key', async (t) => {
  const shard = switched();
  t.same([put(shard), put(shard), put(shard), put(shard, 'other')], [1, 2, 3, 1]);
  shard.apply(encodeDelete('k'));
  t.equal(put(shard, 'other'), 2);
  shard.apply(encodeDelete('other'));
  t.equal(put(shard), 4, 'the deletion of a lower version does not lower the floor');
});

test('versions: the entries before the switch keep their results', async (t) => {
  const shard = new ShardDriver();
  put(shard);
  shard.apply(encodeDelete('k'));
  const old = shard.snapshot();
  t.equal(put(shard), 1);
  t.same(shard.machine.upgradeCommands(6), [], 'a replica of version 6 could not apply it');
  switched(shard).apply(encodeDelete('k'));
  t.same([put(shard), shard.machine.upgradeCommands(7)], [2, []]);
  shard.restart(old);
  t.equal(shard.machine.upgradeCommands(7).length, 1, 'a snapshot replaces the rule too');
});
