/** The heap usage of a frozen table after many deletions. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { test } from 'tap';
import { FrozenTable } from '../../../actors/rsm/frozen-table.js';

test('frozen table: deleted entries release their memory while others remain', (t) => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const heapBytes = (): number => {
    collect();
    return process.memoryUsage().heapUsed;
  };
  const table = new FrozenTable<number>();
  const before = heapBytes();
  // One entry in 512 remains, so no block becomes empty. The holes alone would take 3.2 MB.
  for (let at = 0; at < 400_000; at++) {
    table.set(`k${at}`, at);
    if (at >= 2048 && at % 512 !== 0) table.delete(`k${at - 2048}`);
  }
  const grown = heapBytes() - before;
  t.ok(grown < 2_000_000, `${table.size} entries take ${grown} bytes`);
  t.end();
});
