import * as fc from 'fast-check';
import { test } from 'tap';
import {
  forEachPacked,
  type LogArchive,
  LogCache,
  packEntries,
  skipPacked,
  unpackEntries,
} from '../../actors/log-cache.js';

function entriesOf(cache: LogCache, first: number, last: number): [number, string][] {
  const entries: [number, string][] = [];
  cache.forEach(first, last, (index, entry) => {
    entries.push([index, Buffer.from(entry).toString('latin1')]);
  });
  return entries;
}

test('log cache: returns any range of entries, unpacked or packed', async () => {
  const blocks = fc.array(fc.array(fc.string({ maxLength: 70_000 }), { minLength: 1 }), {
    minLength: 1,
    maxLength: 8,
  });
  await fc.assert(
    fc.property(blocks, fc.nat(), fc.nat(), (all, a, b) => {
      const cache = new LogCache();
      const texts = all.flat().map((text) => Buffer.from(text).toString('latin1'));
      for (const block of all) {
        const packed = packEntries(block.map((text) => Buffer.from(text)));
        cache.append(cache.lastIndex + 1, block.length, packed);
      }
      const first = 1 + (a % texts.length);
      const last = first + (b % (texts.length - first + 1));
      const expected = texts.slice(first - 1, last).map((text, at) => [first + at, text]);
      const packed = packEntries(texts.slice(first - 1, last).map((s) => Buffer.from(s, 'latin1')));
      const sliced = Buffer.concat(cache.slice(first, last));
      return (
        JSON.stringify(entriesOf(cache, first, last)) === JSON.stringify(expected) &&
        sliced.equals(packed)
      );
    }),
    { numRuns: 60, seed: 1 },
  );
});

test('log cache: an empty range is empty, and a gap or a wrong count is refused', (t) => {
  const cache = new LogCache();
  const block = packEntries([new Uint8Array(3), new Uint8Array(0)]);
  cache.append(1, 2, block);
  t.same(cache.slice(2, 1), []);
  t.same(cache.slice(3, 9), []);
  t.throws(() => cache.append(4, 2, block), /entry 4 does not follow entry 2/);
  t.throws(() => cache.append(3, 1, block), /a block of 1 entries holds 2/);
  t.throws(() => new LogCache().append(1, 1, Uint8Array.of(9, 0, 0, 0, 1)), /beyond its block/);
  t.end();
});

test('log cache: truncated entries are replaced by new ones', (t) => {
  const cache = new LogCache({ chunkBytes: 64 });
  const block = (text: string) => packEntries([...text].map((letter) => Buffer.from(letter)));
  cache.append(1, 20, block('abcdefghijklmnopqrst'));
  cache.cutAfter(20);
  t.equal(cache.lastIndex, 20);
  for (const [index, expected] of [
    [19, 's'],
    [15, 'o'],
    [3, 'c'],
    [0, ''],
  ] as const) {
    cache.cutAfter(index);
    t.equal(cache.lastIndex, index);
    if (index > 0) t.same(entriesOf(cache, index, index), [[index, expected]]);
    cache.append(index + 1, 2, block('XY'));
    t.same(entriesOf(cache, index + 1, index + 2), [
      [index + 1, 'X'],
      [index + 2, 'Y'],
    ]);
  }
  t.same(
    unpackEntries(block('ab')).map((entry) => Buffer.from(entry).toString()),
    ['a', 'b'],
  );
  t.end();
});

/** A fake disk that keeps every record until the log releases it. */
class Records implements LogArchive {
  /** By position, with the index of their first entries. */
  readonly #records: (readonly [first: number, packed: Uint8Array] | undefined)[] = [];
  /** The record that has each entry. */
  readonly #placed = new Map<number, number>();
  readCount = 0;

  get position(): number {
    return this.#records.length;
  }

  has(position: number): boolean {
    return position < this.#records.length;
  }

  read(from: number, to: number): (readonly [first: number, packed: Uint8Array])[] {
    this.readCount++;
    return this.#records.slice(from, to + 1).filter((it) => it !== undefined);
  }

  write(first: number, packed: Uint8Array): void {
    const count = unpackEntries(packed).length;
    for (let at = 0; at < count; at++) this.#placed.set(first + at, this.position);
    this.#records.push([first, packed]);
  }

  /** As behind a snapshot at that index. */
  forget(index: number): void {
    this.#records.fill(undefined, 0, this.#placed.get(index + 1) ?? this.position);
  }
}

test('log cache: matches a plain list after truncation, compaction and reset', async () => {
  const step = fc.oneof(
    fc.record({ op: fc.constant('append' as const), n: fc.integer({ min: 1, max: 5 }) }),
    fc.record({ op: fc.constant('truncate' as const), n: fc.nat(6) }),
    fc.record({ op: fc.constant('compact' as const), n: fc.nat(6) }),
    fc.record({ op: fc.constant('reset' as const), n: fc.nat(3) }),
  );
  await fc.assert(
    fc.property(
      fc.array(step, { maxLength: 40 }),
      fc.integer({ min: 1, max: 90_000 }),
      fc.boolean(),
      (ops, size, isArchived) => {
        const archive = isArchived ? new Records() : undefined;
        const cache = new LogCache({ archive, recentBytes: size, isReused: true });
        let entries: string[] = [];
        let base = 0;
        let made = 0;
        for (const { op, n } of ops) {
          const last = base + entries.length;
          if (op === 'append') {
            const more = Array.from({ length: n }, () =>
              `${++made}`.padEnd(1 + (made % size), '.'),
            );
            const packed = packEntries(more.map((text) => Buffer.from(text)));
            cache.append(last + 1, n, packed);
            archive?.write(last + 1, packed);
            entries.push(...more);
          } else if (op === 'truncate') {
            const first = Math.max(base + 1, last - n + 1);
            cache.cutAfter(first - 1);
            entries = entries.slice(0, first - 1 - base);
          } else if (op === 'compact') {
            const upTo = Math.min(last, base + n);
            cache.compactTo(upTo);
            cache.hold(upTo);
            archive?.forget(upTo);
            entries = entries.slice(upTo - base);
            base = upTo;
          } else {
            base = last + n;
            cache.reset(base);
            entries = [];
          }
          if (cache.firstIndex !== base + 1 || cache.lastIndex !== base + entries.length)
            return false;
          const bytes = entries.reduce((sum, text) => sum + 4 + text.length, 0);
          if (cache.sizeBytes !== bytes) return false;
        }
        const expected = entries.map((text, at) => [base + 1 + at, text]);
        return (
          JSON.stringify(entriesOf(cache, base + 1, base + entries.length)) ===
          JSON.stringify(expected)
        );
      },
    ),
    { numRuns: 100, seed: 2 },
  );
});

test('log cache: old entries are read from the archive, once per chunk', (t) => {
  const archive = new Records();
  const cache = new LogCache({ archive, recentBytes: 10_000, chunkBytes: 4096 });
  const entry = Buffer.alloc(1000, 'x');
  for (let index = 1; index <= 100; index++) {
    const packed = packEntries([entry]);
    cache.append(index, 1, packed);
    archive.write(index, packed);
  }
  t.equal(entriesOf(cache, 92, 100).length, 9);
  t.equal(archive.readCount, 0, 'the latest are in memory');
  t.equal(entriesOf(cache, 1, 100).length, 100);
  const { readCount } = archive;
  t.ok(readCount > 10 && readCount < 30, `${readCount} chunks`);
  cache.hold(100);
  archive.forget(100);
  t.equal(entriesOf(cache, 1, 100).length, 100, 'entries that the disk drops stay in memory');
  t.end();
});

test('log cache: a returned view survives truncation and later appends', (t) => {
  const cache = new LogCache();
  cache.append(1, 2, packEntries([Buffer.from('one'), Buffer.from('two')]));
  const [view] = cache.slice(2, 2) as [Uint8Array];
  cache.cutAfter(1);
  cache.append(2, 1, packEntries([Buffer.from('TWO')]));
  t.equal(Buffer.from(view).subarray(4).toString(), 'two');
  t.same(entriesOf(cache, 1, 2), [
    [1, 'one'],
    [2, 'TWO'],
  ]);
  t.throws(() => cache.compactTo(3), /beyond the last entry 2/);
  cache.compactTo(1);
  t.throws(() => cache.cutAfter(0), /compacted away/);
  t.end();
});

test('log cache: packed entries can be iterated and sliced, and corruption is rejected', (t) => {
  const packed = packEntries([Buffer.from('a'), Buffer.from(''), Buffer.from('bc')]);
  const seen: string[] = [];
  t.equal(
    forEachPacked(packed, (entry, at) => seen.push(`${at}:${Buffer.from(entry)}`)),
    3,
  );
  t.same(seen, ['0:a', '1:', '2:bc']);
  t.same(skipPacked(packed, 2), packEntries([Buffer.from('bc')]));
  t.equal(skipPacked(packed, 0), packed);
  t.throws(() => forEachPacked(packed.subarray(0, -1), () => {}), /beyond its block/);
  t.throws(() => forEachPacked(packed.subarray(0, 7), () => {}), /length is cut off/);
  t.end();
});
