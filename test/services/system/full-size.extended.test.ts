/** Reaches the limits of a system at their production sizes, in `testSystem`. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines have no types.
import { t as file, test } from 'tap';
import { assign, createMachine, sendTo } from 'xstate';
import { MAILBOX_INPUTS_MAX } from '../../../src/runtime/router/overflow.js';
import { defineSystem, member, sender } from '../../../src/services/system/index.js';
import { testSystem } from '../../../src/tools/system-test/index.js';

file.setTimeout(300_000);

test('links: above the limit, calls are rejected and timers wait, but nothing is lost', async (t) => {
  const tick = assign({ ticks: ({ context }: any) => context.ticks + 1 });
  const ticker = createMachine({
    context: { ticks: 0 },
    initial: 'on',
    states: { on: { after: { 1000: { target: 'on', reenter: true, actions: tick } } } },
    on: {
      send: { actions: sendTo(member('sink', 'S'), ({ event }: any) => event.event) },
      huge: { actions: sendTo(member('sink', 'S'), { type: 'big', data: Buffer.alloc(15 << 20) }) },
    },
  });
  const sink = createMachine({ context: { ticks: 0 }, on: { big: { actions: tick } } });
  const system: any = testSystem(
    defineSystem({
      actors: { named: { machine: ticker, persist: true } },
      families: {
        tickers: { machine: ticker, persist: true },
        sink: { machine: sink, persist: true },
      },
    }),
  );
  const refs = [system.actors.named, system.families.tickers.get('A')];
  const ticksOf = async (ref: any) => (await ref.getSnapshot()).context.ticks;
  const big = (mib: number) => ({
    type: 'send',
    event: { type: 'big', data: Buffer.alloc(mib << 20) },
  });
  await t.rejects(refs[0].send({ type: 'huge' }), {
    code: 'STEP_FAILED',
    message: /exceeds 15 MiB/,
  });
  await system.kill('sink');
  for (let count = 0; count < 19; count++) await refs[count % 2].send(big(14));
  for (const ref of refs) await t.rejects(ref.send(big(0)), { code: 'LIMIT', reason: 'full' });
  await system.advance(5000);
  t.same(await Promise.all(refs.map(ticksOf)), [0, 0]);
  await system.families.tickers.remove('B');
  await system.restart('sink');
  await system.advance(100);
  t.same(await Promise.all([...refs, system.families.sink.get('S')].map(ticksOf)), [1, 1, 19]);
  await refs[0].send(big(0));
  await system.close();
});

test('keys: when their space is used up, only new ones are refused', async (t) => {
  const reply = sendTo(sender, { type: 'big', data: Buffer.alloc(14 << 20) });
  const machine = createMachine({ on: { big: { actions: reply } } });
  const system: any = testSystem(defineSystem({ actors: { one: { machine, persist: true } } }));
  const ask = (n: number) => system.actors.one.ask({ type: 'big' }, { idempotencyKey: `${n}` });
  for (let n = 0; n < 19; n++) await ask(n);
  await t.rejects(ask(19), { code: 'LIMIT', reason: 'full' });
  t.equal((await ask(0)).data.length, 14 << 20);
  await system.actors.one.send({ type: 'other' });
  await system.advance(3_600_001);
  await ask(19);
  await system.close();
});

test('testSystem: a full mailbox rejects a call, as on a thread', async (t) => {
  const system = testSystem(defineSystem({ actors: { a: { machine: createMachine({}) } } }));
  const calls = Array.from({ length: MAILBOX_INPUTS_MAX + 1 }, () =>
    system.actors.a.send({ type: 'pay' }),
  );
  const rejected = (await Promise.allSettled(calls)).filter((it) => it.status === 'rejected');
  t.match(rejected, [{ reason: { code: 'LIMIT', reason: 'full' } }]);
  await system.close();
});
