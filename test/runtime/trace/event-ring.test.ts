import { test } from 'tap';
import { EventHub } from '../../../src/runtime/host/event-hub.js';
import {
  countEvents,
  type EventBatch,
  EventRing,
  gapBatch,
  renumberMessages,
  type UnplacedEvent,
  unpackEvents,
} from '../../../src/runtime/trace/event-ring.js';
import type { TraceBody, TraceEvent } from '../../../src/runtime/trace/record.js';
import { until } from '../../until.js';

const NAMES = ['alice', 'bob'];
const nameOf = (id: number): string | undefined => NAMES[id];
const MESSAGE = {
  message: 7 * 2 ** 32 + 5,
  from: 0,
  to: 1,
  kind: 'propose',
  rpc: 'request',
  correlation: 2 ** 40,
} as const;
const NAMED = { ...MESSAGE, from: 'alice', to: 'bob', sizeBytes: 99 };

test('event ring: events stay in order after a clone', (t) => {
  const ring = new EventRing(10);
  t.ok(ring.isEmpty);
  ring.sent(1, MESSAGE, 99);
  ring.record(2, 'bob', { type: 'timerFired', timer: 'tick' });
  ring.delivered(3, { ...MESSAGE, rpc: 'none' }, 99);
  ring.dropped(4, MESSAGE, 99, 'cut', true);
  ring.dropped(5, MESSAGE, 99, 'stray', false);
  ring.record(6, 'bob', { type: 'transition', event: 'e', from: null, to: { a: 'b' } });
  t.same(unpackEvents(structuredClone(ring.take(nameOf))), [
    { at: 1, actor: 'alice', type: 'send', ...NAMED },
    { at: 2, actor: 'bob', type: 'timerFired', timer: 'tick' },
    { at: 3, actor: 'bob', type: 'deliver', ...NAMED, rpc: 'none' },
    { at: 4, actor: 'alice', type: 'drop', reason: 'cut', ...NAMED },
    { at: 5, actor: 'bob', type: 'drop', reason: 'stray', ...NAMED },
    { at: 6, actor: 'bob', type: 'transition', event: 'e', from: null, to: { a: 'b' } },
  ]);
  t.ok(ring.isEmpty);
  t.same(unpackEvents(ring.take(nameOf)), []);
  t.end();
});

test('event ring: every frequent kind of event survives a round trip', (t) => {
  const ring = new EventRing(10, { perSlot: 100, payloadBytes: 8 });
  const state = { role: 'leader', snapshot: 'idle' };
  const events: UnplacedEvent[] = [
    { at: 1, actor: 'bob', type: 'timerSet', timer: 'election', deadline: 2 ** 40 },
    { at: 2, actor: 'bob', type: 'timerCancelled', timer: 'election' },
    { at: 3, actor: 'bob', type: 'write', token: 7, sizeBytes: 512 },
    { at: 4, actor: 'bob', type: 'persisted', upTo: 7 },
    { at: 5, actor: 'bob', type: 'transition', event: 'persisted', from: state, to: state },
  ];
  for (const { at, actor, ...body } of events) ring.record(at, actor, body as TraceBody);
  ring.sent(6, MESSAGE, 4, [Uint8Array.of(1, 2), Uint8Array.of(3, 255)]);
  ring.sent(7, MESSAGE, 5, Uint8Array.of(1, 2, 3, 4, 5));
  const [said, silent] = [
    { ...NAMED, sizeBytes: 4 },
    { ...NAMED, sizeBytes: 5 },
  ];
  t.same(unpackEvents(structuredClone(ring.take(nameOf))), [
    ...events,
    { at: 6, actor: 'alice', type: 'send', ...said, payload: 'AQID/w==' },
    // There was no room for what it says.
    { at: 7, actor: 'alice', type: 'send', ...silent },
  ]);
  t.end();
});

test('event ring: overflow is counted in a gap event at the end', (t) => {
  const ring = new EventRing(2);
  for (let at = 1; at <= 5; at++) {
    if (at % 2 === 0) ring.record(at, 'bob', { type: 'timerFired', timer: `${at}` });
    else ring.sent(at, MESSAGE, 1);
  }
  const events = unpackEvents(ring.take(nameOf));
  t.same(
    events.map(({ type, at }) => [type, at]),
    [
      ['send', 1],
      ['timerFired', 2],
      ['gap', 5],
    ],
  );
  t.match(events.at(-1), { actor: '', events: 3 });
  ring.sent(6, MESSAGE, 1);
  t.match(unpackEvents(ring.take(nameOf)), [{ type: 'send', at: 6 }], 'there is capacity again');
  t.end();
});

test('event ring: in a flood, each time slot keeps its first events and all rare ones', (t) => {
  const ring = new EventRing(100, { perSlot: 2, payloadBytes: 0 });
  const keptOf = (slot: number, count: number): number[] => {
    const start = slot * 100_000;
    for (let at = start; at < start + count; at++) ring.sent(at, MESSAGE, 1);
    ring.record(start + count, 'bob', { type: 'exit', incarnation: 1, reason: 'killed' });
    const events = unpackEvents(ring.take(nameOf));
    t.equal(events.filter(({ type }) => type === 'exit').length, 1);
    return events.filter(({ type }) => type === 'send').map(({ at }) => at - start);
  };
  t.equal(keptOf(0, 16).length, 16, 'no flood: all');
  t.same(keptOf(1, 20), [0, 1], 'with the exit those were 17: a flood');
  t.same(keptOf(2, 3), [0, 1]);
  t.equal(keptOf(3, 20).length, 16, 'it is over, and another one begins');
  t.equal(keptOf(4, 20).length, 2);
  t.equal(keptOf(9, 20).length, 16, 'after a rest');
  t.end();
});

test('event ring: messages of two systems get distinct ids', (t) => {
  const ring = new EventRing(10);
  ring.sent(1, MESSAGE, 1);
  ring.delivered(2, { ...MESSAGE, message: 0 }, 1);
  ring.record(3, 'bob', { type: 'persisted', upTo: 5 });
  const batch = ring.take(nameOf);
  renumberMessages(batch, 2 ** 48);
  const { message } = MESSAGE;
  t.match(unpackEvents(batch), [{ message: message + 2 ** 48 }, { message: 0 }, { upTo: 5 }]);
  t.equal(countEvents(batch), 3);
  t.equal(countEvents(gapBatch(1, 17)), 17);
  t.end();
});

test('event hub: events of several threads are merged in order, with late ones last', async (t) => {
  let now = 1_000_000;
  const received: TraceEvent[] = [];
  const hub = new EventHub(
    () => now,
    (events) => received.push(...events),
  );
  const batch = (...ats: number[]): EventBatch => {
    const ring = new EventRing(ats.length);
    for (const at of ats) ring.record(at, 'a', { type: 'mark', text: `${at}` });
    return ring.take(nameOf);
  };
  hub.take(batch(1_000_010, 1_000_030));
  hub.take(batch(1_000_005, 1_000_020, 5_000_000));
  now = 2_000_000;
  await until(() => received.length >= 4);
  hub.take(batch(1_000_007));
  hub.close();
  hub.take(batch(6_000_000));
  t.same(
    received.map((event) => [event.seq, event.at, event.type === 'mark' && event.text]),
    [
      [0, 1_000_005, '1000005'],
      [1, 1_000_010, '1000010'],
      [2, 1_000_020, '1000020'],
      [3, 1_000_030, '1000030'],
      [4, 1_000_030, '1000007'],
      [5, 5_000_000, '5000000'],
    ],
    'nothing after its end; time never goes back',
  );
});

test('event ring: a large custom payload keeps its start, which has its label', (t) => {
  const ring = new EventRing(10, { perSlot: 10, payloadBytes: 100 });
  const custom = { ...MESSAGE, kind: 'custom' } as const;
  ring.sent(1, MESSAGE, 2000, Buffer.alloc(2000, 'a'));
  ring.sent(2, custom, 2000, Buffer.alloc(2000, 'b'));
  ring.sent(3, custom, 1, Buffer.from('c'));
  const kept = unpackEvents(ring.take(nameOf)).map(
    (it) => it.type === 'send' && atob(it.payload ?? ''),
  );
  t.same(kept, ['', 'b'.repeat(64), 'c']);
  t.end();
});
