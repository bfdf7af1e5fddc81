import { test } from 'tap';
import { ByteReader, ByteWriter } from '../../../actors/codec/bytes.js';
import { type Session, Sessions } from '../../../actors/rsm/sessions.js';

const REPLY = new Uint8Array(10 * 2 ** 20);

/** Opens a session with `count` cached replies. `random` makes it a remote client's. */
function fill(sessions: Sessions, count: number, random?: number): Session {
  const session = sessions.use(sessions.open(0, random), 1, 0) as Session;
  for (let sequence = 1; sequence <= count; sequence++) sessions.keep(session, sequence, REPLY);
  return session;
}

test("session limits: the clients' oldest replies are dropped and cannot run again", async (t) => {
  const sessions = new Sessions(10);
  const all = [fill(sessions, 9), fill(sessions, 3, 0), fill(sessions, 3, 0), fill(sessions, 1, 0)];
  t.same(
    all.map((it) => sessions.find(it, 1) !== undefined),
    [true, false, true, true],
  );
  t.same(
    all.map((it) => it.first),
    [1, 4, 1, 1],
  );
  t.equal(fill(sessions, 100, 0).first, 99);
});

test('session limits: acknowledged and expired replies do not count, but restored ones do', async (t) => {
  const sessions = new Sessions(10);
  fill(sessions, 6, 0);
  sessions.expire(10);
  const id = sessions.open(0, 0);
  for (let sequence = 2; sequence <= 20; sequence++) {
    sessions.keep(sessions.use(id, sequence - 1, 0) as Session, sequence, REPLY);
  }
  const writer = new ByteWriter();
  sessions.write(writer);
  sessions.read(new ByteReader(writer.finish()));
  const restored = sessions.use(id, 1, 0);
  fill(sessions, 4, 0);
  t.equal(restored?.first, 19);
  fill(sessions, 1, 0);
  t.equal(restored?.first, 21);
});

test("session limits: clients cannot open endless sessions, or displace a server's", async (t) => {
  const sessions = new Sessions(10);
  const own = sessions.open(0);
  for (let count = 0; count < 66_000; count++) sessions.open(0, 0);
  t.equal(sessions.size, 1 + 65_536);
  t.ok(sessions.use(own, 1, 0));
});
