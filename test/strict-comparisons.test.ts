import { type Test, test } from 'tap';

type Assertion = 'same' | 'has' | 'hasStrict' | 'match';
const NEGATIONS = {
  same: 'notSame',
  has: 'notHas',
  hasStrict: 'notHasStrict',
  match: 'notMatch',
} as const;

/** Uses the assertions that every test gets, and so checks the build too. */
function refuses(t: Test, found: unknown, wanted: unknown): void {
  for (const name of Object.keys(NEGATIONS) as Assertion[]) {
    t[NEGATIONS[name]]({ found }, { found: wanted }, `${name}: ${JSON.stringify([found, wanted])}`);
  }
}

test('assertions: values of different types are not equal', async (t) => {
  const values = [null, undefined, 0, '', '0', false, [], {}, new Map(), new Set()];
  for (const [at, found] of values.entries()) {
    for (const wanted of values.filter((_, other) => other !== at)) refuses(t, found, wanted);
    t.same({ found }, { found });
  }
});

test('assertions: an empty collection in a pattern does not match a full one', async (t) => {
  refuses(t, ['a failure'], []);
  refuses(t, { a: 1 }, {});
  refuses(t, new Map([[1, 2]]), new Map());
  refuses(t, new Set([1]), new Set());
});

test('assertions: an array in a pattern gives the exact length', async (t) => {
  refuses(t, [1, 2], [1]);
  refuses(t, Uint8Array.of(1, 2), Uint8Array.of(1));
  t.match([{ a: 'text', b: 2 }, 3], [{ a: /ex/ }, Number]);
  t.match([1, 2], { 0: 1 });
});
