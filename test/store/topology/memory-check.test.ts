import { test } from 'tap';
import { assertMemoryFor, type ChangeOfHolders } from '../../../src/store/topology/memory-check.js';

const MB = 2 ** 20;

/** Four shards: two of group 1, one of group 2, one of group 3, in heaps of 100 MB. */
function check(
  request: ChangeOfHolders,
  keys: readonly [number, number, number],
  maxMb = 10_000,
): void {
  const replica = (megabytes: number) => ({
    index: 1,
    keys: 1,
    dataBytes: megabytes * MB,
    keyBytes: megabytes * MB,
    heapBytes: (10 + megabytes) * MB,
    heapLimitBytes: 100 * MB,
  });
  const groups = [1, 2, 3].map((gid) => ({ gid, servers: [`g${gid}`], weight: 1 }));
  const usedBytes = keys.reduce((sum, it) => sum + it * MB, 0);
  assertMemoryFor({
    request,
    configuration: { owners: [1, 1, 2, 3], groups },
    memoryOf: (gid) => (gid > 3 ? undefined : replica(keys[gid - 1] as number)),
    space: {
      usedBytes,
      maxBytes: maxMb * MB,
      copies: 1,
      meanBytes: 0,
      heapBytes: 0,
      heapMaxBytes: MB,
    },
  });
}

test('shards: shards and replicas are refused if they would not fit in memory', (t) => {
  const full = {
    code: 'MEMORY_FULL',
    message: /memory for .*: delete keys, or allow more memory$/,
  };
  check({ verb: 'move', shards: [0], gid: 2 }, [30, 20, 0]);
  t.throws(() => check({ verb: 'move', shards: [0, 1], gid: 2 }, [30, 20, 0]), full);
  check({ verb: 'move', shards: [0, 1, 3], gid: 3 }, [18, 20, 20]);
  t.throws(() => check({ verb: 'move', shards: [0, 1, 2], gid: 3 }, [20, 20, 20]), full);
  check({ verb: 'leave', gids: [1] }, [20, 25, 25]);
  t.throws(() => check({ verb: 'leave', gids: [1] }, [20, 25, 35]), full);
  check({ verb: 'leave', gids: [1, 2, 3] }, [39, 39, 39]);
  check({ verb: 'add-replica', gid: 1 }, [30, 30, 30], 121);
  t.throws(() => check({ verb: 'add-replica', gid: 1 }, [30, 30, 30], 120), full);
  check({ verb: 'move', shards: [0], gid: 9 }, [39, 0, 0]);
  t.end();
});
