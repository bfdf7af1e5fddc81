import { isDeepStrictEqual } from 'node:util';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { test } from 'tap';
import { encode } from '../../../actors/codec/positional.js';
import { decodeStructured, encodeStructured } from '../../../src/runtime/structured/structured.js';

const copy = (value: unknown) => decodeStructured(encodeStructured(value, { isStrict: true }));
const lenient = (value: unknown) => decodeStructured(encodeStructured(value, { isStrict: false }));

function cyclic(): object {
  const root: Record<string, unknown> = { name: 'root', list: [] };
  (root['list'] as unknown[]).push(root, new Map([[root, new Set([root])]]));
  return root;
}

const shared = { is: 'one' };
const sparse = Object.assign(new Array(4), { 0: 1, 2: undefined, 3: -0 });

const VALUES: Readonly<Record<string, unknown>> = {
  undefined,
  null: null,
  numbers: [0, -0, NaN, Infinity, -Infinity, 2 ** 31, 2 ** 32, 2 ** 53, -1, 0.1, 5e-324],
  bigints: [0n, -1n, 2n ** 63n, 2n ** 64n, -(2n ** 64n), 10n ** 400n],
  texts: ['', 'é€😀', '\0', `half \ud83d`, `${'long '.repeat(50)}\udc00`],
  'typed arrays': [
    Float64Array.of(1.5, -0, NaN),
    Float32Array.of(0.5),
    Int8Array.of(-1),
    Uint8ClampedArray.of(255),
    Int16Array.of(-2),
    Uint16Array.of(65_535),
    Int32Array.of(-3),
    Uint32Array.of(2 ** 32 - 1),
    BigInt64Array.of(-(2n ** 63n)),
    BigUint64Array.of(2n ** 64n - 1n),
  ],
  bytes: Uint8Array.of(0, 255),
  buffers: [Uint8Array.of(1, 2, 3).buffer, new DataView(Uint8Array.of(4, 5).buffer)],
  map: new Map<unknown, unknown>([
    ['a', 1],
    [1, new Map()],
    [{ an: 'object' }, undefined],
  ]),
  set: new Set([1, '1', -0, new Set()]),
  dates: [new Date(0), new Date(-1), new Date(1_700_000_000_123), new Date(8.64e15)],
  'regular expressions': [/a\/b\n/giu, /(?:)/],
  boxes: [Object(1), Object('text'), Object(false), Object(5n)],
  holes: sparse,
  'an array with nothing': new Array(5),
  'a key that is no prototype': JSON.parse('{"__proto__": {"a": 1}, "constructor": "x"}'),
  cyclic: cyclic(),
};

test('codec: a round trip matches structured cloning', (t) => {
  for (const [name, value] of Object.entries(VALUES)) {
    t.ok(isDeepStrictEqual(copy(value), structuredClone(value)), name);
  }
  t.ok(Number.isNaN((copy(new Date(Number.NaN)) as Date).getTime()));
  const twice = copy([shared, { again: shared }]) as [object, { again: object }];
  t.equal(twice[0], twice[1].again, 'shared references stay shared');
  t.end();
});

test('codec: random values survive a round trip', async (t) => {
  const leaf = fc.oneof(
    fc.anything({ withBigInt: true, withDate: true, withTypedArray: true, withSparseArray: true }),
    fc.anything({ withMap: true, withSet: true, withBoxedValues: true }),
    fc.string({ unit: 'binary' }),
  );
  const same = (value: unknown) => isDeepStrictEqual(copy(value), structuredClone(value));
  await t.resolves(fc.assert(fc.property(leaf, same), { numRuns: 150, seed: 1 }));
});

test('codec: a string keeps its byte order mark, at any length and in any place', (t) => {
  for (const length of [0, 10, 61, 62, 5000]) {
    const text = `\ufeff${'x'.repeat(length)}`;
    for (const value of [text, [text], { text }, { [text]: 1 }, new Map([[text, text]])]) {
      t.ok(isDeepStrictEqual(copy(value), value), `${length} characters`);
    }
  }
  t.end();
});

test('codec: a decoded view has its own buffer, with only the viewed bytes', (t) => {
  const pooled = Buffer.from('pooled');
  for (const view of [pooled, new Float32Array(new ArrayBuffer(64), 8, 2), { in: pooled }]) {
    const given = copy(view) as ArrayBufferView | { in: Uint8Array };
    const { buffer, byteLength } = 'in' in given ? given.in : given;
    t.equal(buffer.byteLength, byteLength);
  }
  t.equal((copy(pooled) as Uint8Array).constructor, Uint8Array);
  t.end();
});

test('codec: errors keep their class, name, message, code, cause and stack', (t) => {
  class Mine extends RangeError {
    override readonly name = 'Mine';
    readonly code = 'E_MINE';
  }
  const error = new Mine('too far', { cause: new TypeError('because') });
  const given = copy(error) as Mine;
  t.ok(given instanceof RangeError);
  const { name, message, code, stack } = error;
  t.match(given, { name, message, code, stack, cause: { message: 'because' } });
  t.ok(given.cause instanceof TypeError);
  t.end();
});

test('codec: a class instance is encoded as its fields, or by its toJSON', (t) => {
  class Point {
    readonly x = 1;
    readonly #hidden = 2;
    get sum(): number {
      return this.x + this.#hidden;
    }
  }
  t.same(copy(new Point()), { x: 1 });
  t.same(copy(runInNewContext('({ a: [1] })')), { a: [1] }, 'and so is an object of elsewhere');
  t.end();
});

test('codec: an unserializable value is omitted, or refused with its name and path', (t) => {
  const refused: readonly (readonly [unknown, RegExp])[] = [
    [() => 1, /^a function cannot be encoded$/],
    [{ a: [{ run: () => 1 }] }, /a function cannot be encoded \(at 'run'\)/],
    [{ a: [0, Symbol('s')] }, /a symbol cannot be encoded \(at '1'\)/],
    [{ later: Promise.resolve() }, /a Promise cannot be encoded \(at 'later'\)/],
    [new Map([['cache', new WeakMap()]]), /a WeakMap cannot be encoded \(at 'cache'\)/],
    [{ shared: new SharedArrayBuffer(1) }, /a SharedArrayBuffer cannot be encoded/],
    [{ items: [].values() }, /an Array Iterator cannot be encoded/],
  ];
  for (const [value, message] of refused) {
    t.throws(() => copy(value), { name: 'NotCloneable', message });
  }
  let deep: object = {};
  for (let depth = 0; depth < 100_000; depth++) deep = { deep };
  t.throws(() => copy(deep), { name: 'NotCloneable', message: /too deep or too large/ });
  t.ok(isDeepStrictEqual(lenient({ a: 1, run: () => 1 }), { a: 1, run: undefined }));
  t.end();
});

test('codec: plain data encodes to the same bytes as in every release', (t) => {
  const bytes = Uint8Array.of(1, 2);
  const plain = { text: 'é', '\ufeffid': 1, list: [1, -2.5, null, true, undefined], bytes };
  t.same(encodeStructured(plain, { isStrict: true }), encode(plain as never));
  // As older versions wrote them.
  const old = { at: new Date(1_700_000_000_123), big: 2n ** 62n };
  t.same(decodeStructured(encode(old as never)), old);
  t.end();
});

test('codec: the mark of a Buffer follows the value, and needs no Buffer to decode', (t) => {
  const value = new Map([['key', Buffer.of(1, 2)]]);
  const unmarked = encodeStructured(value, { isStrict: true });
  const marked = encodeStructured(value, { isStrict: true, keepsBuffers: true });
  t.same(marked.subarray(0, unmarked.length), unmarked);
  const classOf = (bytes: Uint8Array) =>
    (decodeStructured(bytes) as typeof value).get('key')?.constructor;
  t.same([classOf(unmarked), classOf(marked)], [Uint8Array, Buffer]);
  const global = Object.getOwnPropertyDescriptor(globalThis, 'Buffer') as PropertyDescriptor;
  Reflect.deleteProperty(globalThis, 'Buffer');
  let inBrowser: unknown;
  try {
    inBrowser = classOf(marked);
  } finally {
    Object.defineProperty(globalThis, 'Buffer', global);
  }
  t.equal(inBrowser, Uint8Array);
  t.throws(() => classOf(Uint8Array.of(...unmarked, 0, 0, 0, 0)), /a Buffer has no bytes/);
  t.end();
});
