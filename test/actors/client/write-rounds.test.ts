import { test } from 'tap';
import { Client } from '../../../actors/client/client.js';
import type { Call } from '../../../actors/client/host.js';
import { encodeResults } from '../../../actors/rsm/wire.js';
import { encodeFound } from '../../../actors/shards/controller-commands.js';

const NODES = ['a', 'b', 'c'];
const CONFIGURATION = {
  number: 1,
  owners: [1, 2, 3],
  groups: NODES.map((node, at) => ({ gid: at + 1, servers: [node], weight: 1 })),
};
const BYTE = new Uint8Array(1);
const LATENCY_MICROS = 800;

/** A client that has `count` writes in flight to each of three groups. */
function start(count: number, latencyMicros = LATENCY_MICROS) {
  const calls: Call[] = [];
  const timers = new Map<() => void, number>();
  let now = 0;
  const client = new Client(
    { nodes: ['controller'], sessionTtlMicros: 1e9, pauseMicrosMin: 1, pauseMicrosMax: 1 },
    {
      now: () => now,
      setTimer: (micros, fire) => timers.set(fire, now + micros),
      wantFlush: () => {},
      send: (call) => calls.push(call),
    },
  );
  const ask = (node: string, kind: 'plain' | 'read' = 'plain') => {
    for (let left = count; left > 0; left--) client.ask(kind, BYTE, () => {}, NODES.indexOf(node));
    client.flush();
  };
  const take = (node: string) => {
    const at = calls.findIndex(({ to }) => to === node);
    return calls.splice(at, 1)[0] as Call;
  };
  const answer = (node: string, result = encodeResults(Array(count).fill(BYTE))) => {
    take(node).answered(node, encodeResults([result]));
    client.flush();
  };
  const pass = (micros: number) => {
    now += micros;
    for (const [fire, at] of timers) if (at <= now && timers.delete(fire)) fire();
    client.flush();
  };
  for (const node of NODES) ask(node);
  answer('controller', encodeFound({ configuration: CONFIGURATION, newest: 1, complete: 1 }));
  pass(latencyMicros);
  return { ask, answer, take, pass, inFlight: () => calls.map(({ to }) => to).sort() };
}

test('rounds: writes wait until the other groups have replied, and share one message', (t) => {
  const { ask, answer, inFlight } = start(4);
  answer('a');
  ask('a');
  answer('b');
  ask('a');
  t.same(inFlight(), ['c']);
  answer('c');
  t.same(inFlight(), ['a']);
  t.end();
});

test('rounds: a silent group delays the others once, by one latency', (t) => {
  const { ask, answer, pass, inFlight } = start(4);
  answer('a');
  answer('b');
  ask('a');
  pass(LATENCY_MICROS - 1);
  t.same(inFlight(), ['c']);
  pass(1);
  t.same(inFlight(), ['a', 'c']);
  pass(LATENCY_MICROS);
  answer('a');
  ask('a');
  t.same(inFlight(), ['a', 'c']);
  t.end();
});

test('rounds: a failed message ends the wait', (t) => {
  const { ask, answer, take, pass, inFlight } = start(4);
  answer('a');
  answer('b');
  ask('a');
  take('c').noReply();
  pass(0);
  t.ok(inFlight().includes('a'));
  t.end();
});

test('rounds: reads, a few writes and full batches do not wait', (t) => {
  for (const [count, kind] of [
    [4, 'read'],
    [1, 'plain'],
    [32, 'plain'],
  ] as const) {
    const { ask, answer, inFlight } = start(count);
    answer('a');
    ask('a', kind);
    t.same(inFlight(), NODES, `${count} ${kind}`);
  }
  t.end();
});

test('rounds: writes to distant groups do not wait', (t) => {
  const { ask, answer, inFlight } = start(4, 20_000);
  answer('a');
  ask('a');
  ask('a');
  t.equal(inFlight().filter((it) => it === 'a').length, 2);
  t.end();
});
