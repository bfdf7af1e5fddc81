/** The spare connection of a client that holds a lease, and its probes of a slow store. */
import { test } from 'tap';
import { encodeRefused, encodeResults } from '../../../actors/rsm/wire.js';
import { ClerkFactory } from '../../../src/services/kv/clerk-factory.js';
import { THREAD_RUNTIME } from '../../../src/services/kv/thread-runtime.js';
import { PROBE } from '../../../src/store/remote/client-protocol.js';
import { HandshakeQueue } from '../../../src/store/remote/handshake-queue.js';
import { ManualLoop } from '../clients/manual-loop.js';
import { frameOf, type Greeting, ScriptedServers, STATUS, welcome } from './scripted-servers.js';

const CLUSTER = { members: ['a:1', 'b:1', 'c:1'], nodes: ['n1', 'n2', 'n3'] };
const server = (host: string) => welcome({ ...CLUSTER, member: `${host}:1` });
const ALL = { a: server('a'), b: server('b'), c: server('c') };
const RESULT = encodeResults([Uint8Array.of(0)]).slice();
const NOT_LEADER = encodeRefused('notLeader', 'n1').slice();

async function start(given: Record<string, Greeting> = ALL) {
  const servers = new ScriptedServers(given);
  const state = { holdsLease: true, elections: 0, reroutes: 0 };
  await servers.connect();
  servers.store.addLeaseHolder(() => state.holdsLease);
  const client = servers.store.client().shard(0);
  const sendStatus = (): void => {
    for (const host of servers.connected) {
      const status = { ...STATUS, ...CLUSTER, member: `${host}:1`, elections: state.elections };
      servers.sendFrom(host, frameOf({ type: 'status', status }));
    }
  };
  const heartbeats = servers.loop.every(500, sendStatus);
  const request = (): void => {
    client.requestWithin('read', Uint8Array.of(1), undefined, () => {});
    servers.loop.advance();
  };
  /** Answers one request after `latencyMs`, and each probe at once. Returns the probes' times. */
  const probesDuring = (latencyMs: number): number[] => {
    const times: number[] = [];
    request();
    const id = servers.calls.shift()?.id ?? 0;
    for (let ms = 10; ms <= latencyMs; ms += 10) {
      servers.loop.advance(10);
      for (const probe of servers.calls.splice(0)) {
        times.push(ms);
        servers.send(frameOf({ type: 'reply', id: probe.id, payload: NOT_LEADER }));
      }
    }
    servers.send(frameOf({ type: 'reply', id, payload: RESULT }));
    servers.loop.advance(1000);
    return times;
  };
  return { servers, loop: servers.loop, state, heartbeats, sendStatus, request, probesDuring };
}

test('spare: a client has one only while it holds a lease, and a little longer', async (t) => {
  const { servers, loop, state } = await start();
  for (const [holdsLease, ms, hosts] of [
    [false, 60_000, 'a'],
    [true, 60_000, 'ab'],
    [false, 10_000, 'ab'],
    [false, 30_000, 'a'],
  ] as const) {
    state.holdsLease = holdsLease;
    loop.advance(ms);
    t.same(servers.connected, [...hosts]);
  }
  t.same(servers.dialled, ['a', 'b']);
});

test('spare: no request of a rolling restart waits for a handshake', async (t) => {
  const { servers, loop, request } = await start();
  loop.advance(5000);
  for (const host of 'abcba') {
    const dialCount = servers.dialled.length;
    servers.stop(host);
    request();
    t.same([servers.calls.length, servers.dialled.length], [1, dialCount], `${host} has stopped`);
    servers.send(frameOf({ type: 'reply', id: servers.calls.pop()?.id ?? 0, payload: RESULT }));
    loop.advance(4000);
    t.equal(servers.connected.length, 2);
    servers.greetings = ALL;
  }
});

test('spare: a used one is replaced after a random delay', async (t) => {
  const { servers, loop, state } = await start();
  loop.advance(5000);
  Object.assign(loop, { random: () => 2000 });
  servers.store.listen('', String, () => state.reroutes++);
  servers.stop('a');
  loop.advance(2000);
  t.same(servers.connected, ['b']);
  loop.advance(1000);
  t.same(servers.connected, ['b', 'c']);
  t.equal(state.reroutes, 1, 'a watcher subscribes again only for the move');
});

test('spare: a silent server swaps roles with it, without a handshake', async (t) => {
  const { servers, loop, request } = await start();
  loop.advance(5000);
  request();
  loop.advance(300);
  t.equal(servers.calls.filter(({ payload }) => payload.length > 0).length, 2);
  servers.sendFrom('a', frameOf({ type: 'reply', id: PROBE.id, payload: PROBE.payload }));
  t.same(servers.connected, ['a', 'b']);
  t.same(servers.dialled, ['a', 'b']);
});

test('spare: the client backs off if no other server of its cluster accepts', async (t) => {
  const { servers, loop } = await start({ ...ALL, b: welcome({ cluster: 'x' }), c: ALL.a });
  Object.assign(loop, { random: () => 119_999 });
  loop.advance(120_000);
  t.same([servers.connected, servers.warnings], [['a'], []]);
  t.ok(servers.dialled.length <= 15, `${servers.dialled.length} attempts`);
});

test('spare: a load balancer can lead to it', async (t) => {
  const { servers, loop, heartbeats } = await start({ balancer: ALL.a });
  loop.cancel(heartbeats);
  servers.greetings = { balancer: ALL.b };
  servers.send(frameOf({ type: 'status', status: { ...STATUS, ...CLUSTER, member: 'a:1' } }));
  loop.advance(1000);
  t.same([servers.dialled, servers.connections.size], [['balancer', 'balancer'], 2]);
});

test('spare: closing the client ends the delay, the handshake or the connection', async (t) => {
  for (const [ms, b] of [
    [1100, 'refused'],
    [1100, Buffer.alloc(0)],
    [1100, ALL.b],
  ] as const) {
    const { servers, loop, heartbeats } = await start({ ...ALL, b });
    loop.advance(ms);
    loop.cancel(heartbeats);
    await servers.store.close();
    t.equal(servers.handleCount(), 0);
  }
});

test('spare: a TLS client waits for its first one, but not for long', async (t) => {
  for (const [b, timeoutMs, waitMs] of [
    [ALL.b, 60_000, 0],
    [Buffer.alloc(0), 60_000, 500],
    [Buffer.alloc(0), 100, 100],
  ] as const) {
    const servers = new ScriptedServers({ a: ALL.a, b }, { usesTls: true });
    await servers.connect();
    const ready = servers.store.prepareSpare(timeoutMs)?.then(() => 'ready');
    servers.loop.advance(waitMs);
    t.same(servers.dialled, ['a', 'b']);
    t.equal(await Promise.race([ready, new Promise(setImmediate)]), 'ready');
    await servers.store.close();
  }
});

test('spare: no later request overtakes a kept key', async (t) => {
  for (const a of [welcome({ member: 'a:1', members: ['a:1'] }), ALL.a]) {
    const servers = new ScriptedServers({ a, b: Buffer.alloc(0) }, { usesTls: true });
    await servers.connect();
    const kept = new ClerkFactory(servers.store, THREAD_RUNTIME).clerk({}).keepAlive('k', 'v');
    servers.loop.advance();
    t.equal(servers.calls.length, 1, 'the request has waited for no promise');
    await Promise.all([t.rejects(kept, { code: 'CLOSED' }), servers.store.close()]);
  }
});

test('spare: the clients of one thread run four handshakes at a time', async (t) => {
  const loop = new ManualLoop();
  const queue = new HandshakeQueue(loop);
  let started = '';
  const leaves = [...'abcdefghijkl'].map((name) =>
    queue.add(() => {
      started += name;
    }),
  );
  loop.advance();
  t.equal(started, 'abcd');
  for (const at of [4, 0, 0]) leaves[at]?.();
  loop.advance();
  t.equal(started, 'abcdf');
  loop.advance(500);
  t.equal(started, 'abcdfghij', 'a stalled handshake stops counting');
  for (const leave of leaves) leave();
  t.same(loop.timers, []);
});

test('probes: a slow store gets one early probe for each request', async (t) => {
  const { state, probesDuring, sendStatus } = await start();
  state.holdsLease = false;
  t.ok(probesDuring(600).length <= 10, 'the first slow request');
  probesDuring(600);
  for (let left = 5; left > 0; left--) t.same(probesDuring(600), [50]);
  state.elections++;
  sendStatus();
  t.same(probesDuring(100), [50, 50, 100, 100], 'after an election');
  t.same(probesDuring(0), []);
  t.same(probesDuring(100), [50, 50, 100, 100], 'after a quick reply');
});
