import * as fc from 'fast-check';
import { test } from 'tap';
import { ByteWriter, concatenate } from '../../../actors/codec/bytes.js';
import {
  type Bytes,
  decodeAcquired,
  decodeDeleted,
  decodeFetched,
  decodeGot,
  decodeHolder,
  decodeWaited,
  decodeWasHeld,
  decodeWrite,
  encodeAcquire,
  encodeAppend,
  encodeDelete,
  encodeGet,
  encodeHolder,
  encodeLeave,
  encodeLimitedAppend,
  encodePut,
  encodePutIf,
  encodeRelease,
  encodeRenew,
  encodeWait,
  VALUE_TOO_LARGE,
} from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { LOCK_WAITERS_MAX } from '../../../actors/kv/locks.js';

const bytes = (text: string): Bytes => new TextEncoder().encode(text);
const textOf = (value: Bytes): string => new TextDecoder().decode(value);

function whole(machine: KvMachine): Bytes {
  const state = machine.snapshot();
  return state instanceof Uint8Array ? state : concatenate([...state]);
}

class Table {
  readonly machine: KvMachine;
  timeMicros = 1_000_000;
  #index = 0;

  constructor(machine = new KvMachine()) {
    this.machine = machine;
  }

  do(command: Bytes): Bytes {
    return this.machine.apply(command, { index: ++this.#index, timeMicros: this.timeMicros });
  }

  get(key: string): readonly [string, number] | null {
    const { timeMicros } = this;
    const result = this.machine.read(encodeGet(key), {
      index: 0,
      timeMicros,
      nowMicros: timeMicros,
    });
    const got = decodeGot(result as Bytes);
    return got && [textOf(got.value), got.version];
  }

  holder(name: string, nowMicros = this.timeMicros) {
    const { timeMicros } = this;
    const result = this.machine.read(encodeHolder(name), { index: 0, timeMicros, nowMicros });
    return result && decodeHolder(result);
  }
}

test('kv: put replaces, append extends or creates, and the old value is returned on request', (t) => {
  const table = new Table();
  t.equal(table.get('k'), null);
  t.same(decodeWrite(table.do(encodeAppend('k', bytes('a'), false))), { ok: true, version: 1 });
  t.equal(textOf(decodeFetched(table.do(encodeAppend('k', bytes('b'), true)))), 'a');
  const fetched = table.do(encodeAppend('k', bytes('c'), true));
  for (const it of 'defghij') table.do(encodeAppend('k', bytes(it), false));
  t.equal(textOf(decodeFetched(fetched)), 'ab', 'a result does not change afterwards');
  t.same(table.get('k'), ['abcdefghij', 10]);
  t.same(decodeWrite(table.do(encodePut('k', bytes('new')))), { ok: true, version: 11 });
  t.equal(decodeDeleted(table.do(encodeDelete('k'))), true);
  t.equal(decodeDeleted(table.do(encodeDelete('k'))), false);
  t.equal(textOf(decodeFetched(table.do(encodeAppend('k', bytes('x'), true)))), '');
  t.end();
});

test('kv: a versioned put succeeds only at that version', (t) => {
  const table = new Table();
  const putIf = (value: string, version: number) => {
    return decodeWrite(table.do(encodePutIf('k', bytes(value), version)));
  };
  t.same(putIf('a', 1), { ok: false, error: 'nokey' });
  t.same(putIf('a', 0), { ok: true, version: 1 });
  t.same(putIf('b', 0), { ok: false, error: 'version' });
  t.same(putIf('b', 2), { ok: false, error: 'version' });
  t.same(putIf('b', 1), { ok: true, version: 2 });
  t.same(table.get('k'), ['b', 2]);
  t.end();
});

test('kv: keys and values may be any bytes, and keys may be long', (t) => {
  const table = new Table();
  const keys = ['', 'ключ', 'clé', '\u0000\uffff', '𝄞', 'x'.repeat(10_000)];
  for (const key of keys) table.do(encodePut(key, bytes(`value of ${key}`)));
  const copy = new Table();
  copy.machine.restore(whole(table.machine));
  for (const key of keys) t.same(copy.get(key), [`value of ${key}`, 1], JSON.stringify(key));
  t.same(whole(copy.machine), whole(table.machine));
  t.end();
});

test('kv: an unknown operation returns a result and has no effect', (t) => {
  const table = new Table();
  table.do(encodePut('k', bytes('v')));
  const before = whole(table.machine);
  for (const command of [[], [99], [1], [1, 5, 0, 0, 0, 1], [4, 0, 0, 0, 0, 1]]) {
    t.same(table.do(Uint8Array.from(command)), Uint8Array.of(5), `[${command}]`);
    const context = { index: 0, timeMicros: 1, nowMicros: 1 };
    t.same(table.machine.read(Uint8Array.from(command), context), Uint8Array.of(5));
  }
  t.same(whole(table.machine), before);
  t.end();
});

test('kv: locks expire by log time, and fencing tokens only increase', (t) => {
  const table = new Table();
  const acquire = (owner: string) => decodeAcquired(table.do(encodeAcquire('l', owner, 500)));
  const first = acquire('a');
  t.same(first, { isHeld: true, holder: { token: 1, untilMicros: 1_000_500, owner: 'a' } });
  t.same(acquire('b'), { ...first, isHeld: false });
  table.timeMicros += 400;
  t.equal(decodeWasHeld(table.do(encodeRenew('l', 1, 500))), true);
  table.timeMicros += 400;
  t.equal(acquire('b').isHeld, false, 'it was renewed');
  t.equal(table.machine.dueMicros(), 1_000_900);
  t.equal(table.holder('l', 1_000_900), undefined, 'the log must say that it has ended');
  table.timeMicros += 100;
  t.equal(table.holder('l'), null);
  t.same(acquire('b').holder.token, 2);
  t.equal(decodeWasHeld(table.do(encodeRelease('l', 1))), false, 'not with an old token');
  t.equal(decodeWasHeld(table.do(encodeRenew('l', 1, 500))), false);
  t.equal(decodeWasHeld(table.do(encodeRelease('l', 2))), true);
  t.equal(table.machine.dueMicros(), undefined);
  t.equal(acquire('a').holder.token, 3);
  const copy = new KvMachine();
  copy.restore(whole(table.machine));
  t.same(whole(copy), whole(table.machine));
  t.equal(copy.dueMicros(), table.machine.dueMicros());
  t.end();
});

/** A command on one of a few keys, small or large. */
const command = fc.oneof(
  fc.tuple(fc.nat(5), fc.nat(40)).map(([key, n]) => encodePut(`k${key}`, bytes('p'.repeat(n)))),
  fc.tuple(fc.nat(5), fc.nat(9)).map(([key, n]) => {
    return encodeAppend(`k${key}`, bytes(String(n).repeat(n)), n % 2 === 0);
  }),
  fc.nat(5).map((key) => encodeDelete(`k${key}`)),
);

test('kv: a snapshot is unaffected by commands that are applied while it is written', async (t) => {
  const steps = fc.array(fc.tuple(command, fc.nat(2)), { maxLength: 60 });
  await fc.assert(
    fc.property(steps, fc.nat(20), (all, from) => {
      const table = new Table(new KvMachine({ wholeBytesMax: 0, chunkBytes: 20 }));
      const still = new Table();
      for (const [it] of all.slice(0, from)) {
        table.do(it);
        still.do(it);
      }
      const state = table.machine.snapshot();
      if (state instanceof Uint8Array) {
        t.same(state, whole(still.machine));
        return;
      }
      const chunks: Bytes[] = [];
      const iterator = state[Symbol.iterator]();
      const pull = () => {
        const { done, value } = iterator.next();
        if (done !== true) chunks.push(value);
        return done !== true;
      };
      for (const [it, pulls] of all.slice(from)) {
        table.do(it);
        for (let left = pulls; left > 0; left--) pull();
      }
      while (pull());
      t.same(concatenate(chunks), whole(still.machine));
    }),
    { numRuns: 200 },
  );
});

test('kv: a snapshot is unaffected if the state is replaced while it is written', (t) => {
  const table = new Table(new KvMachine({ wholeBytesMax: 0, chunkBytes: 20 }));
  for (let at = 0; at < 20; at++) table.do(encodePut(`k${at}`, bytes(`value ${at}`)));
  const before = whole(table.machine);
  const iterator = (table.machine.snapshot() as Iterable<Bytes>)[Symbol.iterator]();
  const chunks = [iterator.next().value as Bytes];
  table.machine.restore(whole(new KvMachine()));
  table.do(encodePut('new', bytes('value')));
  for (let it = iterator.next(); it.done !== true; it = iterator.next()) chunks.push(it.value);
  t.same(concatenate(chunks), before);
  t.same(table.get('new'), ['value', 1]);
  t.end();
});

test('kv: reusing chunk buffers does not change the snapshot', (t) => {
  const table = new Table(new KvMachine({ wholeBytesMax: 0, chunkBytes: 100 }));
  for (let at = 0; at < 200; at++) table.do(encodePut(`k${at}`, bytes('v'.repeat(at))));
  const copies: Bytes[] = [];
  const memory = new Set<unknown>();
  const chunks = (table.machine.snapshot() as Iterable<Bytes>)[Symbol.iterator]();
  for (let it = chunks.next(); it.done !== true; it = chunks.next(it.value)) {
    copies.push(it.value.slice());
    memory.add(it.value.buffer);
  }
  t.same(concatenate(copies), whole(table.machine));
  t.ok(copies.length > 100, 'there are many');
  t.ok(memory.size < 10, 'in little memory');
  t.end();
});

test('kv: many deletions preserve the order of the remaining keys', (t) => {
  const table = new Table();
  for (let at = 0; at < 5000; at++) table.do(encodePut(`k${at}`, bytes('v')));
  for (let at = 0; at < 5000; at++) if (at % 10 > 0) table.do(encodeDelete(`k${at}`));
  const copy = new Table();
  for (let at = 0; at < 5000; at += 10) copy.do(encodePut(`k${at}`, bytes('v')));
  t.same(whole(table.machine), whole(copy.machine));
  t.same(table.get('k4990'), ['v', 1]);
  t.equal(table.get('k4991'), null);
  t.end();
});

test("kv: a lock's owner has the same bytes after a restore", async (t) => {
  const owner = '\ufeffme';
  const table = new Table();
  table.do(encodeAcquire('l', owner, 500));
  t.equal(table.holder('l')?.owner, owner);
  const copy = new Table();
  copy.machine.restore(whole(table.machine));
  t.equal(copy.holder('l')?.owner, owner);
  t.same(whole(copy.machine), whole(table.machine));
});

test('kv: a lock without expiry can be held, and survives a snapshot', async (t) => {
  const table = new Table();
  const forever = Number.MAX_SAFE_INTEGER;
  const { isHeld, holder } = decodeAcquired(table.do(encodeAcquire('l', 'me', forever)));
  t.ok(isHeld);
  table.do(encodeRenew('l', holder.token, forever));
  const copy = new KvMachine();
  copy.restore(whole(table.machine));
  t.same(whole(copy), whole(table.machine));
});

/** Whether the waiter now holds the lock `l`. Its place lasts 100 µs, and the lock 1,000 µs. */
function waits(table: Table, ticket: string): boolean {
  const request = { ticket, address: 'a', placeMicros: 100, owner: ticket, ttlMicros: 1000 };
  return decodeWaited(table.do(encodeWait('l', request))).isHeld;
}

test('locks: the queue survives a snapshot, and skips waiters that left or expired', (t) => {
  const before = new Table();
  t.same(
    ['holder', 'left', 'dead', 'alive', 'last'].map((it) => waits(before, it)),
    [true, false, false, false, false],
  );
  const notified: string[] = [];
  const table = new Table(new KvMachine({ notify: ({ ticket }) => notified.push(ticket) }));
  table.machine.restore(whole(before.machine));
  t.same(whole(table.machine), whole(before.machine));

  table.do(encodeRelease('l', 1));
  table.do(encodeLeave('l', 'left'));
  t.same(notified, ['left', 'dead']);
  table.timeMicros += 50;
  t.same([waits(table, 'last'), waits(table, 'alive')], [false, false]);
  t.equal(decodeAcquired(table.do(encodeAcquire('l', 'barging', 10))).isHeld, false);
  t.equal(table.machine.dueMicros(), table.timeMicros + 50, 'the dead waiter is due');
  table.timeMicros += 50;
  t.same([waits(table, 'last'), waits(table, 'alive')], [false, true]);
  t.same(notified.slice(2), ['alive', 'last']);
  t.end();
});

test('locks: a snapshot without waiters has the form of cluster version 1', (t) => {
  const table = new Table();
  table.do(encodeAcquire('l', 'me', 1000));
  waits(table, 'gone');
  table.do(encodeLeave('l', 'gone'));
  const old = new ByteWriter().u8(1).number(1).u32(1);
  old.text('l').number(1).number(1_001_000).text('me').u32(0);
  t.same(whole(table.machine), old.finish());
  t.end();
});

test('locks: a full queue takes no further waiter until there is capacity', (t) => {
  const table = new Table();
  for (let waiter = 0; waiter <= LOCK_WAITERS_MAX(); waiter++) waits(table, String(waiter));
  const full = whole(table.machine);
  waits(table, 'extra');
  t.equal(whole(table.machine).length, full.length);
  table.do(encodeLeave('l', '1'));
  waits(table, 'extra');
  t.ok(whole(table.machine).length > full.length);
  t.end();
});

test('kv: an append beyond its limit has no effect, and an old append has no limit', (t) => {
  const table = new Table();
  const append = (value: string, { isFetching = false } = {}): Bytes =>
    table.do(encodeLimitedAppend('k', bytes(value), { isFetching, bytesMax: 3 }));
  t.same([...append('abcd')], [VALUE_TOO_LARGE]);
  t.equal(table.get('k'), null);
  t.same(decodeWrite(append('ab')), { ok: true, version: 1 });
  t.equal(textOf(decodeFetched(append('c', { isFetching: true }))), 'ab');
  for (const isFetching of [false, true])
    t.same([...append('d', { isFetching })], [VALUE_TOO_LARGE]);
  t.same(table.get('k'), ['abc', 2]);
  t.same(decodeWrite(table.do(encodeAppend('k', bytes('d'), false))), { ok: true, version: 3 });
  t.end();
});
