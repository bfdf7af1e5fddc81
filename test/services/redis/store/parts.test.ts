import * as fc from 'fast-check';
import { test } from 'tap';
import { matches } from '../../../../src/services/redis/store/glob.js';
import {
  addIntegers,
  INT64_MAX,
  INT64_MIN,
  parseInteger,
} from '../../../../src/services/redis/store/integers.js';
import { NEVER } from '../../../../src/services/redis/store/keyspace/item.js';
import { hashOf } from '../../../../src/services/redis/store/keyspace/key-hash.js';
import { Keyspace } from '../../../../src/services/redis/store/keyspace/keyspace.js';
import {
  addLongDoubles,
  formatLongDouble,
  type LongDouble,
  parseLongDouble,
} from '../../../../src/services/redis/store/strings/long-double.js';

const bytes = (text: string): Uint8Array => Buffer.from(text, 'latin1');

test('redis: integers have 64 bits and one canonical form', async (t) => {
  for (const [text, value] of [
    ['0', 0],
    ['-1', -1],
    ['999999999999999', 999999999999999],
    ['9007199254740993', 9007199254740993n],
    ['9223372036854775807', INT64_MAX],
    ['-9223372036854775808', INT64_MIN],
  ] as const) {
    t.equal(parseInteger(bytes(text)), value, text);
  }
  for (const text of ['', '-', '-0', '+1', '01', '1e3', ' 1', '1 ', '9223372036854775808', '1.0']) {
    t.equal(parseInteger(bytes(text)), undefined, text);
  }
  await fc.assert(
    fc.property(fc.bigInt({ min: INT64_MIN, max: INT64_MAX }), fc.bigInt(), (a, b) => {
      t.equal(BigInt(parseInteger(bytes(String(a))) ?? 'none'), a);
      const sum = addIntegers(a, BigInt.asIntN(64, b));
      const exact = a + BigInt.asIntN(64, b);
      const fits = exact <= INT64_MAX && exact >= INT64_MIN;
      t.equal(sum === undefined ? undefined : BigInt(sum), fits ? exact : undefined);
    }),
    { numRuns: 200 },
  );
});

const sum = (a: string, b: string): string | undefined => {
  const [x, y] = [parseLongDouble(a), parseLongDouble(b)];
  if (typeof x !== 'object' || typeof y !== 'object') throw new Error(`${a} and ${b}`);
  const added = addLongDoubles(x as LongDouble, y as LongDouble);
  return added && formatLongDouble(added);
};

test('redis: sums of fractions have the digits of an x87 long double', async (t) => {
  // Printed by `long double` of gcc on x86-64 with %.17Lf.
  t.equal(sum('0.1', '0.2'), '0.3');
  t.equal(sum('3.0e3', '200'), '3200');
  t.equal(sum('10.5', '0.1'), '10.6');
  t.equal(sum('1e18', '0.5'), '1000000000000000000.5');
  t.equal(sum('1e20', '0.1'), '100000000000000000000');
  t.equal(sum('18446744073709551615', '0'), '18446744073709551615', '64 bits are exact');
  t.equal(sum('18446744073709551617', '0'), '18446744073709551616', 'half goes to even');
  t.equal(sum('5.0e-18', '0'), '0', 'the nearest number is a little below the half');
  t.equal(sum('5.1e-18', '0'), '0.00000000000000001');
  t.equal(sum('1e-20', '0'), '0');
  t.equal(sum('-1e-20', '0'), '0', 'no minus before a zero');
  t.equal(sum('0x1.8p1', '-3'), '0');
  t.equal(sum('1e4932', '1e4932'), undefined, 'too large');
  for (const text of ['', '.', 'nan', '1e5000', '1e-5000', '0x', '1 ', '1e', 'x'.repeat(6000)]) {
    t.equal(parseLongDouble(text), undefined, text);
  }
  for (const text of ['inf', '-Infinity', '+INF']) t.equal(parseLongDouble(text), 'infinite');
  await fc.assert(
    fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), (value) => {
      // A double is exact in 64 bits, and so is what is parsed of its text, but for the last of 53,
      // which is rounded twice here.
      const parsed = parseLongDouble(String(value));
      if (value === 0 || parsed === undefined || parsed === 'infinite') return;
      const { mantissa, exponent } = parsed;
      const scale = Math.max(-1000, Math.min(900, exponent));
      const near = Number(mantissa) * 2 ** scale * 2 ** (exponent - scale);
      t.ok(Math.abs(near / value - 1) < 2 ** -51 || Math.abs(value) < 1e-300, String(value));
    }),
    { numRuns: 200 },
  );
});

test('redis: matching time is bounded by pattern length times text length', (t) => {
  const pattern = bytes(`${'a*'.repeat(2000)}b`);
  const start = process.cpuUsage().user;
  t.equal(matches(pattern, bytes('a'.repeat(5000))), false);
  // Ten million steps; what tries every star again would take longer than the universe.
  t.ok(process.cpuUsage().user - start < 20_000_000);
  t.equal(matches(bytes('h[^e]llo'), bytes('hallo')), true);
  t.equal(matches(bytes('h[^e]llo'), bytes('hello')), false);
  t.equal(matches(bytes('*'), bytes('')), false, 'as in Redis, which asks for `*` alone before');
  t.end();
});

/** The grammar tried in every way: what has no star is compared a part at a time. */
function matchesSlowly(pattern: string, text: string): boolean {
  if (pattern === '') return text === '';
  const rest = pattern.slice(1);
  if (pattern[0] === '*') {
    return matchesSlowly(rest, text) || (text !== '' && matchesSlowly(pattern, text.slice(1)));
  }
  return (
    text !== '' &&
    (pattern[0] === '?' || pattern[0] === text[0]) &&
    matchesSlowly(rest, text.slice(1))
  );
}

test('redis: wildcards match as in a brute-force matcher', async (t) => {
  const letters = (from: string) => fc.array(fc.constantFrom(...from), { maxLength: 8 });
  await fc.assert(
    fc.property(letters('ab?**'), letters('abc'), (pattern, text) => {
      const expected =
        text.length === 0 ? pattern.length === 0 : matchesSlowly(pattern.join(''), text.join(''));
      t.equal(
        matches(bytes(pattern.join('')), bytes(text.join(''))),
        expected,
        `${pattern.join('')} ${text.join('')}`,
      );
    }),
    { numRuns: 500 },
  );
});

test('redis: the expiry queue drops outdated times', (t) => {
  const keyspace = new Keyspace();
  const item = keyspace.put(bytes('k'), bytes('v'), 1_000_000);
  for (let at = 1; at <= 10_000; at++) keyspace.expire(item, 1_000_000 - at);
  t.equal(keyspace.expiringCount, 1);
  t.equal(keyspace.nextExpiryMs, 990_000);
  t.equal(keyspace.overdueCount(2_000_000), 1);
  keyspace.expire(item, NEVER);
  t.equal(keyspace.nextExpiryMs, undefined);
  t.equal(keyspace.expiringCount, 0);
  t.end();
});

test('redis: keys are hashed by HalfSipHash-1-3', (t) => {
  const message = Uint8Array.from({ length: 64 }, (_, at) => at);
  const seed = [0x03020100, 0x07060504] as const;
  // As Linux has them in lib/test_siphash.c for machines of 32 bits.
  for (const [length, hash] of [
    [0, 0x5814c896],
    [1, 0xe7e864ca],
    [2, 0xbc4b0e30],
    [3, 0x01539939],
    [4, 0x7e059ea6],
    [7, 0x9d38d9d6],
    [8, 0x577999b1],
    [15, 0xd0257b04],
    [33, 0xe0f6c934],
  ] as const) {
    t.equal(hashOf(message.subarray(0, length), seed) >>> 0, hash, `${length} bytes`);
  }
  t.end();
});
