import * as fc from 'fast-check';
import { test } from 'tap';
import { crc64 } from '../../../../../src/services/redis/store/keys/crc64.js';
import {
  dumpOf,
  valueIn as limitedValueIn,
} from '../../../../../src/services/redis/store/keys/dump-format.js';

const valueIn = (dump: Uint8Array) => limitedValueIn(dump, 2 ** 20);
const latin1 = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, 'latin1'));

/** The dumps from Redis 7.0.15, in hexadecimal. */
const OF_REDIS: readonly (readonly [value: string, dump: string])[] = [
  ['hello', '000568656c6c6f0a006372df766534200a'],
  ['12', '00c00c0a003c2af8515c04bcd5'],
  ['-129', '00c17fff0a001760822854808480'],
  ['-70000', '00c290eefeff0a002875de7b13eb2800'],
  ['4294967296', '000a343239343936373239360a00a5a389c81a8c4656'],
  ['', '00000a005d9b5c400f7fa2da'],
];
/** Here nothing is compressed. */
const COMPRESSED: readonly (readonly [value: string, dump: string])[] = [
  ['a'.repeat(74), '00c309404a016161e03d000161610a003baf0d0576af5dc7'],
  [
    'abc'.repeat(30) + 'x'.repeat(300),
    '00c31341860361626361e04d020078e0ff00e018000178780a0088c8c55519e0c02d',
  ],
];

test('dumps: the format is compatible with Redis in both directions', (t) => {
  for (const [value, hex] of OF_REDIS) {
    t.equal(Buffer.from(dumpOf(latin1(value))).toString('hex'), hex);
  }
  for (const [value, hex] of [...OF_REDIS, ...COMPRESSED]) {
    t.same(valueIn(Uint8Array.from(Buffer.from(hex, 'hex'))), latin1(value));
  }
  t.end();
});

test('dumps: a change to any byte is detected', (t) => {
  for (const [, hex] of [...OF_REDIS, ...COMPRESSED]) {
    const dump = Uint8Array.from(Buffer.from(hex, 'hex'));
    for (const at of dump.keys()) {
      const other = dump.slice();
      other[at] = (other[at] as number) ^ 1;
      t.equal(valueIn(other), 'damaged');
      t.equal(valueIn(dump.subarray(0, at)), 'damaged');
    }
  }
  t.end();
});

test('dumps: types other than strings are refused, even with a valid checksum', async () => {
  const signed = (body: Uint8Array): Uint8Array => {
    const whole = Uint8Array.of(...body, 10, 0);
    return Uint8Array.of(...whole, ...crc64(whole));
  };
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), fc.constantFrom(0, 1, 4), (rest, type) => {
      const value = valueIn(signed(Uint8Array.of(type, ...rest)));
      return value === 'bad' || (type === 0 && value instanceof Uint8Array);
    }),
  );
});

test('dumps: a value survives a round trip', async () => {
  const value = fc.oneof(
    fc.uint8Array({ maxLength: 300 }),
    fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 }).map((it) => latin1(String(it))),
    fc.constantFrom(...['', '-0', '01', '+1', '1e3', ' 1'].map(latin1)),
    fc.integer({ min: 16_380, max: 16_390 }).map((length) => new Uint8Array(length).fill(7)),
  );
  await fc.assert(
    fc.property(value, (it) => {
      const back = valueIn(dumpOf(it));
      return typeof back !== 'string' && Buffer.from(back).equals(it);
    }),
  );
});
