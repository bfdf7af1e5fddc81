/** The copy of a user's context that the visualizer shows. */
import { test } from 'tap';
import { readableCopy } from '../../../src/runtime/trace/readable-copy.js';
import { TRACE_LIMITS } from '../../../src/runtime/trace/trace-file.js';
import { valueText } from '../../../src/tools/system-sim/words.js';

test('every value that a message can carry is readable as JSON', async (t) => {
  const loop: Record<string, unknown> = {};
  loop['self'] = loop;
  const cases: readonly (readonly [value: unknown, copy: unknown])[] = [
    [new Date(0), '1970-01-01T00:00:00.000Z'],
    [new Date(Number.NaN), 'Invalid Date'],
    [/a+/g, '/a+/g'],
    [new RangeError('full'), 'RangeError: full'],
    [
      Object.assign(new Error('no', { cause: 1 }), { code: 'X' }),
      { error: 'Error: no', code: 'X', cause: 1 },
    ],
    [new Uint8Array([1, 2]).buffer, 'ArrayBuffer(2) [1, 2]'],
    [new DataView(new Uint8Array([1, 2]).buffer, 1), 'DataView(1) [2]'],
    [new Float64Array([1.5]), 'Float64Array(1) [1.5]'],
    [new Map([['a', new Set([1n])]]), { a: ['1n'] }],
    [new Map([[{ id: 1 }, 2]]), [[{ id: 1 }, 2]]],
    [Object(7), '7'],
    [
      [Number.NaN, undefined, null],
      ['NaN', 'undefined', null],
    ],
    [loop, { self: 'a cycle' }],
    [new WeakMap(), 'WeakMap'],
    [
      Object.defineProperty({}, 'x', { enumerable: true, get: () => JSON.parse('') }),
      'unreadable: Unexpected end of JSON input',
    ],
  ];
  for (const [value, copy] of cases) t.same(readableCopy({ value }), { value: copy });
  t.equal(valueText({ pattern: /a+/g }), '{pattern: /a+/g}', 'also in a story');
});

test('a large value is cut, and its neighbours stay at each level', async (t) => {
  const rows = Array.from({ length: 20_000 }, (_, id) => ({ id, text: '\0'.repeat(500) }));
  const index = Object.fromEntries(rows.map((row) => [row.id, rows]));
  const context = { first: 1, nested: { rows, index, count: 2 }, rows, last: 3 };
  const copy = readableCopy(context) as typeof context;
  t.same([copy.first, copy.nested.count, copy.last, copy.rows[1]?.id], [1, 2, 3, 1]);
  t.match(copy.rows.at(-1), /^… 19\d+ more$/);
  t.ok(JSON.stringify(copy).length < TRACE_LIMITS.lineChars);
});
