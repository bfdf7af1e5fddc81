import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'tap';
import { ReplyReader } from '../../../src/services/redis/protocol/reply-reader.js';
import { inPieces } from '../../pieces.js';

/** Line ends, multi-byte characters and what begins replies, also within values. */
const text = fc
  .array(fc.constantFrom('a', 'é', '😀', '\r', '\n', '\r\n', '$3\r\n', '*2\r\n', '-', ''), {
    maxLength: 6,
  })
  .map((parts) => parts.join(''));
const line = fc.constantFrom('', 'OK', '12', 'é', 'ERR no \r such');
const bulk = (type: string) => (value: string) => {
  return `${type}${Buffer.byteLength(value)}\r\n${value}\r\n`;
};

const { reply } = fc.letrec<{ reply: string; list: string; map: string }>((tie) => ({
  reply: fc.oneof(
    { maxDepth: 3 },
    fc.tuple(fc.constantFrom('+', '-', ':', '_', '#', ','), line).map((it) => `${it.join('')}\r\n`),
    text.map(bulk('$')),
    text.map(bulk('=')),
    fc.constantFrom('$-1\r\n', '*-1\r\n', '*0\r\n'),
    tie('list'),
    tie('map'),
  ),
  list: fc.array(tie('reply'), { maxLength: 4 }).map((all) => `*${all.length}\r\n${all.join('')}`),
  map: fc
    .array(fc.tuple(tie('reply'), tie('reply')), { maxLength: 2 })
    .map((all) => `%${all.length}\r\n${all.flat().join('')}`),
}));

test('reply reader: replies come out whole and in order, wherever the stream was cut', async () => {
  await fc.assert(
    fc.property(
      fc.array(reply, { maxLength: 30 }),
      fc.iterator(fc.nat(40), { minLength: Infinity }),
      (sent, cuts) => {
        const reader = new ReplyReader();
        const got: string[] = [];
        for (const piece of inPieces(Buffer.from(sent.join('')), cuts)) {
          reader.push(piece);
          // The consumer may read late, and does not always take every reply.
          for (let left = cuts.next().value as number; left > 0; left--) {
            const next = reader.next();
            if (next === undefined) break;
            got.push(next.toString());
          }
        }
        for (let next = reader.next(); next !== undefined; next = reader.next()) {
          got.push(next.toString());
        }
        assert.deepEqual(got, sent);
      },
    ),
    { seed: 1, numRuns: 500 },
  );
});

test('reply reader: invalid RESP is rejected', (t) => {
  for (const said of ['HTTP/1.1 400 Bad Request\r\n', '\r\n', '$x\r\n', '*1\r\nx']) {
    const reader = new ReplyReader();
    reader.push(Buffer.from(said));
    t.throws(() => reader.next(), { code: 'INPUT' }, JSON.stringify(said));
  }
  t.end();
});
