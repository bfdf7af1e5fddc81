/** On threads, observers get each message of a reliable link once, and none of its frames. */
import { test } from 'tap';
import { EventHub } from '../../../src/runtime/host/event-hub.js';
import { threadsHeader } from '../../../src/runtime/system/trace-writer.js';
import { ALL_EVENTS, type EventBatch } from '../../../src/runtime/trace/event-ring.js';
import type { TraceEvent } from '../../../src/runtime/trace/record.js';
import { LINK_TIMER } from '../../../src/services/system/links/senders.js';
import { routeOf } from '../../../src/services/system/messaging/messages.js';
import { LivePlayer } from '../../../src/tools/viz/model/live-player.js';
import { flightText } from '../../../src/tools/viz/model/system-text.js';
import { waitingAt } from '../../../src/tools/viz/model/waiting-messages.js';
import { FOREVER, starterOf } from '../../services/system/module-project.js';
import { until } from '../../until.js';

const APP = `
const credit = sendTo(member('account', 'A'), ({ event }) => ({ type: 'credit', n: event.n }));
const shop = createMachine({ on: { buy: { actions: credit } } });
const account = createMachine({ on: { credit: {} } });
export default defineSystem({
  actors: { shop: { machine: shop, persist: true } },
  families: { account: { machine: account, persist: true } },
});`;

test('a trace has each reliable message once, through a cut and a kill', async (t) => {
  const system = await starterOf(t, { app: APP })('app');
  const header = threadsHeader(system.actorSystem);
  const player = new LivePlayer({ title: '', header, now: () => 0 });
  const { recording } = player;
  // Unlike `observe`, a tap can ask for payloads.
  const hub = new EventHub(
    () => system.actorSystem.now(),
    (events) => player.addEvents(events, 0),
  );
  const interest = { ...ALL_EVENTS, payloadBytes: 4096 };
  const stop = system.actorSystem.tap((batch: EventBatch) => hub.take(batch), interest);
  const credits = () => recording.flights.all.filter(({ to }) => to === 'account');
  const waiting = () => waitingAt({ recording, position: recording.length }).map(flightText);
  const haveArrived = () => credits().every(({ end }) => end === 'delivered');
  const buy = (n: number) =>
    system.actors.shop.send({ type: 'buy', n }, { ...FOREVER, idempotencyKey: `${n}` });

  await until(() => recording.flights.reliableActors.size === 2);
  system.network.cut('shop', 'account');
  await buy(1);
  await buy(2);
  await until(() => waiting().length === 2);
  t.same(waiting(), ['credit(n 2)', 'credit(n 1)']);
  // The next incarnation finds both packets in its log, and sends them again.
  await system.restart('shop');
  system.network.heal();
  await until(haveArrived);

  await system.kill('account');
  await buy(3);
  await until(() => waiting().length === 1);
  await system.restart('account');
  await until(haveArrived);
  await stop();
  hub.close();

  const shown = recording.flights.all.filter(({ isInternal }) => !isInternal).map(flightText);
  t.same(
    shown,
    [1, 2, 3].flatMap((n) => [`buy(n ${n})`, `credit(n ${n})`]),
  );
  for (const { payload } of credits())
    t.same(payload && routeOf(payload), { from: 'shop', to: 'account#A' });
  // After its restart, the shop repeats the last replies to its calls.
  const traffic = recording.events.filter((it) => 'rpc' in it && it.rpc !== 'reply');
  const count = (type: TraceEvent['type']) => traffic.filter((it) => it.type === type).length;
  t.same([count('send'), count('deliver'), count('drop')], [6, 6, 0]);
  t.notOk(recording.events.some((it) => 'timer' in it && it.timer === LINK_TIMER));
});
