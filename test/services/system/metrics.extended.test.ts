/** The telemetry of a single server, and of a remote caller. */
import { join } from 'node:path';
import { test } from 'tap';
import { connectSystem } from '../../../src/services/system/index.js';
import { startTelemetry } from '../../../src/store/telemetry/telemetry.js';
import { until } from '../../until.js';
import { FOREVER, starterOf } from './module-project.js';

const SHOP = `const fail = () => JSON.parse('a bug');
const order = createMachine({
  initial: 'open',
  states: {
    open: { on: { pay: 'paying', bug: { actions: fail }, lose: 'lost' } },
    paying: { invoke: { src: 'charge' } },
    lost: { invoke: { src: 'lose' } },
  },
}, { actors: { charge: fromPromise(() => new Promise(() => {})), lose: fromPromise(async () => fail()) } });
const clock = createMachine({
  initial: 'on',
  states: { on: { after: { 20: { target: 'on', reenter: true } } } },
  on: { relay: { actions: sendTo(member('order', 'key-1'), { type: 'bug' }) } },
});
export default defineSystem({
  actors: { clock: { machine: clock, persist: true } },
  families: { order: { machine: order, persist: true, history: true } },
  concurrency: { charge: 1 },
});`;

test('a single server exports its calls, members, promises and timers', async (t) => {
  const events: string[] = [];
  await using telemetry = await startTelemetry({ onLog: ({ event }) => events.push(event) });
  const start = starterOf(t, { shop: SHOP });
  await t.rejects(start('shop', { telemetry, threads: 0 }), { code: 'USAGE' });
  await t.rejects(start('shop', { telemetry: {} as never }), { message: /startTelemetry/ });
  events.length = 0;
  const system = await start('shop', { telemetry });
  const sampleOf = async (series: string): Promise<number> => {
    const lines = (await telemetry.metrics()).split('\n');
    return Number(lines.find((it) => it.startsWith(`conclave_system_${series} `))?.split(' ')[1]);
  };
  const send = (key: number, type: string, options = {}) => {
    return system.families.order.get(`key-${key}`).send({ type }, { ...FOREVER, ...options });
  };
  await t.rejects(send(1, 'bug'));
  await t.rejects(send(1, 'unknown', { strict: true }));
  await t.rejects(send(9, 'pay', { create: false }));
  await Promise.all([send(2, 'pay'), send(3, 'pay'), send(4, 'lose')]);
  await system.actors.clock.send({ type: 'relay' }, FOREVER);
  for (const [series, value] of Object.entries({
    'calls_total{actor="order",outcome="ok"}': 3,
    'calls_total{actor="order",outcome="threw"}': 1,
    'calls_total{actor="order",outcome="ignored"}': 1,
    'calls_total{actor="order",outcome="absent"}': 1,
    'calls_total{actor="clock",outcome="unanswered"}': 0,
    'call_duration_seconds_count{actor="order"}': 6,
    'members{actor="order"}': 4,
    'state_members{actor="order",state="paying"}': 2,
    'failed_members{actor="order"}': 1,
    'dead_letters{actor="order"}': 1,
    'waiting_promises{actor="order"}': 1,
    'overdue_seconds{actor="order"}': 0,
    'actor_up{actor="clock"}': 1,
    backlog_limit_bytes: 256 * 2 ** 20,
  })) {
    await t.resolves(
      until(async () => (await sampleOf(series)) === value, { deadlineMs: 60_000 }),
      series,
    );
  }
  t.notMatch(await telemetry.metrics(), 'key-');
  {
    await using own = await startTelemetry({ logLevel: 'error' });
    const dataDir = join(start.pathOf('shop'), '../data');
    await using caller = await connectSystem({ dataDir, telemetry: own });
    const member = caller.families['order']?.get('key-1');
    const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
    await member?.send({ type: 'remote' }, { ...FOREVER, traceparent });
    t.match(await own.metrics(), 'calls_total{actor="order",outcome="ok"} 1\n');
    t.has(await member?.history({ ...FOREVER, limit: 1 }), [{ event: { type: 'remote' } }]);
  }
  await system.actorSystem.pause('clock');
  await until(async () => (await sampleOf('overdue_seconds{actor="clock"}')) > 0.2);
  await system.kill('clock');
  t.equal(await sampleOf('actor_up{actor="clock"}'), 0);
  t.equal(await telemetry.whyNotReady(), undefined);
  await system.close({ drainMs: 0 });
  t.equal(await telemetry.whyNotReady(), 'the server is stopped');
  t.same(events, ['starting', 'started', 'stopping', 'stopped']);
});
