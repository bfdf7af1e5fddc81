/** Packed rows behave like a map in insertion order, and reuse their memory. */
import { test } from 'tap';
import { concatenate } from '../../../actors/codec/bytes.js';
import { withLimits } from '../../../machines/limits.js';
import { type Prng, stream } from '../../../src/runtime/random/prng.js';
import {
  encodeCommit,
  encodeJson,
  encodeSection,
} from '../../../src/services/system/cluster/table/protocol.js';
import { SystemTable, sectionsOf } from '../../../src/services/system/cluster/table/table.js';
import { TableMemory } from '../../../src/services/system/cluster/table/table-memory.js';
import { Arena } from '../../../src/services/system/storage/arena.js';
import {
  ALL_ROWS,
  PACKED_ROWS_CELLS,
  PackedRows,
} from '../../../src/services/system/storage/packed-rows.js';
import { encodeRow, NO_VALUE, type Row } from '../../../src/services/system/storage/rows.js';

const KEY_END = 6;
const keyOf = (number: number) => `.${String(number).padStart(KEY_END - 1)}`;
const textOf = (record: Uint8Array | undefined) => record && Buffer.from(record).toString();
const smallLimits = (run: () => void) => withLimits(({ small }) => small[1], run);

/** Packed rows, and a map with the same content. The value of a row is its length. */
class Modelled {
  readonly arena = Arena.create(7);
  readonly rows = new PackedRows(this.arena, this.arena.allocate(PACKED_ROWS_CELLS));
  readonly model = new Map<string, string>();
  #stamp = 0;

  set(key: string, length: number): void {
    const text = key + String(++this.#stamp).padEnd(length, 'x');
    this.rows.set(Buffer.from(text), KEY_END, text.length, this.#stamp);
    this.model.set(key, text);
  }

  delete(key: string): void {
    this.rows.delete(Buffer.from(key), KEY_END);
    this.model.delete(key);
  }

  /** Returns the key that it has changed. */
  change(random: Prng, deletionsInTen: number): string {
    const key = keyOf(random.uniform(0, 150));
    if (random.bernoulli(deletionsInTen, 10)) this.delete(key);
    else this.set(key, random.uniform(0, random.pick([10, 100, 3000])));
    return key;
  }
}

test('packed rows: reads, scans and frozen iterations are right while rows change', (t) => {
  for (let seed = 1; seed <= 10; seed++) {
    const random = stream(seed, 'rows');
    const table = new Modelled();
    const { rows, model } = table;
    smallLimits(() => {
      for (let round = 0; round < 20; round++) {
        const deletions = random.pick([1, 5, 9]);
        const before = [...model.values()];
        const unchanged = new Map(model);
        const frozen = random.bernoulli(1, 2)
          ? rows.freeze()
          : before.map((it) => Buffer.from(it)).values();
        const scan = rows.scan({ of: 'value', above: 12, upTo: 90 });
        const seen = { frozen: [] as unknown[], scanned: [] as string[] };
        for (let isOver = false; !isOver;) {
          const steps = { frozen: frozen.next(), scanned: scan.next() };
          if (!steps.frozen.done) seen.frozen.push(textOf(steps.frozen.value));
          if (!steps.scanned.done) seen.scanned.push(textOf(steps.scanned.value) as string);
          isOver = steps.frozen.done === true && steps.scanned.done === true;
          for (let left = random.pick([1, 1, 30]); left > 0; left--) {
            const key = table.change(random, deletions);
            unchanged.delete(key);
            if (textOf(rows.get(Buffer.from(key), KEY_END)) !== model.get(key))
              t.fail(`seed ${seed}`);
          }
        }
        const wanted = [...unchanged.values()].filter(({ length }) => length > 12 && length <= 90);
        const found = seen.scanned.filter((it) => unchanged.has(it.slice(0, KEY_END)));
        const all = Array.from(rows.scan(ALL_ROWS), textOf);
        const results = [seen.frozen, found, all, rows.size];
        const expected = [before, wanted, [...model.values()], model.size];
        if (String(results) !== String(expected)) t.same(results, expected, `seed ${seed}`);
      }
    });
  }
  t.pass('all seeds');
  t.end();
});

test('packed rows: rows that keep growing reuse the memory of their earlier versions', (t) => {
  const table = new Modelled();
  for (let length = 10; length <= 2000; length += 10) {
    for (let number = 0; number < 200; number++) table.set(keyOf(number), length);
  }
  t.ok(table.arena.buffer.byteLength <= 2 ** 20, `${table.arena.buffer.byteLength} bytes`);
  for (const key of [...table.model.keys()]) table.delete(key);
  t.ok(table.arena.usedBytes < 1000, `${table.arena.usedBytes} bytes are in use`);
  t.equal(table.rows.recordBytes, 0);
  t.end();
});

test('packed rows: a row takes less than 100 bytes beyond its record', (t) => {
  const table = new Modelled();
  for (let number = 1; number <= 20_000; number++) {
    table.set(keyOf(number), 300);
    const overhead = (table.arena.usedBytes - table.rows.recordBytes) / number;
    if (number > 100 && overhead >= 100) t.fail(`${overhead} bytes with ${number} rows`);
  }
  t.equal(textOf(table.rows.get(Buffer.from(keyOf(1)), KEY_END)), table.model.get(keyOf(1)));
  t.end();
});

test('packed rows: a reader never gets the half of a write whose writer has died', (t) => {
  const writer = TableMemory.create(0, 2 ** 20);
  const reader = TableMemory.open(writer.arena.buffer);
  const [head, value] = encodeRow('f', ['f#a', Uint8Array.of(1)]) as [Uint8Array, Uint8Array];
  const key = head.slice();
  writer.write('f', [concatenate([key, value])]);
  const read = () => reader.rowsOf('f')?.tables.member.get(key, key.length)?.at(-1);
  t.equal(read(), 1);
  writer.arena.beginWrite();
  t.capture(Atomics, 'wait');
  t.throws(read, /replica died in a write/);
  t.equal(reader.hasReached({ epoch: 0, sequence: 0 }), false, 'so no driver starts from it');
  t.end();
});

test('table: a replica that restores a snapshot in pieces continues with equal snapshots', (t) => {
  const time = { timeMicros: 0, offsetMicros: 0 };
  const snapshotOf = (table: SystemTable) => concatenate([...table.snapshot()]);
  for (let seed = 1; seed <= 5; seed++) {
    const random = stream(seed, 'table');
    const leader = new SystemTable();
    let follower = new SystemTable();
    const apply = (command: Uint8Array) => [leader, follower].map((it) => it.apply(command, time));
    apply(
      encodeJson({ type: 'claim', server: 's', claim: 1, expected: { epoch: 0, version: null } }),
    );
    smallLimits(() => {
      for (let sequence = 1; sequence <= 300; sequence++) {
        const key = random.pick(['f#', ' k0 ', ' <0 ']) + random.uniform(0, 5);
        const summary =
          key[0] === 'f'
            ? random.pick([
                undefined,
                { wakeMs: 5, birth: 1, createdMs: 2, updatedMs: 3, label: 'a' },
              ])
            : undefined;
        const value = new Uint8Array(random.uniform(16, 200));
        const row: Row = random.bernoulli(1, 2) ? [key, NO_VALUE] : [key, value, summary];
        const [section] = sectionsOf([concatenate(encodeRow('f', row))]);
        const bytes = encodeSection(random.pick(['f 1', 'f 2']), section as Uint8Array);
        apply(encodeCommit({ epoch: 1, sequence, isLast: true, note: undefined, bytes }));
        const snapshot = snapshotOf(leader);
        if (Buffer.compare(snapshot, snapshotOf(follower)) !== 0) t.fail(`seed ${seed}`);
        if (sequence % 50 !== 0) continue;
        follower = new SystemTable();
        const sink = follower.beginRestore();
        for (let at = 0; at < snapshot.length;) {
          const end = at + random.uniform(0, random.pick([3, 300]));
          sink.take(snapshot.subarray(at, end));
          at = end;
        }
        sink.end();
      }
    });
    t.throws(() => new SystemTable().restore(snapshotOf(leader).subarray(0, -1)), /truncated/);
  }
  t.end();
});
