/** The rules for lock queues, notifications, shortages, memory use and restored backups. */

import assert from 'node:assert/strict';
import { test } from 'tap';
import { CLIENTS, clientAddress } from '../../../actors/client-address.js';
import { stringOf } from '../../../actors/codec/byte-strings.js';
import {
  decodeAcquired,
  decodeDeleted,
  decodeFetched,
  decodeGot,
  decodeShortageResult,
  decodeWaited,
  decodeWasHeld,
  decodeWrite,
  encodeAcquire,
  encodeAppend,
  encodeDelete,
  encodeGet,
  encodeLeave,
  encodeLimitedAppend,
  encodePut,
  encodePutIf,
  encodeRelease,
  encodeRenew,
  encodeWait,
  OK,
} from '../../../actors/kv/commands.js';
import { ItemTable } from '../../../actors/kv/item-table.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { LockNotifier } from '../../../actors/kv/lock-notifier.js';
import type { RouterPort } from '../../../actors/ports.js';
import { SCARCE_RESOURCES, type Shortage } from '../../../actors/rsm/shortage.js';
import { withLimitValues } from '../../limit-values.js';

const bytes = (length: number) => new Uint8Array(length).fill(length);

/** A state machine whose clock starts at 1,000 µs. The default lock is `l`. */
class Store {
  timeMicros = 1000;
  shortage: Shortage | undefined;
  readonly notified: string[] = [];
  readonly machine = new KvMachine({ notify: ({ ticket }) => this.notified.push(ticket) });

  /** Also checks the cached sizes and deadline, which a restored replica computes anew. */
  apply(command: Uint8Array): Uint8Array {
    const { timeMicros, shortage, machine } = this;
    const result = machine.apply(command, { index: 1, timeMicros, ...(shortage && { shortage }) });
    const replica = new KvMachine();
    replica.restore(this.snapshot());
    assert.deepEqual(machine.memoryUse(), replica.memoryUse());
    assert.equal(machine.dueMicros(), replica.dueMicros());
    return result;
  }

  at(timeMicros: number): this {
    this.timeMicros = timeMicros;
    this.machine.advance({ index: 1, timeMicros });
    return this;
  }

  snapshot(): Uint8Array {
    return this.machine.snapshot() as Uint8Array;
  }

  acquire(ttlMicros: number, name = 'l') {
    return decodeAcquired(this.apply(encodeAcquire(name, 'me', ttlMicros)));
  }

  wait(ticket: string, placeMicros = 100) {
    return decodeWaited(this.apply(waitCommand(ticket, placeMicros)));
  }

  get(key: string) {
    return decodeGot(this.apply(encodeGet(key)));
  }
}

function waitCommand(ticket: string, placeMicros = 100, name = 'l'): Uint8Array {
  return encodeWait(name, { ticket, address: 'host', placeMicros, owner: ticket, ttlMicros: 500 });
}

test('only the first waiter learns when the lock expires, and is notified then', async (t) => {
  const store = new Store();
  store.acquire(80, 'other');
  store.acquire(50);
  t.strictSame(store.at(1010).wait('x'), { isHeld: false, expiresInMicros: 40 });
  t.strictSame(store.wait('y'), { isHeld: false, expiresInMicros: 0 });
  t.strictSame(store.at(1049).notified, []);
  t.strictSame(store.at(1050).notified, ['x']);
  t.equal(store.machine.dueMicros(), 1080);
  const reserved = { token: 0, untilMicros: 0, owner: '' };
  t.strictSame(store.acquire(50), { isHeld: false, holder: reserved });
  t.strictSame(store.wait('x'), {
    isHeld: true,
    holder: { token: 3, untilMicros: 1550, owner: 'x' },
  });
});

test('a waiter renews its place even in a full queue', async (t) => {
  const store = new Store();
  store.acquire(500);
  withLimitValues({ 'kv.lockWaiters': 2 }, () => {
    for (const ticket of 'xyz') store.wait(ticket, ticket === 'z' ? 400 : 100);
    store.at(1050).wait('x');
  });
  t.equal(store.machine.dueMicros(), 1150);
  t.strictSame(store.at(1150).notified, [], 'y has expired, and z had no place');
  t.equal(store.machine.dueMicros(), 1500);
});

test('a waiter that leaves wakes the next one only if it was first', async (t) => {
  const store = new Store();
  for (const ticket of 'wxyz') store.wait(ticket);
  for (const ticket of ['y', 'unknown', 'x', 'z']) {
    t.strictSame([...store.apply(encodeLeave('l', ticket))], [OK]);
  }
  t.strictSame(store.notified, ['z']);
  store.apply(encodeRelease('l', 1));
  t.strictSame(store.machine.memoryUse(), new KvMachine().memoryUse());
  t.equal(store.acquire(50).isHeld, true);
});

test('a renewal never shortens a lock, and does not revive an expired one', async (t) => {
  const store = new Store();
  store.acquire(50);
  t.equal(decodeWasHeld(store.apply(encodeRenew('l', 1, 10))), true);
  t.equal(store.machine.dueMicros(), 1050);
  t.equal(decodeWasHeld(store.at(1050).apply(encodeRenew('l', 1, 10))), false);
  t.equal(decodeWasHeld(store.apply(encodeRelease('l', 1))), false);
});

test('a shortage refuses every write of a value, but no read or delete', async (t) => {
  const store = new Store();
  const value = bytes(1);
  store.apply(encodePut('k', value));
  const appends = [false, true].flatMap((isFetching) => [
    encodeAppend('k', value, isFetching),
    encodeLimitedAppend('k', value, { isFetching, bytesMax: 9 }),
  ]);
  for (const resource of SCARCE_RESOURCES) {
    store.shortage = { resource, isSevere: false };
    for (const write of [encodePut('k', value), encodePutIf('k', value, 1), ...appends]) {
      t.equal(decodeShortageResult(store.apply(write)), resource);
    }
  }
  t.strictSame(store.get('k'), { value, version: 1 });
  t.equal(decodeShortageResult(store.apply(encodeDelete('k'))), undefined);
  t.equal(store.get('k'), null);
});

test('during a shortage, locks grow only to their allowance, and waiters stay', async (t) => {
  const store = new Store();
  const refusal = (command: Uint8Array) =>
    withLimitValues({ 'kv.lockAllowanceBytes': 490 }, () =>
      decodeShortageResult(store.apply(command)),
    );
  store.shortage = { resource: 'disk', isSevere: false };
  // The holder takes 162 bytes, and the waiter 166.
  for (const ticket of 'wx') t.equal(refusal(waitCommand(ticket)), undefined);
  t.equal(refusal(encodeAcquire('m', 'yy', 50)), 'disk');
  t.equal(refusal(encodeAcquire('m', 'y', 50)), undefined);
  t.equal(refusal(waitCommand('x')), undefined);
  const growing = [waitCommand('z'), waitCommand('x', 100, 'm'), encodeAcquire('n', 'z', 50)];
  t.strictSame(growing.map(refusal), ['disk', 'disk', 'disk']);
  store.shortage = undefined;
  t.strictSame(growing.map(refusal), [undefined, undefined, undefined]);
});

test('values and locks count as memory', async (t) => {
  const store = new Store();
  for (const [at, length] of [8, 6, 8, 9, 2, 0].entries()) {
    const command = encodePut('key', bytes(length));
    store.apply(command);
    command.fill(0);
    t.strictSame(store.get('key'), { value: bytes(length), version: at + 1 });
    t.hasStrict(store.machine.memoryUse(), { keys: 1, bufferBytes: 19 + length });
  }
  store.apply(encodeAppend('key', bytes(5), false));
  const { heapBytes, bufferBytes } = store.machine.memoryUse();
  t.equal(bufferBytes, 24);
  store.acquire(50);
  t.equal(store.machine.memoryUse().heapBytes, heapBytes + 163);
  store.at(1050).apply(encodeDelete('key'));
  t.strictSame(store.machine.memoryUse(), new KvMachine().memoryUse());
});

test('after a restore from a backup, versions and tokens exceed the floor', async (t) => {
  const backup = new Store();
  backup.apply(encodePut('old', bytes(1)));
  backup.acquire(50);
  backup.machine.raiseVersions(100);
  backup.machine.raiseVersions(10);
  const store = new Store();
  const snapshot = backup.snapshot();
  store.machine.restore(snapshot);
  snapshot.fill(0);
  t.equal(store.machine.versionFloor, 100);
  t.strictSame(store.get('old'), { value: bytes(1), version: 102 });
  t.strictSame(decodeWrite(store.apply(encodePutIf('new', bytes(1), 0))), {
    ok: true,
    version: 101,
  });
  t.strictSame(
    ['l', 'm'].map((name) => store.acquire(50, name).holder.token),
    [1, 101],
  );
});

test('a restore replaces the whole state, and rejects an invalid snapshot', async (t) => {
  const store = new Store();
  const empty = store.snapshot();
  store.apply(encodePut('k', bytes(1)));
  for (const ticket of 'xy') store.wait(ticket);
  store.machine.raiseVersions(100);
  const full = store.snapshot();
  store.machine.restore(empty);
  t.strictSame(store.snapshot(), empty);
  t.strictSame(store.machine.memoryUse(), new KvMachine().memoryUse());
  t.equal(store.machine.dueMicros(), undefined);
  t.throws(() => store.machine.restore(empty.with(0, 8)), /unsupported snapshot version 8/);
  t.throws(() => store.machine.restore(full.subarray(0, -1)));
});

test('an abandoned snapshot releases its frozen items', async (t) => {
  const machine = new KvMachine({ wholeBytesMax: 0 });
  machine.apply(encodePut('k', bytes(1)), { index: 1, timeMicros: 1 });
  const freezes = t.capture(ItemTable.prototype, 'freeze', ItemTable.prototype.freeze);
  machine.snapshot()[Symbol.iterator]().return?.();
  const [call] = freezes();
  t.equal(call && 'returned' in call && call.returned.next().done, true);
});

test('the result of a read command has its own buffer, which a session may retain', async (t) => {
  const store = new Store();
  store.apply(encodePut('k', bytes(100)));
  const result = store.apply(encodeGet('k'));
  t.equal(result.buffer.byteLength, result.length);
});

test('the result of an unknown command is never decoded as an outcome', async (t) => {
  const result = new Store().apply(encodeGet('k').with(0, 99));
  t.equal(decodeShortageResult(result), undefined);
  for (const decode of [
    decodeWrite,
    decodeFetched,
    decodeDeleted,
    decodeGot,
    decodeAcquired,
    decodeWaited,
    decodeWasHeld,
  ]) {
    t.throws(() => decode(result), /unexpected result status 5/, decode.name);
  }
});

test('only a leader sends notifications, each once, and remote ones through a relay', async (t) => {
  const notifier = new LockNotifier();
  const sent: string[] = [];
  const router: RouterPort = {
    send: ({ to, kind, payload }) => {
      sent.push(`${kind} to ${to}: ${stringOf(payload as Uint8Array)}`);
    },
  };
  notifier.begin(router);
  const notify = (ticket: string, address = 'host') =>
    notifier.notify({ ticket, address, untilMicros: 0 });
  const remote = clientAddress('caller', '1');
  notify('as a follower');
  notifier.startPublishing();
  notify('x');
  notifier.flush();
  notifier.quietly(() => notify('y', remote));
  notifier.flush();
  notify('before stepping down');
  notifier.stopPublishing();
  notify('after stepping down');
  notifier.flush();
  t.strictSame(sent, ['lockWake to host: x', `lockWake to ${CLIENTS}: ${remote} y`]);
  t.equal(notifier.take(), false, 'it consumes no input');
});
