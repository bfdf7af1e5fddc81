import * as fc from 'fast-check';
import { test } from 'tap';
import { type Item, NEVER } from '../../../../../src/services/redis/store/keyspace/item.js';
import { ItemTable } from '../../../../../src/services/redis/store/keyspace/item-table.js';
import { KeyIndex, NOWHERE } from '../../../../../src/services/redis/store/keyspace/key-index.js';

/** The expected item: its value is the lowest byte of `version`, repeated `length` times. */
interface Known {
  readonly version: number;
  readonly expiresMs: number;
  readonly length: number;
}

const KEYS = 1500;
const range = { from: fc.nat(KEYS), count: fc.nat(KEYS) };
const lengths = fc.oneof(fc.nat(40), fc.nat(1000), fc.integer({ min: 16_000, max: 17_000 }));
/** Keys are few, so that they come and go often, and more than a leaf has places. */
const operation = fc.oneof(
  { weight: 6, arbitrary: fc.record({ type: fc.constant('put' as const), ...range, lengths }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('extend' as const), ...range }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('expire' as const), ...range }) },
  { weight: 6, arbitrary: fc.record({ type: fc.constant('delete' as const), ...range }) },
  { weight: 3, arbitrary: fc.record({ type: fc.constant('tidy' as const) }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('freeze' as const) }) },
  {
    weight: 4,
    arbitrary: fc.record({
      type: fc.constant('walk' as const),
      walk: fc.nat(3),
      count: fc.nat(800),
    }),
  },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('clear' as const) }) },
);
type Operation = typeof operation extends fc.Arbitrary<infer T> ? T : never;

interface Walk {
  readonly expected: readonly (readonly [string, Known])[];
  readonly items: Iterator<Item>;
  at: number;
}

function isAsKnown(item: Item | undefined, [key, known]: readonly [string, Known]): boolean {
  if (item === undefined || Buffer.from(item.key).toString() !== key) return false;
  const { value, version, expiresMs } = item;
  if (version !== known.version || expiresMs !== known.expiresMs) return false;
  return Buffer.alloc(known.length, known.version & 0xff).equals(value);
}

/** Goes on for some items; returns whether all were as they should be. */
function walkOn(walk: Walk, count: number): boolean {
  for (let left = count; left > 0; left--) {
    const next = walk.items.next();
    const expected = walk.expected[walk.at++];
    if (next.done === true) return expected === undefined;
    if (expected === undefined || !isAsKnown(next.value, expected)) return false;
  }
  return true;
}

/** A table and a reference `Map`. Both keep their entries in insertion order. */
class Pair {
  readonly table = new ItemTable();
  readonly model = new Map<string, Known>();
  readonly walks: Walk[] = [];
  #version = 0;

  /** Returns whether both agree. */
  do(it: Operation): boolean {
    if (it.type === 'clear') {
      this.table.clear();
      this.model.clear();
    } else if (it.type === 'tidy') this.table.compact();
    else if (it.type === 'freeze') {
      const items = this.table.freeze()[Symbol.iterator]();
      this.walks.push({ expected: [...this.model], items, at: 0 });
    } else if (it.type === 'walk') {
      const walk = this.walks[it.walk];
      return walk === undefined || walkOn(walk, it.count);
    } else {
      for (let at = it.from; at < it.from + it.count; at++) {
        const key = `key-${at}`;
        if (it.type === 'delete') this.#delete(key);
        else if (it.type === 'put') this.#write(key, { length: it.lengths + (at % 7) });
        else if (it.type === 'expire') this.#write(key, { expiresMs: at % 3 === 0 ? NEVER : at });
        else this.#write(key, { length: (this.model.get(key)?.length ?? 0) + (at % 100) });
      }
    }
    return true;
  }

  #delete(key: string): void {
    const item = this.table.get(Buffer.from(key));
    if (item !== undefined) this.table.delete(item);
    this.model.delete(key);
  }

  #write(key: string, change: Partial<Known>): void {
    const before = this.model.get(key) ?? { version: 0, expiresMs: NEVER, length: 0 };
    const state = { ...before, ...change, version: ++this.#version };
    const item = this.table.get(Buffer.from(key));
    // The kept part of the value is rewritten too, because every byte encodes the version.
    if (item !== undefined) this.table.change(item, state, Math.min(before.length, state.length));
    const changed = item ?? this.table.add(Buffer.from(key), state);
    const kept = Math.min(before.length, state.length);
    const isKept = changed.value
      .subarray(0, kept)
      .every((byte) => byte === (before.version & 0xff));
    if (!isKept) throw new Error(`${key} has lost what was to stay`);
    changed.value.fill(state.version & 0xff);
    this.model.set(key, state);
  }
}

test('item table: it matches a Map, and iterators are unaffected by later changes', async () => {
  await fc.assert(
    fc.property(fc.array(operation, { maxLength: 40 }), (operations) => {
      const pair = new Pair();
      const { table, model, walks } = pair;
      if (!operations.every((it) => pair.do(it))) return false;
      if (!walks.every((walk) => walkOn(walk, Number.POSITIVE_INFINITY))) return false;
      const known = [...model];
      const [items, back] = [[...table.items()], [...table.before(table.lastCreationNumber + 1)]];
      return (
        table.size === model.size &&
        items.length === model.size &&
        items.every((item, at) => isAsKnown(item, known[at] as (typeof known)[0])) &&
        back.every((item, at) => isAsKnown(item, known.at(-1 - at) as (typeof known)[0])) &&
        known.every((it) => isAsKnown(table.get(Buffer.from(it[0])), it)) &&
        [...table.from(7_919 * table.size)].length === model.size
      );
    }),
    { numRuns: 20 },
  );
});

test('item table: compaction keeps its memory close to the size of its contents', (t) => {
  const table = new ItemTable();
  const write = (at: number, length: number): void => {
    const key = Buffer.from(`key-${at}`);
    const state = { version: 1, expiresMs: NEVER, length };
    const item = table.get(key);
    if (item === undefined) table.add(key, state);
    else table.change(item, state, 0);
    table.compact();
  };
  for (let at = 0; at < 10_000; at++) write(at, 500);
  // Each is written ten times, at another length each time, in no order that the memory has.
  for (let round = 1; round <= 10; round++) {
    for (let at = 0; at < 10_000; at++) write((at * 7_919) % 10_000, 500 - 8 * round);
  }
  const most = 1.3 * 10_000 * 450 + 600_000;
  t.ok(table.memoryBytes < most, `${table.memoryBytes} bytes`);
  const items = table.freeze()[Symbol.iterator]();
  items.next();
  for (let at = 0; at < 10_000; at++) write(at, 412);
  t.ok(table.memoryBytes > most, 'data that an iterator needs is kept too');
  for (let next = items.next(); next.done !== true; next = items.next()) {
    if (next.value.length !== 420) t.fail(`${next.value.length} bytes`);
  }
  for (let at = 0; at < 10_000; at++) write(at, 404);
  t.ok(table.memoryBytes < most, `${table.memoryBytes} bytes when it is over`);
  for (const item of [...table.items()].reverse()) {
    const found = table.get(item.key);
    if (found !== undefined) table.delete(found);
  }
  t.ok(table.memoryBytes < 600_000, `${table.memoryBytes} bytes of an empty one`);
  t.end();
});

test('item table: compaction leaves alone the slabs that a snapshot still reads', (t) => {
  const table = new ItemTable();
  const put = (key: string, version: number): void => {
    const item = table.add(Buffer.from(key), { version, expiresMs: NEVER, length: 500 });
    item.setValue(Buffer.alloc(500, version & 0xff));
  };
  const remove = (key: string): void => table.delete(table.get(Buffer.from(key)) as Item);
  // Half of every slab is a gap when the snapshot begins, so each is a candidate for compaction.
  const expected: [string, Known][] = [];
  for (let at = 1; at <= 4000; at++) put(`old-${at}`, at);
  for (let at = 1; at <= 4000; at++) {
    if (at % 2 === 0) remove(`old-${at}`);
    else expected.push([`old-${at}`, { version: at, expiresMs: NEVER, length: 500 }]);
  }
  const walk = { expected, items: table.freeze(), at: 0 };
  t.ok(walkOn(walk, 10));
  // New records would reuse the memory and the id of a slab that was freed.
  for (let at = 1; at <= 4000; at++) {
    table.compact();
    put(`new-${at}`, 1);
    if (at % 4 === 0) remove(`new-${at - 1}`);
  }
  t.ok(walkOn(walk, Number.POSITIVE_INFINITY), 'the snapshot has every item as it was');
  const before = table.memoryBytes;
  for (let round = 0; round < 20; round++) table.compact();
  t.ok(table.memoryBytes < before, 'the postponed compaction happens afterwards');
  t.end();
});

test('key index: it finds every entry while it grows and shrinks', (t) => {
  const hashOf = (place: number): number => Math.imul(place >>> 1, 0x9e3779b1) ^ (place >>> 9);
  const index = new KeyIndex();
  const has = (place: number): boolean => {
    let found = index.first(hashOf(place));
    while (found !== NOWHERE && found !== place) found = index.next();
    return found === place;
  };
  const count = 20_000;
  for (let place = 0; place < count; place++) index.add(hashOf(place), place);
  for (let place = 0; place < 2 * count; place++)
    if (has(place) !== place < count) t.fail(`${place}`);
  for (let place = 0; place < count; place++)
    if (place % 100 > 0) index.remove(hashOf(place), place);
  for (let place = 0; place < count; place++)
    if (has(place) !== (place % 100 === 0)) t.fail(`${place}`);
  for (let place = 0; place < count; place += 100) {
    index.remove(hashOf(place), place);
    if (has(place)) t.fail(`${place}`);
  }
  t.end();
});
