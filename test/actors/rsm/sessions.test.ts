import { test } from 'tap';
import { ByteReader, ByteWriter } from '../../../actors/codec/bytes.js';
import { type Session, Sessions } from '../../../actors/rsm/sessions.js';

const reply = (text: string) => new TextEncoder().encode(text);
const textOf = (bytes: Uint8Array | undefined) => bytes && new TextDecoder().decode(bytes);

function written(sessions: Sessions): Uint8Array {
  const writer = new ByteWriter();
  sessions.write(writer);
  return writer.finish();
}

function readBack(bytes: Uint8Array, ttlMicros = 1000): Sessions {
  const sessions = new Sessions(ttlMicros);
  sessions.read(new ByteReader(bytes));
  return sessions;
}

test('sessions: replies are kept until the client acknowledges them (thesis §6.3)', (t) => {
  const sessions = new Sessions(1000);
  const id = sessions.open(0);
  const session = sessions.use(id, 1, 0) as Session;
  for (const n of [1, 2, 3, 4]) sessions.keep(session, n, reply(`r${n}`));
  t.same(
    [1, 2, 3, 4, 5].map((n) => textOf(sessions.find(session, n))),
    ['r1', 'r2', 'r3', 'r4', undefined],
  );
  sessions.use(id, 4, 1);
  t.equal(session.first, 4);
  t.same(
    [1, 2, 3].map((n) => sessions.find(session, n)),
    [undefined, undefined, undefined],
  );
  t.equal(textOf(sessions.find(session, 4)), 'r4');
  sessions.use(id, 2, 2);
  t.equal(session.first, 4, 'an old retry does not restore dropped replies');
  t.end();
});

test('sessions: an idle session expires by log time', (t) => {
  const sessions = new Sessions(1600);
  const [a, b] = [sessions.open(0), sessions.open(0)];
  sessions.use(a, 1, 1000);
  sessions.expire(1599);
  t.equal(sessions.size, 2);
  sessions.expire(1700);
  t.equal(sessions.use(b, 1, 1700), undefined);
  t.ok(sessions.use(a, 1, 1700));
  t.not(sessions.open(1700), b, 'a number is never given twice');
  t.end();
});

test('sessions: equal tables encode to equal bytes, regardless of their history (S18)', (t) => {
  const first = new Sessions(1000);
  const id = first.open(0);
  const session = first.use(id, 1, 0) as Session;
  for (const n of [1, 3, 2]) first.keep(session, n, reply(`r${n}`));
  const restored = readBack(written(first));
  t.same(written(restored), written(first));
  for (const table of [first, restored]) {
    const same = table.use(id, 2, 5) as Session;
    table.keep(same, 4, reply('r4'));
    t.equal(textOf(table.find(same, 3)), 'r3');
  }
  t.same(written(restored), written(first));
  t.end();
});
