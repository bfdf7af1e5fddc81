import { test } from 'tap';
import { copyData, isShared } from '../../actors/copy-data.js';

const { freeze } = Object;

test('copy: deeply frozen data and instances of classes are shared', async (t) => {
  class Stack extends Array {}
  class Table extends Map {}
  // biome-ignore lint/suspicious/noShadowRestrictedNames: a library may have such a class.
  const Library = class Set {};
  const cycle: Record<string, unknown> = {};
  cycle['next'] = freeze({ cycle });
  const shared = [
    freeze({ list: freeze([freeze({})]) }),
    freeze(Object.create(null)),
    freeze({ stack: new Stack(), run() {} }),
    freeze(cycle),
    new Stack(),
    new Table(),
    new Library(),
    /a/,
  ];
  for (const value of shared) t.ok(isShared(value) && copyData([value])[0] === value);
});

test('copy: data that can change at any depth is copied, around its frozen parts', async (t) => {
  const constant = freeze({ rank: 9 });
  const parts = [[1], new Map([[1, 2]]), new Set([1]), new Date(5), new ArrayBuffer(1)];
  for (const part of [...parts, ...parts.slice(1).map(freeze), Buffer.of(1), Int16Array.of(1)]) {
    const value = freeze({ constant, inner: freeze([part]) });
    const copy = copyData(value);
    t.strictSame(copy, value);
    t.same(
      [isShared(value), copy.inner[0] === part, copy.constant === constant],
      [false, false, true],
    );
  }
});

test('copy: parts that are one object stay one, also as the keys of a map', async (t) => {
  const [hall, bytes] = [{ name: 'hall' }, Uint8Array.of(1)];
  const copy = copyData({ hall, seats: new Map([[hall, bytes]]), all: new Set([hall]), bytes });
  t.ok(copy.hall !== hall && copy.bytes !== bytes);
  t.ok(copy.seats.get(copy.hall) === copy.bytes && copy.all.has(copy.hall));
});

test('copy: a getter runs once, and any depth works', async (t) => {
  let reads = 0;
  const copy = copyData({
    get count() {
      return ++reads;
    },
  });
  t.same([copy.count, copy.count], [1, 1]);
  let chain: { next?: object } = {};
  for (let at = 0; at < 50_000; at++) chain = { next: chain };
  t.not(copyData(chain).next, chain.next);
});
