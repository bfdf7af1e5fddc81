import { Packr } from 'msgpackr';
import { test } from 'tap';
import {
  decodePart,
  type Encodable,
  encode,
  encodeBehind,
} from '../../../actors/codec/positional.js';
import { SmallLists } from '../../../actors/codec/small-lists.js';
import { stream } from '../../../src/runtime/random/prng.js';

const smallLists = new SmallLists();
const packr = new Packr({ useRecords: false, variableMapSize: true });
const msgpack = (value: unknown): Uint8Array => new Uint8Array(packr.pack(value));

const NUMBERS = [0, 1, 0x1f, 0x20, 0x7f, 0x80, 0xff, 0x100, 0xffff, 0x10000, 2 ** 31, 2 ** 32 - 1];
const OTHERS = [-1, 0.5, 2 ** 32, 2 ** 53 - 1, 'b', null, new Uint8Array(3), { a: 1 }];

/** Mostly what is small; of every other kind something too. */
function drawValue(random: ReturnType<typeof stream>, depth: number): Encodable {
  const kind = random.below(12);
  if (kind === 0) return random.pick(OTHERS);
  if (kind < 3) return random.below(2) === 0;
  if (kind < 5 && depth < 5) {
    return Array.from({ length: random.below(18) }, () => drawValue(random, depth + 1));
  }
  return random.pick(NUMBERS);
}

test('codec: small lists encode and decode exactly as in msgpackr', (t) => {
  const random = stream(7, 'small-lists');
  let smallCount = 0;
  for (let count = 0; count < 4000; count++) {
    const value = Array.from({ length: random.below(9) }, () => drawValue(random, 1));
    const bytes = msgpack(value);
    if (smallLists.encode(value, 0) !== undefined) smallCount++;
    if (Buffer.compare(encode(value), bytes) !== 0) t.same(encode(value), bytes);
    const placed = encodeBehind(2, value);
    if (Buffer.compare(placed.subarray(2), bytes) !== 0) t.same(placed.subarray(2), bytes);
    const small = smallLists.decode(placed, 2, placed.length);
    if (small && Buffer.compare(msgpack(small), bytes) !== 0) t.same(msgpack(small), bytes);
    if (count % 20 === 0) t.same(decodePart(placed, 2, placed.length), packr.unpack(bytes));
  }
  t.ok(smallCount > 500 && smallCount < 3500, `${smallCount} of them were small`);
  t.end();
});

test('codec: a truncated small list, or one with trailing bytes, is rejected', (t) => {
  const bytes = encode([1, 300, true, [[70_000, 2]], 2 ** 31]);
  const longer = Uint8Array.of(...bytes, 0);
  t.same(smallLists.decode(longer, 0, bytes.length), [1, 300, true, [[70_000, 2]], 2 ** 31]);
  t.equal(smallLists.decode(longer, 0, longer.length), undefined);
  for (let end = 0; end < bytes.length; end++) {
    t.equal(smallLists.decode(bytes.subarray(0, end), 0, end), undefined);
    t.equal(smallLists.decode(bytes, 0, end), undefined);
    t.throws(() => decodePart(bytes, 0, end));
  }
  const deep = new Uint8Array(100_000).fill(0x91);
  t.equal(smallLists.decode(deep, 0, deep.length), undefined, 'nor is one of lists without end');
  t.end();
});
