/** Kept keys and locks that renew themselves, with a clock and a network that the test controls. */
import { test } from 'tap';
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { NOT_A_COMMAND } from '../../../../actors/kv/commands.js';
import type { Done, Outcome, RequestKind } from '../../../../actors/rsm/requests.js';
import { Clerk } from '../../../../src/services/kv/clerk.js';
import type { RenewingLock } from '../../../../src/services/kv/lock.js';
import { LockHub } from '../../../../src/services/kv/lock-session.js';
import { THREAD_RUNTIME } from '../../../../src/services/kv/thread-runtime.js';
import { BaseClient, type Pending } from '../../../../src/store/clients/base-client.js';
import { ShardDriver } from '../../../actors/kv/shard-driver.js';
import { ManualLoop } from '../../../store/clients/manual-loop.js';

interface Request extends Pending {
  readonly kind: RequestKind;
  readonly bytes: Uint8Array;
  end(outcome: Outcome): void;
}

/** A store with one shard. A request waits for as long as its kind is `blocked`. */
class TestStore extends BaseClient<Request> {
  readonly shard = new ShardDriver();
  readonly loop = new ManualLoop();
  readonly waiting = new Set<Request>();
  readonly locks: LockHub;
  readonly clerk: Clerk;
  blocked: readonly RequestKind[] = [];
  putCount = 0;

  constructor(prepareSpare?: () => Promise<void>) {
    super();
    const { loop } = this;
    const runtime = {
      ...THREAD_RUNTIME,
      loop,
      elapsedMs: loop.elapsedMs,
      suspendedMs: () => 0,
      onResume: () => () => {},
    };
    const router = { shards: 1, shard: () => this, of: () => this, close() {} };
    this.locks = new LockHub(runtime, undefined, prepareSpare);
    this.clerk = new Clerk(router, {}, { runtime, locks: this.locks });
    loop.every(10, () => {
      this.shard.pass(10_000);
      for (const request of [...this.waiting]) this.#offer(request);
    });
  }

  get entry() {
    const [record] = this.shard.page({ type: 'get', keys: ['k'] }).records;
    return record && { value: stringOf(record.value), revision: record.revision };
  }

  requestWithin(kind: RequestKind, bytes: Uint8Array, ms: number | undefined, done: Done): Request {
    const timer = this.loop.after(ms ?? Infinity, () => this.giveUp(request));
    const end = (outcome: Outcome): void => {
      this.loop.cancel(timer);
      request.isOver = true;
      if (this.waiting.delete(request)) done(outcome);
    };
    const request = { kind, bytes, end, isOver: false };
    this.waiting.add(request);
    this.#offer(request);
    return request;
  }

  giveUp(request: Request): void {
    request.end({ ok: false, error: 'timeout', isUnknown: true });
  }

  pass(ms: number, blocked: readonly RequestKind[] = []): void {
    this.blocked = blocked;
    this.loop.advance(ms);
  }

  /** Like `pass`, but runs the callbacks of promises in between. */
  async passSlowly(ms: number, blocked: readonly RequestKind[] = []): Promise<void> {
    for (let left = ms; left > 0; left -= 500) {
      this.pass(500, blocked);
      await new Promise(setImmediate);
    }
  }

  #offer({ kind, bytes, end }: Request): void {
    if (this.blocked.includes(kind)) return;
    if (kind === 'once') this.putCount++;
    end({ ok: true, result: this.shard.apply(bytes), isRepeated: false });
  }
}

const OUTAGE = ['plain', 'once'] as const;
const DELETE = { type: 'atomic', checks: [], puts: [], deletes: ['k'] } as const;

async function start(options: object = {}) {
  const store = new TestStore();
  const value = Buffer.from('mine');
  const kept = await store.clerk.keepAlive('k', value, { ttlMs: 1000, ...options });
  value.fill(0);
  return { store, kept };
}

/** The store has answered a renewal after an outage, and the owner's put is in flight. */
async function startPutting() {
  const { store, kept } = await start();
  store.pass(3000, OUTAGE);
  store.pass(1000, ['once']);
  return { store, kept, put: [...store.waiting][0] as Request };
}

test('restore: after each outage, the key has a new signal and a new revision', async (t) => {
  const { store, kept } = await start();
  for (const ms of [1500, 60_000]) {
    const { signal, revision } = kept;
    store.pass(ms, OUTAGE);
    t.same([kept.signal.aborted, store.entry], [true, undefined]);
    store.pass(5000);
    t.same(store.entry, { value: 'mine', revision: kept.revision });
    t.same([signal.aborted, kept.signal.aborted, kept.revision > revision], [true, false, true]);
  }
  await kept.close();
  t.same([kept.signal.aborted, store.entry, store.putCount], [true, undefined, 3]);
  t.equal(store.loop.timers.length, 1, "only the store's timer is left");
});

test('keepAlive: an abort during the wait for a spare still returns the held key', async (t) => {
  const abort = new AbortController();
  const store = new TestStore(() => new Promise(() => setImmediate(() => abort.abort())));
  const kept = await store.clerk.keepAlive('k', 'mine', { ttlMs: 1000, signal: abort.signal });
  store.pass(5000);
  t.same([abort.signal.aborted, store.entry?.revision], [true, kept.revision]);
  await kept.close();
  t.equal(store.entry, undefined);
});

test('restore: it is on by default, except with ifMissing, and must be a boolean', async (t) => {
  for (const [options, isRestored] of [
    [{ ifMissing: false }, true],
    [{ restore: false }, false],
    [{ ifMissing: true }, false],
    [{ ifMissing: true, restore: true }, true],
  ] as const) {
    const { store } = await start(options);
    store.pass(3000, OUTAGE);
    store.pass(5000);
    t.equal(store.entry !== undefined, isRestored, JSON.stringify(options));
  }
  await t.rejects(start({ restore: 'no' }), { code: 'USAGE' });
});

test('restore: a key that has outlasted its signal is kept without a write', async (t) => {
  const { store, kept } = await start();
  const { entry } = store;
  store.pass(900, OUTAGE);
  t.ok(kept.signal.aborted);
  store.pass(5000);
  t.same([kept.signal.aborted, store.entry], [false, entry]);
});

test('restore: a deletion is final if a renewal finds it within the TTL', async (t) => {
  for (const outageMs of [0, 900]) {
    const { store, kept } = await start();
    store.shard.apply(DELETE);
    store.pass(outageMs, OUTAGE);
    store.pass(5000);
    t.same([kept.signal.aborted, store.entry], [true, undefined]);
  }
});

test("restore: another owner's key ends the attempts", async (t) => {
  const { store, kept } = await startPutting();
  store.shard.put('k', 'theirs');
  store.pass(5000);
  t.equal(store.entry?.value, 'theirs');
  store.shard.apply(DELETE);
  store.pass(5000);
  t.same([kept.signal.aborted, store.entry], [true, undefined]);
});

test('restore: nothing is put after the key, its clerk or its store has closed', async (t) => {
  for (const closed of ['key', 'clerk', 'store']) {
    for (let outageMs = 0; outageMs < 3000; outageMs += 400) {
      const { store, kept } = await start();
      store.pass(outageMs, OUTAGE);
      if (closed === 'store') store.notifyClosed();
      else void (closed === 'key' ? kept : store.clerk).close();
      store.pass(5000);
      t.same([kept.signal.aborted, store.putCount, store.loop.timers.length], [true, 1, 1]);
    }
  }
});

test('restore: close deletes the key of a put in flight, or gives that put up', async (t) => {
  for (const outageMs of [0, 2100]) {
    const { store, kept } = await startPutting();
    const closed = kept.close();
    store.pass(outageMs, OUTAGE);
    store.pass(10);
    await closed;
    t.same([kept.signal.aborted, store.entry, store.waiting.size], [true, undefined, 0]);
  }
});

test('restore: it outlasts a put that is late, is refused, or loses its result', async (t) => {
  for (const fault of ['late', 'refused', 'lost']) {
    const { store, kept, put } = await startPutting();
    const result =
      fault === 'refused' ? Uint8Array.of(NOT_A_COMMAND) : store.shard.apply(put.bytes);
    if (fault === 'late') store.pass(3000, OUTAGE);
    if (fault === 'lost') put.end({ ok: false, error: 'expired', isUnknown: true });
    else put.end({ ok: true, result, isRepeated: false });
    t.ok(kept.signal.aborted);
    store.pass(5000);
    t.same([kept.signal.aborted, store.entry?.revision], [false, kept.revision], fault);
  }
});

test('a kept key and any lock count as a lease until they end', async (t) => {
  const { store, kept } = await start();
  t.ok(store.locks.hasLiveClaim);
  await kept.close();
  t.notOk(store.locks.hasLiveClaim);
  await store.clerk.lock('l').tryAcquire({ ttlMs: 1000, releaseOnClose: false });
  // The attempt is a claim too, until its promise callbacks have run.
  await new Promise(setImmediate);
  t.ok(store.locks.hasLiveClaim);
  store.pass(2000);
  t.notOk(store.locks.hasLiveClaim);
});

const isHeld = async (store: TestStore): Promise<boolean> => {
  const other = await store.clerk.lock('l').tryAcquire({ ttlMs: 1 });
  await other?.release();
  return other === undefined;
};

test('lock: without ttlMs, it is held until its holder releases it', async (t) => {
  for (const method of ['acquire', 'tryAcquire'] as const) {
    const store = new TestStore();
    const held = (await store.clerk.lock('l')[method]()) as RenewingLock;
    await store.passSlowly(30_000);
    await store.passSlowly(4000, OUTAGE);
    await store.passSlowly(1000);
    t.same([await isHeld(store), held.signal.aborted], [true, false], method);
    t.ok(held.untilMs > store.loop.elapsedMs());
    t.ok(await held.release({ signal: held.signal }), 'its own signal does not abort the release');
    t.same([await isHeld(store), held.signal.aborted], [false, true]);
    t.equal(store.loop.timers.length, 1, "only the store's timer is left");
  }
});

test('lock: with ttlMs, it expires unless its holder renews it', async (t) => {
  const store = new TestStore();
  await store.clerk.lock('l').acquire({ ttlMs: 10_000 });
  await store.passSlowly(10_500);
  t.equal(await isHeld(store), false);
});

test('lock: in an outage, its signal aborts first, and it then lasts until untilMs', async (t) => {
  const store = new TestStore();
  const held = await store.clerk.lock('l').acquire();
  await store.passSlowly(8500, OUTAGE);
  t.match(held.signal.reason, { message: /^the lock 'l' is no longer held: .* not renewed in/ });
  await store.passSlowly(500);
  t.equal(await isHeld(store), true, 'a late renewal does not release it under its holder');
  await store.passSlowly(11_000);
  t.same([await isHeld(store), held.untilMs < store.loop.elapsedMs()], [false, true]);
});

test('lock: a grant that arrives late is renewed before its use', async (t) => {
  const store = new TestStore();
  store.pass(0, OUTAGE);
  const acquired = store.clerk.lock('l').acquire();
  await store.passSlowly(20_000, OUTAGE);
  await store.passSlowly(500);
  const held = await acquired;
  await store.passSlowly(20_000);
  t.same([await isHeld(store), held.signal.aborted], [true, false]);
});

test('lock: closing its clerk aborts its signal, and ends the renewals', async (t) => {
  const store = new TestStore();
  const held = await store.clerk.lock('l').acquire({ releaseOnClose: false });
  await store.clerk.close();
  t.match(held.signal.reason, { message: /its clerk was closed/ });
  t.equal(store.loop.timers.length, 1);
});
