import { test } from 'tap';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { Keyspace } from '../../../src/services/redis/store/keyspace/keyspace.js';
import {
  defaultMaxBytes,
  logBytesWithin,
  memoryAdviceOn,
  memorySpaceOf,
  type ReplicaMemory,
} from '../../../src/store/replicas/memory-space.js';
import { rsmOptions } from '../../../src/store/replicas/options.js';
import { isMemoryShort } from '../../../src/store/replicas/shortage.js';

const MB = 2 ** 20;
const NO_HEAP = { index: 1, keys: 1, keyBytes: 0, heapBytes: 0, heapLimitBytes: 100 * MB };

function holding(megabytes: number): ReplicaMemory {
  return { ...NO_HEAP, dataBytes: megabytes * MB };
}

test('memory: every replica counts as a copy, even if it is lagging, dead or starting', (t) => {
  const groups = [
    [holding(10), { ...holding(12), index: 7 }, undefined],
    [holding(3)],
    [undefined, undefined],
  ];
  t.equal(memorySpaceOf(groups, 100 * MB).usedBytes, (3 * 12 + 3) * MB);
  const deleted = [holding(10), { ...holding(0), index: 7 }];
  t.equal(memorySpaceOf([deleted], MB).usedBytes, 0, 'others will delete it, too');
  t.notOk(isMemoryShort(memorySpaceOf([], 1)), 'an unknown amount counts as enough');
  t.notOk(isMemoryShort(undefined));
  t.end();
});

test('memory: additions are refused at the limit, or at half of any heap', (t) => {
  const [below, at] = [9, 10].map((used) => memorySpaceOf([[holding(used)]], 10 * MB));
  t.notOk(isMemoryShort(below));
  t.ok(isMemoryShort(at));
  t.match(
    memoryAdviceOn(at as never),
    /^10 of 10 MiB .* refused; delete keys, or raise the limit$/,
  );
  const heap = (heapBytes: number) => ({ ...holding(1), heapBytes });
  const roomy = { ...heap(60 * MB), heapLimitBytes: 4096 * MB };
  const isShort = (heapBytes: number): boolean => {
    return isMemoryShort(memorySpaceOf([[roomy], [heap(1), heap(heapBytes)]], 1000 * MB));
  };
  t.notOk(isShort(50 * MB - 1));
  t.ok(isShort(50 * MB), 'the fullest heap decides, not the one with the most');
  t.match(
    memoryAdviceOn(memorySpaceOf([[heap(50 * MB)]], 1000 * MB)),
    /^50 of 50 MiB of a replica's heap: .*--max-old-space-size$/,
  );
  t.end();
});

test('memory: the default limit leaves space for threads, logs, copies and garbage', (t) => {
  for (const [machine, replicas] of [
    [512, 1],
    [1024, 6],
    [24_000, 6],
    [64_000, 200],
  ] as const) {
    const dataBytes = defaultMaxBytes(machine * MB, replicas);
    const logBytes = replicas * logBytesWithin(dataBytes, replicas);
    t.ok(logBytes <= dataBytes / 4);
    t.ok(dataBytes + logBytes < 0.65 * machine * MB, `${machine} MB`);
  }
  t.ok(defaultMaxBytes(128 * MB, 6) > 0, 'it starts even on a machine that is too small');
  t.equal(logBytesWithin(48 * MB, 3), 4 * MB);
  for (const maxMemory of [0, -1, 0.5, Number.NaN, Number.POSITIVE_INFINITY]) {
    t.throws(() => rsmOptions({ maxMemory }), { code: 'USAGE' });
  }
  t.end();
});

test('memory: deleted data stops counting at once', (t) => {
  const keyspace = new Keyspace();
  const value = new Uint8Array(1000);
  const bytesOf = ({ memoryUse }: Keyspace) => memoryUse.heapBytes + memoryUse.bufferBytes;
  for (let at = 0; at < 100; at++)
    keyspace.put(Buffer.from(`key ${at}`), value, Number.POSITIVE_INFINITY);
  const full = bytesOf(keyspace);
  t.ok(full > 100 * 1000 && full < 100 * 1100, `${full} bytes`);
  keyspace.overwrite(Buffer.from('key 1'), 0, new Uint8Array(2000));
  t.equal(bytesOf(keyspace), full + 1000);
  for (const item of [...keyspace.items()].reverse()) keyspace.remove(item);
  t.equal(bytesOf(keyspace), 0);
  keyspace.put(Buffer.from('k'), value, Number.POSITIVE_INFINITY);
  keyspace.flush();
  t.equal(bytesOf(keyspace), 0);
  t.same(new KvMachine().memoryUse(), { keys: 0, heapBytes: 0, bufferBytes: 0 });
  t.end();
});
