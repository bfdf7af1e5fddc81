/** Watchers, their hub and a leader's publisher, over a network that the test controls. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'tap';
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { encodeDelete } from '../../../../actors/kv/commands.js';
import { encodeOperation } from '../../../../actors/kv/entry-commands.js';
import { WatchPublisher } from '../../../../actors/kv/watch-publisher.js';
import type { Done, RequestKind } from '../../../../actors/rsm/requests.js';
import { THREAD_LOOP } from '../../../../src/runtime/support/event-loop.js';
import { WatchHub } from '../../../../src/services/kv/entries/watch-hub.js';
import { type Change, Watcher } from '../../../../src/services/kv/entries/watcher.js';
import { BaseClient, type Pending } from '../../../../src/store/clients/base-client.js';
import { ShardDriver } from '../../../actors/kv/shard-driver.js';
import { withLimitValues } from '../../../limit-values.js';

class ScriptedStore extends BaseClient {
  readonly shard = new ShardDriver();
  readonly hub: WatchHub;
  /** Requests and replies, which are never lost, and pushes, which may be. */
  readonly calls: (() => void)[] = [];
  readonly pushes: (() => void)[] = [];
  requestCount = 0;
  publisher = new WatchPublisher();
  #listener = (_text: string): void => {};
  readonly timers = new Set<unknown>();

  constructor() {
    super();
    const listen = (_name: string, listener: (text: string) => void): string => {
      this.#listener = listener;
      return 'client';
    };
    this.hub = new WatchHub(
      { shards: 1, shard: () => this, of: () => this, close() {} },
      { listen },
      {
        ...THREAD_LOOP,
        every: (_ms, run) => {
          this.timers.add(run);
          return run;
        },
        cancel: (timer) => this.timers.delete(timer),
        gather: (run) => this.calls.push(run),
      },
    );
    this.failOver();
  }

  requestWithin(kind: RequestKind, bytes: Uint8Array, _ms: unknown, done: Done): Pending {
    this.requestCount++;
    this.calls.push(() => {
      const result = (
        kind === 'read' ? this.shard.read(bytes) : this.shard.apply(bytes)
      ) as Uint8Array;
      this.calls.push(() => done({ ok: true, result, isRepeated: false }));
    });
    return { isOver: false };
  }

  giveUp(): void {}

  failOver(snapshot?: Uint8Array): void {
    this.shard.restart(snapshot);
    this.publisher = new WatchPublisher();
    this.publisher.startPublishing();
    this.publisher.begin({
      send: ({ payload }) =>
        this.pushes.push(() => this.#listener(stringOf(payload as Uint8Array))),
    });
    this.shard.move({ observer: this.publisher.observerOf(0) });
  }

  put(key: string, value: string): void {
    this.shard.put(key, value);
    this.publisher.flush();
  }

  tick(): void {
    this.publisher.take({ type: 'timer', timer: 'watchers' });
    this.publisher.drive({ set() {}, cancel() {} });
    for (const run of this.timers) (run as () => void)();
  }

  deliverAll(): void {
    while (this.calls.length + this.pushes.length > 0)
      (this.pushes.shift() ?? this.calls.shift())?.();
  }

  watch(prefix: string, cursor?: string): Watcher {
    return new Watcher(this.hub, { prefix, cursor }, () => {});
  }

  drain(watcher: Watcher): Change[] {
    this.deliverAll();
    const change = watcher.take();
    return change === undefined ? [] : [change, ...this.drain(watcher)];
  }
}

/** The digits of a number choose an action, a key and a message. */
function runSchedule(schedule: readonly number[]): void {
  const store = new ScriptedStore();
  const keys = ['a', 'a1', 'a2', 'a3', 'b1', 'b2', 'c'];
  const written = new Map(keys.map((key) => [key, ['first'] as (string | undefined)[]]));
  for (const key of keys) store.put(key, 'first');
  const readers = ['a', 'b', 'a1'].map((prefix) => ({
    prefix,
    watcher: store.watch(prefix),
    seen: [] as Change[],
  }));
  for (const [step, choice] of schedule.entries()) {
    const rest = choice >> 4;
    const key = keys[rest % keys.length] as string;
    const values = written.get(key) ?? [];
    const reader = readers[rest % 3] as (typeof readers)[0];
    const deliver = (queue: (() => void)[]) => queue.splice(rest % queue.length, 1)[0]?.();
    const action = 'ppdcccccuulttkrf'[choice % 16];
    if (action === 'p' && values.push(`${step}`)) store.put(key, `${step}`);
    if (action === 'd' && values.at(-1) && values.push(undefined))
      store.shard.apply(encodeDelete(key));
    if (action === 'c') deliver(store.calls);
    if (action === 'u') deliver(store.pushes);
    if (action === 'l') store.pushes.shift();
    if (action === 't') reader.seen.push(...[reader.watcher.take() ?? []].flat());
    if (action === 'k') store.tick();
    if (action === 'f' && rest % 4 === 0) store.failOver();
    if (action === 'r') {
      reader.watcher.close();
      reader.watcher = store.watch(reader.prefix, reader.seen.at(-1)?.cursor);
    }
  }
  for (let tick = 0; tick < 5; tick++) {
    store.tick();
    for (const { seen, watcher } of readers) seen.push(...store.drain(watcher));
  }
  for (const { prefix, seen } of readers) {
    assert.ok(seen.some(({ type }) => type === 'synced'));
    for (const [key, values] of written) {
      const got = seen.filter((it) => it.key === key).map(({ value }) => value);
      assert.deepEqual(got, values.slice(values.length - got.length), 'no gap and no repeat');
      assert.equal(got.at(-1), key.startsWith(prefix) ? values.at(-1) : undefined);
    }
  }
}

test('a watcher sees each write once, through lost pushes, failovers and restarts', async (t) => {
  const limits = { 'kv.pageBytes': 50, 'kv.watchBufferBytes': 700, 'kv.pushCreditBytes': 100 };
  const schedules = fc.array(fc.noBias(fc.nat(99_999)), { maxLength: 400, size: 'max' });
  for (const more of [{}, { 'kv.probedPrefixes': 1, 'kv.watchQueries': 1 }]) {
    const property = fc.property(schedules, (schedule) =>
      withLimitValues({ ...limits, ...more }, () => runSchedule(schedule)),
    );
    await t.resolves(fc.assert(property));
  }
});

function watchUsers(store: ScriptedStore, count: number): Watcher[] {
  const watchers = Array.from({ length: count }, (_, user) => store.watch(`users/${user}/`));
  for (const watcher of watchers) assert.equal(store.drain(watcher).at(-1)?.type, 'synced');
  return watchers;
}

test('a change, a lost push and a failover cost nothing for unrelated watchers', async (t) => {
  const store = new ScriptedStore();
  const watcher = watchUsers(store, 300)[7] as Watcher;
  const accepted = t.capture(Watcher.prototype, 'accept', Watcher.prototype.accept);
  for (const fault of [() => {}, () => store.pushes.pop(), () => store.failOver()]) {
    const { requestCount } = store;
    store.put('users/7/name', 'first');
    fault();
    store.put('users/7/name', 'second');
    for (let tick = 0; tick < 4; tick++) {
      store.tick();
      store.deliverAll();
    }
    t.match(store.drain(watcher), [{ value: 'first' }, { value: 'second' }]);
    t.ok(accepted().every(({ receiver }) => receiver === watcher));
    t.ok(store.requestCount - requestCount <= 4);
  }
});

test('a watcher that has missed a push does not wait for all new watchers', async (t) => {
  withLimitValues({ 'kv.watchQueries': 2 }, () => {
    const store = new ScriptedStore();
    const watcher = store.watch('users/');
    store.drain(watcher);
    const starting = Array.from({ length: 100 }, (_, user) => store.watch(`users/${user}/`));
    store.put('users/k', 'missed');
    store.pushes.pop();
    store.tick();
    store.pushes.pop()?.();
    for (let count = 0; count < 20; count++) store.calls.shift()?.();
    t.equal(watcher.take()?.value, 'missed');
    t.ok(starting.every((it) => store.drain(it).at(-1)?.type === 'synced'));
  });
});

test('a watcher of an upgraded change log survives a replaced large value', async (t) => {
  withLimitValues({ 'kv.historyBytes': 4000, 'kv.pushCreditBytes': 1000 }, () => {
    const store = new ScriptedStore();
    // This command starts a change log in the format of cluster version 4.
    store.shard.apply(encodeOperation({ type: 'start', history: 1, historyBytes: 8000 }));
    const watcher = watchUsers(store, 1)[0] as Watcher;
    for (const it of store.shard.machine.upgradeCommands(6)) store.shard.apply(it);
    for (let tick = 0; tick < 120; tick++) {
      store.tick();
      store.deliverAll();
    }
    for (const letter of 'ab') store.put('users/0/k', letter.repeat(2000));
    t.equal(store.drain(watcher).length, 2);
  });
});

test('a watch of large values syncs while its shard is busy', async (t) => {
  for (const busyKey of ['other', 'config/a', 'config/z']) {
    const store = new ScriptedStore();
    for (const key of 'abc') store.put(`config/${key}`, key === 'a' ? 'v' : 'x'.repeat(600_000));
    const watcher = store.watch('config/');
    let isSynced = false;
    for (let round = 0; round < 20 && !isSynced; round++) {
      store.put(busyKey, 'x'.repeat(busyKey === 'other' ? 400_000 : 1000));
      for (const call of store.calls.splice(0)) call();
      for (let it = watcher.take(); it; it = watcher.take()) isSynced ||= it.type === 'synced';
    }
    t.ok(isSynced, busyKey);
  }
});

test('watchers share each push, and send no request while they follow', async (t) => {
  const store = new ScriptedStore();
  const watchers = ['a', 'a', 'ab'].map((prefix) => store.watch(prefix));
  for (const watcher of watchers) store.drain(watcher);
  const { requestCount } = store;
  for (let tick = 0; tick < 100; tick++) {
    store.put('other', 'v');
    store.tick();
    store.deliverAll();
  }
  store.put('other', 'v');
  store.put('ab', 'v');
  t.equal(store.pushes.length, 1);
  for (const watcher of watchers) t.match(store.drain(watcher), [{ key: 'ab' }]);
  t.equal(store.requestCount, requestCount);
  store.publisher.servesShard = () => false;
  store.publisher.flush();
  store.deliverAll();
  t.equal(store.requestCount, requestCount + 1, 'the hub follows a shard that has moved');
});

test('a watcher may change the bytes that it has received', async (t) => {
  const store = new ScriptedStore();
  const watchers = [0, 1].map(() => new Watcher(store.hub, { bytes: true }, () => {}));
  store.deliverAll();
  for (const watcher of watchers) t.equal(watcher.take()?.type, 'synced');
  store.put('k', 'v');
  store.deliverAll();
  watchers[0]?.take()?.value?.fill(0);
  t.equal(stringOf(watchers[1]?.take()?.value as Uint8Array), 'v');
});

test('a stalled client gets a bounded backlog, and catches up from the log', async (t) => {
  withLimitValues({ 'kv.pushCreditBytes': 1000 }, () => {
    const store = new ScriptedStore();
    const watcher = store.watch('');
    store.drain(watcher);
    for (let at = 0; at < 100; at++) store.put('k', 'x'.repeat(82));
    t.equal(store.pushes.length, 10);
    t.equal(store.drain(watcher).length, 100);
  });
});

test('a consumer that falls behind the log gets its buffer, and then an error', async (t) => {
  withLimitValues({ 'kv.watchBufferBytes': 1, 'kv.historyBytes': 500 }, () => {
    const store = new ScriptedStore();
    const watcher = store.watch('');
    store.drain(watcher);
    for (let at = 0; at < 100; at++) store.put('k', `${at}`);
    store.deliverAll();
    t.equal(watcher.take()?.value, '0');
    t.throws(() => store.drain(watcher), { code: 'CURSOR_EXPIRED' });
  });
});

test('connected watchers fail if they have seen lost writes, even in an idle store', async (t) => {
  for (const count of [1, 20]) {
    const store = new ScriptedStore();
    const watcher = watchUsers(store, count)[0] as Watcher;
    const snapshot = store.shard.snapshot();
    store.put('users/0/k', 'lost');
    t.match(store.drain(watcher), [{ value: 'lost' }]);
    store.failOver(snapshot);
    for (let tick = 0; tick < 3; tick++) store.tick();
    t.throws(() => store.drain(watcher), { code: 'CURSOR_EXPIRED' });
    t.match(store.drain(store.watch('users/0/')), [{ type: 'synced' }]);
  }
});

test('a watcher that is ahead of the shared position notices its own lost writes', async (t) => {
  const store = new ScriptedStore();
  const other = watchUsers(store, 20)[1] as Watcher;
  const snapshot = store.shard.snapshot();
  store.put('users/0/k', 'lost');
  store.pushes.pop();
  const watcher = store.watch('users/0/');
  t.match(store.drain(watcher), [{ value: 'lost' }, { type: 'synced' }]);
  store.failOver(snapshot);
  for (let tick = 0; tick < 3; tick++) store.tick();
  t.throws(() => store.drain(watcher), { code: 'CURSOR_EXPIRED' });
  t.same(store.drain(other), []);
});

test('a contact timeout ends a watch of a lost store, but not of an idle one', async (t) => {
  const store = new ScriptedStore();
  const watch = (contactTimeoutMs: number) =>
    new Watcher(store.hub, { contactTimeoutMs }, () => {});
  t.throws(() => watch(999), { code: 'USAGE' });
  const [watcher, patient] = [watch(2000), store.watch('')];
  for (let tick = 0; tick < 300; tick++) {
    store.tick();
    store.deliverAll();
  }
  for (let tick = 0; tick < 4; tick++) store.tick();
  t.equal(watcher.take()?.type, 'synced');
  t.equal(watcher.take(), undefined);
  const late = watch(2000);
  for (let tick = 0; tick < 2; tick++) store.tick();
  t.throws(() => watcher.take(), { code: 'UNREACHABLE' });
  t.equal(late.take(), undefined, 'a new watch gets its whole timeout');
  store.put('k', 'v');
  t.match(store.drain(patient), [{ type: 'synced' }, { type: 'put' }]);
  for (const it of [late, patient]) it.close();
  t.equal(store.timers.size, 0);
});

function transact(store: ScriptedStore, ...keys: string[]): void {
  const puts = keys.map((key) => ({ key, value: Uint8Array.of(1), ttlMicros: 0 }));
  store.shard.apply({ type: 'atomic', checks: [], puts, deletes: ['missing'] });
}

/** The keys of the events, with a full stop after each end of a transaction. */
const sentencesOf = (changes: Change[]): string =>
  changes.map((it) => `${it.key ?? it.type}${it.endsTransaction ? '.' : ''}`).join(' ');

test('the last change that a watcher sees of a transaction marks its end', async (t) => {
  for (const limits of [{}, { 'kv.pageRecords': 1 }, { 'kv.pushCreditBytes': 40 }]) {
    withLimitValues(limits, () => {
      const store = new ScriptedStore();
      const watch = (cursor?: string) =>
        new Watcher(store.hub, { prefix: 'a', cursor, transactions: true }, () => {});
      transact(store, 'a1', 'a2');
      const [watcher, plain] = [watch(), store.watch('')];
      const listed = store.drain(watcher);
      t.equal(sentencesOf(listed), 'a1 a2 synced.');
      transact(store, 'b1', 'a1', 'b2', 'a2', 'b3');
      transact(store, 'a1', 'a2', 'a3');
      transact(store, 'b1', 'a1');
      store.put('a4', 'v');
      const pushed = store.drain(watcher);
      t.equal(sentencesOf(pushed), 'a1 a2. a1 a2 a3. a1. a4.');
      t.notOk(store.drain(plain).some((it) => 'endsTransaction' in it));
      store.failOver();
      t.equal(sentencesOf(store.drain(watch(listed[2]?.cursor))), `${sentencesOf(pushed)} synced.`);
      t.equal(sentencesOf(store.drain(watch(pushed[2]?.cursor))), 'a2 a3. a1. a4. synced.');
    });
  }
});

test('a watcher never guesses the ends of transactions that precede the index', async (t) => {
  const store = new ScriptedStore();
  const [[a], [b]] = [store.drain(store.watch('a')), store.drain(store.watch('b'))];
  transact(store, 'a1', 'a2');
  const resume = (prefix: string, cursor?: string) =>
    store.drain(new Watcher(store.hub, { prefix, cursor, transactions: true }, () => {}));
  t.throws(() => resume('a', a?.cursor), { code: 'CURSOR_EXPIRED' });
  t.equal(sentencesOf(resume('b', b?.cursor)), 'synced.');
  t.equal(sentencesOf(store.drain(store.watch('a', a?.cursor))), 'a1 a2 synced');
});

test('the index of transactions stays as short as the change log', async (t) => {
  withLimitValues({ 'kv.historyBytes': 500, 'kv.historyBlockBytes': 100 }, () => {
    const store = new ScriptedStore();
    store.drain(new Watcher(store.hub, { transactions: true }, () => {}));
    for (let at = 0; at < 1000; at++) transact(store, 'a', 'b');
    t.ok(store.shard.snapshot().length < 2000);
  });
});
