import * as fc from 'fast-check';
import { test } from 'tap';
import {
  type ProtocolVersion,
  ReplyWriter,
} from '../../../src/services/redis/protocol/reply-writer.js';
import type { Reply } from '../../../src/services/redis/store/reply.js';

function written(reply: Reply, version: ProtocolVersion): string {
  const writer = new ReplyWriter();
  writer.write(reply, version);
  return Buffer.from(writer.take()).toString('latin1');
}

const bulk = (text: string): Uint8Array => new TextEncoder().encode(text);

test('replies: each kind in RESP2 and in RESP3', (t) => {
  const nested = '*3\r\n:1\r\n*1\r\n$1\r\nx\r\n';
  const cases: readonly (readonly [Reply, string, string?])[] = [
    [0, ':0\r\n'],
    [-7, ':-7\r\n'],
    [9_223_372_036_854_775_807n, ':9223372036854775807\r\n'],
    [bulk('a\r\nb'), '$4\r\na\r\nb\r\n'],
    [bulk(''), '$0\r\n\r\n'],
    ['OK', '+OK\r\n'],
    [null, '$-1\r\n', '_\r\n'],
    [[1, [bulk('x')], null], `${nested}$-1\r\n`, `${nested}_\r\n`],
    [[], '*0\r\n'],
    [{ error: 'ERR no' }, '-ERR no\r\n'],
    [{ map: [['a', 1]] }, '*2\r\n+a\r\n:1\r\n', '%1\r\n+a\r\n:1\r\n'],
    [{ set: [1, 2] }, '*2\r\n:1\r\n:2\r\n', '~2\r\n:1\r\n:2\r\n'],
    [{ double: 1.5 }, '$3\r\n1.5\r\n', ',1.5\r\n'],
    [{ double: Number.NEGATIVE_INFINITY }, '$4\r\n-inf\r\n', ',-inf\r\n'],
    [{ verbatim: 'é' }, '$2\r\n\xc3\xa9\r\n', '=6\r\ntxt:\xc3\xa9\r\n'],
  ];
  for (const [reply, two, three = two] of cases) {
    t.equal(written(reply, 2), two);
    t.equal(written(reply, 3), three);
  }
  t.end();
});

test('replies: an error stays one frame, whatever input it quotes', (t) => {
  const reply = { error: "ERR unknown command 'a\r\n+OK\r\n\0\xff'" };
  t.equal(written(reply, 2), "-ERR unknown command 'a  +OK   \xff'\r\n");
  t.end();
});

test('replies: a writer grows, returns its bytes, and resets', async (t) => {
  const writer = new ReplyWriter();
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 9000 }), { maxLength: 12 }), (values) => {
      for (const value of values) writer.write(value, 2);
      writer.writeNullArray(2);
      const expected = values.map((value) =>
        Buffer.concat([Buffer.from(`$${value.byteLength}\r\n`), value, Buffer.from('\r\n')]),
      );
      const taken = Buffer.from(writer.take());
      t.ok(taken.equals(Buffer.concat([...expected, Buffer.from('*-1\r\n')])));
      t.equal(writer.sizeBytes, 0);
    }),
    { numRuns: 100 },
  );
  writer.write(new Uint8Array(3_000_000), 3);
  const first = writer.take();
  writer.writeNullArray(3);
  t.equal(first.byteLength, '$3000000\r\n\r\n'.length + 3_000_000);
  t.equal(Buffer.from(writer.take()).toString(), '_\r\n');
});
