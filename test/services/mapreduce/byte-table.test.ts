/** Compares the optimized byte loops of counting jobs with simple implementations. */
import { t as file, test } from 'tap';
import { countLineFeeds } from '../../../src/services/mapreduce/input/split-reader.js';
import { forEachWord } from '../../../src/services/mapreduce/input/words.js';
import { ByteTable } from '../../../src/services/mapreduce/sort/byte-table.js';

file.setTimeout(0);

/** A few thousand keys of 0 to 40 bytes, most of which share their first bytes with others. */
function keysOf(count: number): Buffer[] {
  const keys: Buffer[] = [];
  for (let i = 0; i < count; i++) {
    const length = i % 41;
    const key = Buffer.alloc(length, i % 3);
    // Keys differ at their end, so the difference can be at any offset in an entry.
    for (let at = length - 1, rest = i >> 4; at >= 0 && rest > 0; at--, rest >>= 8) {
      key[at] = rest & 255;
    }
    keys.push(key);
  }
  return keys;
}

test('byte table: counts keys of any length, also those at the very end of a source', (t) => {
  const keys = keysOf(150_000);
  const table = new ByteTable();
  const expected = new Map<string, number>();
  for (const [i, key] of keys.entries()) {
    const known = expected.get(key.toString('latin1'));
    const count = (i % 5) - 1;
    expected.set(key.toString('latin1'), (known ?? 0) + count);
    const source = i % 2 === 0 ? key : Buffer.concat([Buffer.from('a'), key, Buffer.alloc(16, 7)]);
    const start = i % 2;
    const isNew = table.add(source, start, start + key.length, count);
    if (isNew !== (known === undefined)) t.fail(`key ${i}: ${isNew ? 'new' : 'known'}`);
  }
  t.ok(expected.size > 70_000, 'several times the initial capacity of the table');
  const { arena, offsets, lengths, counts } = table.list();
  const counted = Array.from(counts, (count, key) => {
    const start = offsets[key] as number;
    const bytes = Buffer.from(arena.subarray(start, start + (lengths[key] as number)));
    return [bytes.toString('latin1'), count] as const;
  });
  t.equal(counted.length, table.size);
  t.equal(new Map(counted).size, expected.size);
  t.same(
    counted.filter(([key, count]) => expected.get(key) !== count),
    [],
  );
  table.clear();
  t.equal(table.add(Buffer.from('a'), 0, 1, 1), true, 'a table that was cleared is empty');
  t.end();
});

test('any number of line feeds is counted correctly, whatever the adjacent bytes', (t) => {
  const bytes = Buffer.alloc(10_000);
  for (let i = 0; i < bytes.length; i++) bytes[i] = [9, 10, 11, 138, 0, 255, 10][i % 7] as number;
  for (const [start, end] of [
    [0, 0],
    [1, 4],
    [3, 10_000],
    [0, 9_999],
  ] as const) {
    const part = bytes.subarray(start, end);
    t.equal(countLineFeeds(part), part.filter((byte) => byte === 10).length);
  }
  t.equal(countLineFeeds(Buffer.alloc(5_001, 10)), 5_001);
  t.end();
});

test('words: splitting matches the regular expression, within and across 32-byte blocks', (t) => {
  const ascii = [
    'a',
    'Z',
    'z',
    'A',
    'word',
    'Longer'.repeat(9),
    '@',
    '[',
    '`',
    '{',
    ' ',
    '\n',
    '\0',
  ];
  const long = [
    'é',
    'Ж',
    '漢字',
    '𝒜',
    '𐐷',
    '—',
    '٣',
    '😀',
    'e\u0301',
    '\u{10ffff}',
    'हिन्दी',
    '\u0e49',
    '\u200c',
  ];
  // Invalid UTF-8: a lone continuation, a truncated and an overlong sequence, a surrogate, 0xff.
  const broken = ['80', 'c3', 'e6bc', 'c1a1', 'eda080', 'ff', 'f0908d'].map((hex) =>
    Buffer.from(hex, 'hex'),
  );
  const [plain, letters] = [ascii, [...ascii, ...long]].map((texts) =>
    texts.map((text) => Buffer.from(text)),
  ) as [Buffer[], Buffer[]];
  let state = 1;
  const draw = (below: number) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
    return (state >>> 8) % below;
  };
  for (let run = 0; run < 6000; run++) {
    const pieces = [plain, letters, [...letters, ...broken]][run % 3] as Buffer[];
    const parts = Array.from({ length: draw(60) }, () => pieces[draw(pieces.length)] as Buffer);
    // Mostly ASCII, with a little of the rest somewhere.
    if (run % 2 === 0) parts.push(...Array.from({ length: 30 }, () => plain[draw(6)] as Buffer));
    const bytes = Buffer.concat([Buffer.alloc(draw(5)), ...parts]).subarray(draw(4));
    const found: string[] = [];
    forEachWord(bytes, (start, end) => found.push(bytes.toString('utf8', start, end)));
    const expected = bytes.toString('utf8').match(/\p{L}[\p{L}\p{M}\u200c\u200d]*/gu) ?? [];
    if (found.join(' ') !== expected.join(' ')) t.same(found, expected, bytes.toString('hex'));
  }
  t.end();
});

test("words: splitting matches each language's idea of a word", (t) => {
  const texts = {
    'हिन्दी में लिखी किताब': ['हिन्दी', 'में', 'लिखी', 'किताब'],
    'ที่นี่ ร้อน': ['ที่นี่', 'ร้อน'],
    'e\u0301te\u0301, nai\u0308ve': ['e\u0301te\u0301', 'nai\u0308ve'],
    'می\u200cخواهم بروم': ['می\u200cخواهم', 'بروم'],
    'שָׁלוֹם עוֹלָם': ['שָׁלוֹם', 'עוֹלָם'],
    '1\u0301 ❤\ufe0f x': ['x'],
  };
  for (const [text, words] of Object.entries(texts)) {
    const bytes = Buffer.from(text);
    const found: string[] = [];
    forEachWord(bytes, (start, end) => found.push(bytes.toString('utf8', start, end)));
    t.same(found, words);
  }
  t.end();
});
