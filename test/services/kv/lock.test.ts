/** A caller that stops waiting for a lock does not hold it, and leaves little state behind. */
import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { type Test, test } from 'tap';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import type { Done, RequestKind } from '../../../actors/rsm/requests.js';
import { performance } from '../../../src/runtime/support/timers.js';
import { Clerk } from '../../../src/services/kv/clerk.js';
import { Election, Leadership } from '../../../src/services/kv/election.js';
import { Lock, type LockContext } from '../../../src/services/kv/lock.js';
import { LockHub, LockSession } from '../../../src/services/kv/lock-session.js';
import { THREAD_RUNTIME } from '../../../src/services/kv/thread-runtime.js';
import { BaseClient } from '../../../src/store/clients/base-client.js';

interface Asked {
  isOver: boolean;
  readonly kind: RequestKind;
  readonly bytes: Uint8Array;
  readonly done: Done;
}

/** A store without a majority: it executes all that was sent when it heals, given up or not. */
class CutStore extends BaseClient<Asked> {
  readonly sent: Asked[] = [];
  readonly #hub = new LockHub(THREAD_RUNTIME);
  readonly #machine = new KvMachine({ notify: ({ ticket }) => this.#hub.wake(ticket) });
  #index = 0;
  #isCut = false;
  #onSent = (): void => {};

  requestWithin(kind: RequestKind, bytes: Uint8Array, ms: number | undefined, done: Done): Asked {
    const asked = { isOver: false, kind, bytes, done };
    if (this.#isCut) this.sent.push(asked);
    else this.#execute(asked);
    if (this.#isCut && ms !== undefined) setTimeout(() => asked.isOver || this.giveUp(asked), ms);
    this.#onSent();
    return asked;
  }

  giveUp(asked: Asked): void {
    asked.isOver = true;
    asked.done({ ok: false, error: 'timeout', isUnknown: true });
  }

  context(timeoutMs?: number): LockContext {
    const session = new LockSession(this.#hub);
    const watch = () => assert.fail();
    return { client: this, storeClient: this, session, runtime: THREAD_RUNTIME, timeoutMs, watch };
  }

  clerk(): Clerk {
    const router = { of: () => this, shards: 1, shard: () => this, close: () => {} };
    return new Clerk(router, {}, { runtime: THREAD_RUNTIME, locks: this.#hub });
  }

  nextSent(): Promise<void> {
    return new Promise((resolve) => {
      this.#onSent = resolve;
    });
  }

  cut(): void {
    this.#isCut = true;
  }

  async heal(): Promise<void> {
    this.#isCut = false;
    for (const asked of this.sent.splice(0)) this.#execute(asked);
    await setImmediate();
  }

  #execute(asked: Asked): void {
    const { kind, bytes, done, isOver } = asked;
    const context = { index: ++this.#index, timeMicros: 0 } as never;
    const result =
      kind === 'read' ? this.#machine.read(bytes, context) : this.#machine.apply(bytes, context);
    asked.isOver = true;
    if (!isOver && result !== undefined) done({ ok: true, result, isRepeated: false });
  }
}

const soon = () => {
  const controller = new AbortController();
  setTimeout(() => controller.abort());
  return { signal: controller.signal };
};

const WAYS: readonly (readonly [code: string, (store: CutStore) => Promise<unknown>])[] = [
  ['TIMEOUT', (store) => new Lock('a', store.context()).acquire({ timeoutMs: 1 })],
  ['TIMEOUT', (store) => new Lock('a', store.context()).tryAcquire({ timeoutMs: 1 })],
  ['TIMEOUT', (store) => new Lock('a', store.context(1)).tryAcquire()],
  ['INTERRUPTED', (store) => new Lock('a', store.context()).acquire(soon())],
  ['INTERRUPTED', (store) => new Lock('a', store.context()).tryAcquire(soon())],
  [
    'INTERRUPTED',
    (store) => new Election('a', store.context()).campaign({ value: 'me', ...soon() }),
  ],
];

test('lock: a lock that is granted after a timeout or an abort is released', async (t) => {
  const tries = WAYS.map(async ([code, take]) => {
    const store = new CutStore();
    store.cut();
    await t.rejects(take(store), { code }, String(take));
    t.equal(store.sent.length, 1);
    await store.heal();
    t.equal(await new Lock('a', store.context()).holder(), null);
  });
  await Promise.all(tries);
});

test('lock: failed attempts leave one pending request, and the next attempt gets the lock', async (t) => {
  const store = new CutStore();
  store.cut();
  for (let tries = 0; tries < 20; tries++) {
    await t.rejects(new Lock('a', store.context()).acquire(soon()), { code: 'INTERRUPTED' });
  }
  const next = new Lock('a', store.context()).tryAcquire({ owner: 'next' });
  t.equal(store.sent.length, 1);
  await store.heal();
  await using held = await next;
  t.ok(held);
  t.match(await new Lock('a', store.context()).holder(), { owner: 'next' });
});

test("election: resigning is bounded by the clerk's timeout", async (t) => {
  const store = new CutStore();
  const leadership = await new Election('a', store.context(1)).campaign({ value: 'me' });
  store.cut();
  await t.rejects(leadership.resign(), { code: 'TIMEOUT' });
  t.equal(leadership.isLeading, false);
});

/** Makes `performance.now()` jump, as it does for a stalled thread. */
function clockOf(t: Test): { pass(ms: number): void } {
  const { now } = performance;
  let passedMs = 0;
  performance.now = () => now.call(performance) + passedMs;
  t.teardown(() => Object.assign(performance, { now }));
  return { pass: (ms) => (passedMs += ms) };
}

test('election: a campaign that waited for a majority still gets its full TTL', async (t) => {
  const [clock, store, ttlMs] = [clockOf(t), new CutStore(), 600_000];
  store.cut();
  const campaign = new Election('a', store.context()).campaign({ value: 'me', ttlMs });
  clock.pass(2 * ttlMs);
  await store.heal();
  const leadership = await campaign;
  clock.pass(ttlMs / 2);
  t.equal(leadership.isLeading, true);
  clock.pass(ttlMs / 2);
  t.equal(leadership.isLeading, false, 'though no timer has fired');
  t.match(leadership.signal.reason, { name: 'AbortError', message: /not renewed in time/ });
});

test('lock: a misspelt option is refused', async (t) => {
  const [store, ttl] = [new CutStore(), { ttl: 100 } as object];
  await t.rejects(new Lock('a', store.context()).acquire(ttl), /did you mean 'ttlMs'/);
  await t.rejects(
    new Election('a', store.context()).campaign({ value: 'me', ...ttl }),
    /did you mean/,
  );
});

test('election: a renewal extends the leadership beyond its first TTL', async (t) => {
  const store = new CutStore();
  const clock = clockOf(t);
  const held = await new Lock('a', store.context()).acquire({ ttlMs: 600_000 });
  clock.pass(300_000);
  const leadership = new Leadership(held, 'me', 600_000, store.context());
  await store.nextSent();
  await setImmediate();
  clock.pass(400_000);
  t.equal(leadership.isLeading, true);
  await leadership.resign();
});

test('election: a renewal that arrives after the leadership has ended is released', async (t) => {
  const store = new CutStore();
  const election = new Election('a', store.context());
  const clock = clockOf(t);
  const held = await new Lock('a', store.context()).acquire({ ttlMs: 600_000 });
  clock.pass(300_000);
  const leadership = new Leadership(held, 'me', 600_000, store.context());
  store.cut();
  await store.nextSent();
  clock.pass(300_000);
  t.equal(leadership.isLeading, false);
  await store.heal();
  t.equal(await election.leader(), null);
});

test('election: a leadership that is granted while its clerk closes is ended', async (t) => {
  const store = new CutStore();
  const campaign = new Election('a', store.context()).campaign({ value: 'me', ttlMs: 600_000 });
  store.notifyClosed();
  const leadership = await campaign;
  await setImmediate();
  t.equal(leadership.isLeading, false);
});

const LONG = { ttlMs: 600_000 };

test('lock: waiters are served in arrival order, each as soon as the lock is free', async (t) => {
  const store = new CutStore();
  const lock = store.clerk().lock('a');
  const first = await lock.acquire(LONG);
  const order: number[] = [];
  const take = async (caller: number): Promise<void> => {
    const held = await lock.acquire(LONG);
    order.push(caller);
    await held.release();
  };
  const waiters = [1, 2, 3].map(take);
  void first.release();
  const barging = lock.tryAcquire();
  waiters.push(take(4));
  // This store answers in microtasks, so no timer can have fired before the next line ends.
  await setImmediate();
  t.same(order, [1, 2, 3, 4]);
  t.equal(await barging, undefined, 'tryAcquire does not overtake a waiter');
  await Promise.all(waiters);
});

test('lock: a waiter that aborts or closes its clerk does not delay the next one', async (t) => {
  const store = new CutStore();
  const [holder, closing, last] = [store.clerk(), store.clerk(), store.clerk()];
  const held = await holder.lock('a').acquire(LONG);
  const abort = new AbortController();
  const ended = Promise.all([
    t.rejects(last.lock('a').acquire({ signal: abort.signal }), { code: 'INTERRUPTED' }),
    t.rejects(closing.lock('a').acquire(), { code: 'CLOSED' }),
  ]);
  const next = last.lock('a').acquire({ owner: 'next' });
  await setImmediate();
  abort.abort();
  await Promise.all([closing.close(), ended]);
  await holder.close();
  await setImmediate();
  t.match(await last.lock('a').holder(), { owner: 'next' });
  t.ok(held.untilMs <= performance.now(), 'the closed holder does not count on its TTL');
  await (await next).release();
});

test('lock: close releases a grant in flight, and keeps a lock on request', async (t) => {
  const store = new CutStore();
  const clerk = store.clerk();
  await clerk.lock('kept').acquire({ ...LONG, releaseOnClose: false });
  store.cut();
  const late = t.rejects(clerk.lock('late').acquire(LONG), { code: 'CLOSED' });
  const closed = clerk.close();
  await late;
  await store.heal();
  await closed;
  t.equal(await store.clerk().lock('late').holder(), null);
  t.ok(await store.clerk().lock('kept').holder());
});

test('lock: the hub forgets clerks whose locks have expired, and keeps the others', async (t) => {
  const hub = new LockHub(THREAD_RUNTIME);
  let releases = 0;
  const abandon = async () => releases++;
  new LockSession(hub).add({ untilMs: Number.POSITIVE_INFINITY, abandon });
  for (let i = 0; i < 20_000; i++) new LockSession(hub).add({ untilMs: -1, abandon });
  t.ok(hub.sessions.size < 200, `${hub.sessions.size} sessions are kept`);
  await hub.close();
  t.equal(releases, 1, 'the lock that is still held is released');
});
