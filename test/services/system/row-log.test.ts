/** The table of a persistent actor or partition changes only by whole writes. */
import { test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { RowLog } from '../../../src/services/system/storage/row-log.js';
import { liveRows } from '../../../src/services/system/storage/rows.js';

const KEYS = {
  actor: ['me', ' <0 a', ' <0 b', ' >7 a'],
  family: ['me#', 'me#é', 'me#b', ' <0 a', ' ?7 me#b'],
};

for (const kind of ['actor', 'family'] as const) {
  test(`rows: a crash at any record leaves the ${kind}'s table of a whole write`, (t) => {
    for (let seed = 1; seed <= 10; seed++) {
      const random = stream(seed, kind);
      const below = (count: number) => random.uint32() % count;
      let records: Uint8Array[] = [];
      let table = new Map<string, Uint8Array>();
      for (let incarnation = 0; incarnation < 8; incarnation++) {
        const log = new RowLog('me', kind, records);
        const earlier = records.length;
        let forgotten = 0;
        const storage = {
          write: (parts: unknown) => records.push(Buffer.concat(parts as Uint8Array[])),
          forget: (token: number) => (forgotten = earlier + token - 1),
        };
        const write = () => {
          const next = new Map(table);
          for (const key of KEYS[kind].filter(
            (it) => below(2) === 0 || (it === 'me' && !table.has(it)),
          )) {
            const value = new Uint8Array(below(60_000) + 2).fill(below(256)).fill(1, 0, 1);
            const isDeleted = key !== 'me' && below(3) === 0;
            log.set(key, isDeleted ? undefined : value);
            if (isDeleted) next.delete(key);
            else next.set(key, value);
          }
          log.write(storage);
          return next;
        };
        for (let count = below(12); count > 0; count--) {
          table = write();
          log.compact(storage);
          if (below(2) === 0) log.synced(storage, records.length - earlier);
        }
        const whole = records.length;
        const next = write();
        const end = whole + below(records.length - whole + 1);
        if (end === records.length) table = next;
        // The log deletes whole files, so its first record may be from the middle of a write.
        records = records.slice(below(forgotten + 1), end);
        const read = liveRows('me', records);
        const isSame = [...table].every(([key, it]) =>
          Buffer.from(it).equals(read.get(key) ?? Buffer.of()),
        );
        if (!isSame || read.size !== table.size) t.fail(`seed ${seed}, incarnation ${incarnation}`);
      }
    }
    t.pass('all seeds');
    t.end();
  });
}

test('rows: the log of another kind of actor is refused', (t) => {
  const records = [Buffer.from('{"json":1}'), Uint8Array.of(2, 0, 1, 65, 1)];
  for (const record of records) {
    t.throws(() => new RowLog('me', 'actor', [record]), { code: 'DATA_VERSION' });
  }
  t.throws(() => new RowLog('me', 'family', [Uint8Array.of(1, 0)]), { code: 'DATA_VERSION' });
  t.end();
});
