import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { encode } from '../../../actors/codec/positional.js';
import { writeTrace } from '../../../src/runtime/system/trace-writer.js';
import { type UnplacedEvent, unpackEvents } from '../../../src/runtime/trace/event-ring.js';
import type { TraceEvent } from '../../../src/runtime/trace/record.js';
import { readTrace } from '../../../src/runtime/trace/trace-file.js';
import { replayTrace } from '../../../src/tools/sim-api/replay-trace.js';
import { scene, UNRULY } from './host-actors.js';

file.setTimeout(0);

function ofType<E extends UnplacedEvent, T extends E['type']>(
  events: readonly E[],
  type: T,
): Extract<E, { type: T }>[] {
  return events.filter((event): event is Extract<E, { type: T }> => event.type === type);
}

test('observe: messages, steps, timers, writes, starts and crashes are reported only while observing', async (t) => {
  const { system, ask, tell, event, watcher } = await scene(t, { dataDir: t.testdir() });
  await system.spawn({ name: 'a', module: UNRULY, supervision: { backoffMs: 5 } });
  await ask('a', 'ping');
  const events: TraceEvent[] = [];
  const stop = system.observe((batch) => events.push(...batch));
  await system.spawn({ name: 'b', module: UNRULY });
  await ask('b', 'ping');
  await ask('a', 'arm', 1_000);
  await ask('a', 'write', 1, 10);
  while ((await ask('a', 'about'))[2] === 0);
  await ask('a', 'forward', 'b', 3);
  system.network.cut('watcher', 'b');
  tell('b', 'ping');
  system.pause('b');
  system.resume('b');
  tell('a', 'throw', 'now');
  await event('spawned', ({ actor, incarnation }) => actor === 'a' && incarnation === 2);
  await ask('a', 'ping');
  await stop();
  const count = events.length;
  await ask('a', 'ping');
  t.equal(stop(), stop());
  await stop();
  t.equal(events.length, count, 'nothing after');

  t.same(
    events.map(({ seq }) => seq),
    events.map((_, seq) => seq),
  );
  t.ok(
    events.every(({ at }, i) => at >= (events[i - 1]?.at ?? 0)),
    'time never goes back',
  );
  const delivered = new Map(ofType(events, 'deliver').map((each) => [each.message, each]));
  const forwarded = ofType(events, 'send').filter(({ from, to }) => from === 'a' && to === 'b');
  t.equal(forwarded.length, 3);
  for (const sent of forwarded) {
    t.match(sent, { actor: 'a', kind: 'custom', rpc: 'none', correlation: 0 });
    const { type, at, seq, actor, ...message } = sent;
    const received = delivered.get(sent.message);
    t.match(received, { ...message, actor: 'b' }, 'each sending is paired with its delivery');
    t.ok((received?.seq ?? 0) > seq);
  }
  const requests = ofType(events, 'send').filter(({ rpc }) => rpc === 'request');
  t.ok(requests.length > 4 && requests.every(({ actor }) => actor === 'watcher'));
  t.match(ofType(events, 'drop'), [{ actor: 'watcher', to: 'b', reason: 'cut' }]);
  t.match(ofType(events, 'spawn'), [{ actor: 'b', incarnation: 1 }]);
  t.match(ofType(events, 'exit'), [{ actor: 'a', reason: 'failed', error: /told to/ }]);
  t.match(ofType(events, 'restart'), [{ actor: 'a', incarnation: 2 }]);
  t.match(ofType(events, 'pause'), [{ actor: 'b' }]);
  t.match(ofType(events, 'resume'), [{ actor: 'b' }]);
  t.match(ofType(events, 'timerSet'), [{ actor: 'a', timer: 'alarm' }]);
  t.match(ofType(events, 'timerFired'), [{ actor: 'a', timer: 'alarm' }]);
  t.match(ofType(events, 'write'), [{ actor: 'a', token: 1 }]);
  t.match(ofType(events, 'persisted'), [{ actor: 'a', upTo: 1 }]);
  const steps = ofType(events, 'transition');
  t.match(
    steps.find(({ actor }) => actor === 'b'),
    { event: 'boot', from: null, to: 'up' },
  );
  t.ok(
    steps.some(({ actor, event: name, to }) => actor === 'a' && name === 'batch' && to === 'up'),
  );
  watcher.close();
});

test('observe: an observer that stops gets all events so far, and the other continues without a gap', async (t) => {
  const { system, ask } = await scene(t);
  await system.spawn({ name: 'a', module: UNRULY });
  const first: TraceEvent[] = [];
  const second: TraceEvent[] = [];
  const stopFirst = system.observe((batch) => first.push(...batch));
  const stopSecond = system.observe((batch) => second.push(...batch));
  for (let i = 0; i < 5; i++) await ask('a', 'ping');
  await stopFirst();
  const received = (events: TraceEvent[]) => ofType(events, 'deliver').length;
  t.equal(received(first), 10, 'five requests and their replies');
  await ask('a', 'ping');
  await stopSecond();
  t.equal(received(first), 10);
  t.equal(received(second), 12);
});

test('observe: a new observer learns the kind of each actor and which ones are down', async (t) => {
  const { system, ask } = await scene(t);
  await system.spawn({ name: 'a', module: UNRULY });
  await system.spawn({ name: 'b', module: UNRULY });
  await ask('a', 'ping');
  await system.kill('b');
  const events: UnplacedEvent[] = [];
  const interest = { perSlot: 100, payloadBytes: 1_000 };
  const stop = system.tap((batch) => events.push(...unpackEvents(batch)), interest);
  await stop();
  const [state] = ofType(events, 'state');
  t.match(state, { actor: 'a', incarnation: 1, machine: 'unruly', value: 'up' });
  t.same(state?.context, { token: 0 });
  t.match(ofType(events, 'exit'), [{ actor: 'b', reason: 'killed', incarnation: 1 }]);
  t.equal(ofType(events, 'state').length, 1);
});

test("observe: the operator's network changes are reported", async (t) => {
  const { system } = await scene(t);
  const events: TraceEvent[] = [];
  const stop = system.observe((batch) => events.push(...batch));
  const { network } = system;
  network.partition([['a', 'b'], ['c']]);
  network.cut('a', 'b');
  network.mend('a', 'b');
  network.disconnect('c');
  network.connect('c');
  network.setLink('a', 'b', { dropPpm: 1 });
  network.preset('reliable');
  network.among(() => ['a', 'b']).heal();
  await stop();
  t.match(
    ofType(events, 'fault').map(({ fault, actor, detail }) => [fault, actor, detail]),
    [
      ['partition', '', [['a', 'b'], ['c']]],
      ['cut', '', { from: 'a', to: 'b' }],
      ['mended', '', { from: 'a', to: 'b' }],
      ['disconnected', 'c', undefined],
      ['connected', 'c', undefined],
      ['link', '', { from: 'a', to: 'b', settings: { dropPpm: 1 } }],
      ['links', '', { settings: { dropPpm: 0 } }],
      ['healed', '', undefined],
    ],
  );
});

test('observe: excess events are dropped and counted, and messages do not wait for the observer', async (t) => {
  const { system, watcher, ask } = await scene(t);
  await system.spawn({ name: 'a', module: UNRULY });
  const events: TraceEvent[] = [];
  const stop = system.observe((batch) => events.push(...batch));
  const payload = encode(['ignore']);
  const count = 20_000;
  for (let i = 0; i < count; i++) watcher.send({ to: 'a', kind: 'custom', payload });
  await ask('a', 'ping');
  t.equal(system.network.counters('watcher', 'a').delivered, count + 1);
  await stop();
  const lost = ofType(events, 'gap').reduce((sum, gap) => sum + gap.events, 0);
  const seen = ofType(events, 'send').filter(({ to }) => to === 'a').length;
  t.ok(lost > 0 && seen >= 2_000 && seen < count, `${seen} seen, ${lost} dropped`);
});

test('observe: a trace from real threads can be read, but not rerun', async (t) => {
  const path = join(t.testdir(), 'threads.jsonl');
  const { system, ask } = await scene(t);
  await system.spawn({ name: 'a', module: UNRULY });
  const end = writeTrace(system, path);
  for (let i = 0; i < 10; i++) await ask('a', 'ping');
  await end();
  const trace = readTrace(readFileSync(path, 'utf8').split('\n'));
  t.match(trace.header, { host: 'threads', seed: '1', scenario: null });
  t.equal(ofType(trace.events, 'deliver').length, 20);
  t.throws(() => replayTrace(trace), { code: 'INPUT' });
  const nowhere = writeTrace(system, join(path, 'nowhere'));
  await t.rejects(nowhere(), { code: 'OUTPUT' });
});
