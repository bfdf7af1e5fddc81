/** Calls across restarts, and their idempotency keys, in `testSystem`. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines have no types.
import { test } from 'tap';
import { assign, createMachine, sendTo } from 'xstate';
import { Calls } from '../../../src/services/system/calls/calls.js';
import { IdempotencyKeys } from '../../../src/services/system/calls/idempotency-keys.js';
import { defineSystem, peer, sender, senderOf } from '../../../src/services/system/index.js';
import { RowLog } from '../../../src/services/system/storage/row-log.js';
import { type RowKey, recordsOf } from '../../../src/services/system/storage/rows.js';
import { testSystem } from '../../../src/tools/system-test/index.js';

const add = assign({ seen: ({ context, event }: any) => [...context.seen, event.n] });
const total = ({ context }: any) => ({ type: 'total', count: context.seen.length });
const machine = createMachine({
  context: { seen: [] as unknown[], caller: '' },
  initial: 'open',
  states: { open: {}, done: { type: 'final' } },
  on: {
    add: { actions: add },
    addAndReply: { actions: [add, sendTo(sender, total)] },
    addAndWait: { actions: [add, assign({ caller: ({ event }) => senderOf(event) })] },
    reply: { actions: sendTo(({ context }: any) => peer(context.caller), total) },
    delegate: {
      actions: [
        add,
        sendTo(peer('third'), ({ event }) => ({ type: 'answer', to: senderOf(event) })),
      ],
    },
    guarded: { guard: ({ context }: any) => context.seen.length > 0, actions: add },
    end: '.done',
  },
});
const third = createMachine({
  on: { answer: { actions: sendTo(({ event }: any) => peer(event.to), { type: 'delegated' }) } },
});

function setUp(name: string, more: object = {}) {
  const spec = { machine, persist: true, ...more };
  const system: any = testSystem(
    defineSystem({
      actors: { one: spec, third: { machine: third, persist: true }, plain: { machine } },
      families: { box: spec },
    }),
  );
  const ref = system.actors[name] ?? system.families.box.get('A');
  return { system, ref, seen: async () => (await ref.getSnapshot()).context.seen };
}
const key = (idempotencyKey: string, more: object = {}) => ({ idempotencyKey, ...more });

for (const name of ['one', 'box']) {
  test(`calls: those to ${name} wait for its restart, in order, unless they time out`, async (t) => {
    const { system, ref, seen } = setUp(name);
    await ref.send({ type: 'add', n: 1 });
    await system.kill(name);
    const late = t.rejects(ref.send({ type: 'add', n: 0 }, { timeoutMs: 10 }), { code: 'TIMEOUT' });
    const calls = [ref.send({ type: 'add', n: 2 }), ref.ask({ type: 'addAndReply', n: 3 })];
    await system.advance(100);
    calls.push(system.restart(name), ref.send({ type: 'add', n: 4 }), late);
    t.equal((await Promise.all(calls))[1].count, 3);
    t.same(await seen(), [1, 2, 3, 4]);
  });

  test(`keys: a repeated key to ${name} gives the first result`, async (t) => {
    const { system, ref, seen } = setUp(name);
    for (let round = 0; round < 3; round++) {
      await ref.send(round ? { n: 1, type: 'add' } : { type: 'add', n: 1 }, key('a'));
      const reply = await ref.ask({ type: 'addAndReply', n: 2 }, key('b'));
      t.same([reply.count, senderOf(reply)], [2, ref.name]);
      await ref.send({ type: 'add', n: 3 });
      if (round === 0) await system.restart(name);
    }
    t.same(await seen(), [1, 2, 3, 3, 3]);
    const reused = { code: 'USAGE', message: /was used for another call/ };
    await t.rejects(ref.send({ type: 'add', n: 9 }, key('a')), reused);
    await t.rejects(ref.ask({ type: 'add', n: 1 }, key('a')), reused);
    await ref.send({ type: 'end' });
    await ref.send({ type: 'add', n: 1 }, key('a'));
  });

  test(`keys: a repeated ask to ${name} waits for the reply, also from a third actor`, async (t) => {
    const { system, ref, seen } = setUp(name);
    const wait = { type: 'addAndWait', n: 1 };
    await t.rejects(ref.ask(wait, key('a')), { code: 'TIMEOUT' });
    const asks = [ref.ask(wait, key('a')), ref.ask(wait, key('a'))];
    await system.restart(name);
    await ref.send({ type: 'reply' });
    await ref.send({ type: 'add', n: 2 });
    await ref.send({ type: 'reply' });
    asks.push(ref.ask(wait, key('a')));
    t.same(
      (await Promise.all(asks)).map((it: any) => it.count),
      [1, 1, 1],
    );

    await system.kill('third');
    await t.rejects(ref.ask({ type: 'delegate', n: 3 }, key('b')), { code: 'TIMEOUT' });
    await system.kill(name);
    await system.restart('third');
    await system.restart(name);
    const reply = await ref.ask({ type: 'delegate', n: 3 }, key('b'));
    t.same([reply.type, senderOf(reply), await seen()], ['delegated', 'third', [1, 2, 3]]);
  });

  test(`keys: a rejected call to ${name} leaves its key unused`, async (t) => {
    const { ref, seen } = setUp(name);
    const send = () => ref.send({ type: 'guarded', n: 2 }, key('a', { strict: true }));
    await t.rejects(send(), { code: 'EVENT_IGNORED' });
    await ref.send({ type: 'add', n: 1 });
    await send();
    await send();
    t.same(await seen(), [1, 2]);
  });

  for (const ttlMs of [undefined, 1000]) {
    test(`keys: one of ${name} lasts for ${ttlMs ?? 'an hour'}`, async (t) => {
      const { system, ref, seen } = setUp(name, ttlMs ? { idempotencyKeyTtlMs: ttlMs } : {});
      const send = () => ref.send({ type: 'add', n: 1 }, key('a'));
      await send();
      await system.advance(ttlMs ?? 3_600_000);
      await ref.send({ type: 'add', n: 2 }, key('b'));
      await system.restart(name);
      await send();
      await system.advance(1);
      await send();
      await system.restart(name);
      await send();
      t.same(await seen(), [1, 2, 1]);
    });
  }
}

test('keys: each member has its own, and they outlast the member', async (t) => {
  const { system, ref } = setUp('box');
  const { box } = system.families;
  const event = { type: 'add', n: 1 };
  for (const name of 'ABCDEFGH') await box.get(name).send(event, key('a'));
  await box.remove('A');
  await ref.send(event, key('a'));
  t.same((await box.list()).map((it: any) => it.key).join(''), 'BCDEFGH');
});

test('keys: a bad key, and an actor without persist, are refused', async (t) => {
  const { system, ref } = setUp('one');
  for (const bad of ['', 7, 'x'.repeat(513)]) {
    await t.rejects(ref.send({ type: 'add' }, key(bad as string)), { code: 'USAGE' });
  }
  const refusal = { code: 'USAGE', message: /persist: true/ };
  await t.rejects(system.actors.plain.send({ type: 'add' }, key('a')), refusal);
  t.same((await system.actors.plain.getSnapshot()).context.seen, []);
});

test('calls: one above the size of a message is refused, and uses no key', async (t) => {
  const { system, ref, seen } = setUp('one');
  const add = (bytes: number) => ({ type: 'add', n: 1, data: Buffer.alloc(bytes) });
  const refusal = { code: 'USAGE', message: /'add' exceeds 15 MiB/ };
  for (const it of [ref, system.actors.plain, system.families.box.get('A')]) {
    await t.rejects(it.send(add(15 << 20)), refusal);
  }
  await t.rejects(ref.ask(add(15 << 20), key('a')), refusal);
  await ref.send(add((15 << 20) - 1024), key('a'));
  t.same(await seen(), [1]);
});

test('keys: they are deleted without another call, even after a key from the future', async (t) => {
  const rows = new Map<RowKey, Uint8Array>();
  const spec = { persist: true, idempotencyKeyTtlMs: 5000 };
  let nowMs = 0;
  let alarmMs = Infinity;
  const driver: any = {
    spec,
    unixMs: () => nowMs,
    log: new RowLog('me', 'actor', []),
    setRow: (name: RowKey, value?: Uint8Array) => {
      if (value) rows.set(name, value);
      else rows.delete(name);
      driver.log.set(name, value);
      driver.log.write({ write() {} });
    },
    setTimer: (_: string, micros: number) => (alarmMs = nowMs + micros / 1000),
  };
  const keys = new IdempotencyKeys(driver, spec.idempotencyKeyTtlMs);
  for (let n = 0; n <= 10_000; n++) {
    nowMs = n === 0 ? 7_200_000 : 0;
    keys.add(keys.draft({ token: `${n}`, digest: 0 }));
  }
  nowMs = 5001;
  keys.expireSome();
  t.ok(rows.size < 10_000, 'in the same incarnation');
  const records = Array.from(recordsOf('me', rows), (parts) => Buffer.concat(parts));
  driver.log = new RowLog('me', 'actor', records);
  const calls = new Calls(driver, []);
  const advanceTo = (ms: number) => {
    while (alarmMs <= ms) {
      nowMs = alarmMs;
      alarmMs = Infinity;
      calls.cleanUp();
    }
  };
  advanceTo(6000);
  t.equal(rows.size, 1);
  advanceTo(7_205_000);
  t.equal(rows.size, 1);
  advanceTo(7_207_000);
  t.same([rows.size, alarmMs], [0, Infinity]);
});
