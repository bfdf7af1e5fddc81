/** The choice of the next server. The scenario `remote-failover` checks how long a move takes. */
import { test } from 'tap';
import { PROBE, type ServerStatus } from '../../../src/store/remote/client-protocol.js';
import { frameOf, type Greeting, ScriptedServers, STATUS, welcome } from './scripted-servers.js';

const FROZEN = Buffer.alloc(0);
const PROBE_REPLY = frameOf({ type: 'reply', id: PROBE.id, payload: new Uint8Array(0) });
const members = ['a:1', 'b:1', 'c:1'];
const ALL = { a: server('a'), b: server('b'), c: server('c') };

function server(host: string, fields: Partial<ServerStatus> = {}): Buffer {
  return welcome({ members, member: `${host}:1`, ...fields });
}

/** Connects to the first host, and starts a call that gets no reply. */
async function calling(given: Record<string, Greeting>, later: Record<string, Greeting> = ALL) {
  const servers = new ScriptedServers(given);
  await servers.connect();
  servers.greetings = later;
  const client = servers.store.client().shard(0);
  client.requestWithin('read', Uint8Array.of(1), undefined, () => {});
  return servers;
}

test('client failover: a failed server is tried last', async (t) => {
  const servers = await calling(ALL);
  servers.loop.advance(1400);
  t.same(servers.dialled, ['a', 'b', 'c', 'a', 'b']);
  t.same(servers.connected, ['b']);
  const [first] = servers.calls;
  t.equal(servers.calls.filter(({ payload }) => `${payload}` === `${first?.payload}`).length, 5);
  servers.restart(ALL);
  t.same(servers.connected, ['c'], 'also after a connection has closed');
});

test('client failover: the calls stay if the old server answers first', async (t) => {
  const servers = await calling(ALL, { b: FROZEN, c: FROZEN });
  servers.loop.advance(400);
  t.same(servers.connected, ['a', 'b']);
  servers.sendFrom('a', PROBE_REPLY);
  t.same(servers.connected, ['a']);
  t.equal(servers.calls.filter(({ id }) => id !== PROBE.id).length, 1);
});

test('client failover: a second frozen server delays the move by one second', async (t) => {
  const servers = await calling(ALL, { ...ALL, b: FROZEN });
  servers.loop.advance(1300);
  t.same(servers.connected, ['c']);
});

test('client failover: it soon tries again if the other servers are busy', async (t) => {
  const servers = await calling(ALL, { b: 'reset', c: 'reset' });
  servers.loop.advance(300);
  servers.greetings = ALL;
  servers.loop.advance(20);
  t.same(servers.connected, ['b']);
});

test('client failover: if all servers are frozen, it uses the first that resumes', async (t) => {
  const servers = await calling(ALL, { a: FROZEN, b: FROZEN, c: FROZEN });
  servers.loop.advance(1500);
  servers.sendFrom('c', ALL.c);
  t.same(servers.connected, ['c']);
  await servers.store.close();
  t.equal(servers.handleCount(), 0);
});

test('client failover: the only server keeps its calls until the connection times out', async (t) => {
  const only = { alias: server('a', { members: ['a:1'] }) };
  const servers = await calling(only, only);
  servers.loop.advance(3000);
  t.same(servers.dialled, ['alias']);
});

test('client failover: it knows its server by both addresses, and retries a load balancer', async (t) => {
  const servers = await calling({ balancer: ALL.a }, { balancer: ALL.b });
  servers.loop.advance(300);
  t.same(servers.dialled, ['balancer', 'b', 'c', 'balancer']);
  t.equal(servers.connections.size, 1);
  servers.restart({ balancer: ALL.c });
  t.same(servers.dialled.slice(4), ['balancer']);
});

test('client failover: unreachable members do not delay the way through a load balancer', async (t) => {
  const hidden = { a: FROZEN, b: FROZEN, c: FROZEN };
  const movesWithin = async (ms: number, first: Greeting): Promise<boolean> => {
    const servers = await calling({ balancer: ALL.a }, { ...hidden, balancer: first });
    servers.loop.advance(400);
    servers.greetings = { ...hidden, balancer: ALL.b };
    servers.loop.advance(ms - 400);
    return servers.calls.filter(({ id }) => id !== PROBE.id).length === 2;
  };
  t.ok(await movesWithin(400, ALL.b));
  t.ok(await movesWithin(1400, FROZEN), 'the balancer first chose the frozen server');
});

test('client failover: it does not dial a load balancer and a reachable member at once', async (t) => {
  const servers = await calling({ balancer: ALL.a }, { ...ALL, b: FROZEN, balancer: ALL.b });
  servers.endpoints = { b: 'b' };
  servers.loop.advance(1200);
  t.same(servers.dialled, ['balancer', 'b']);
  servers.loop.advance(100);
  t.same(servers.dialled, ['balancer', 'b', 'balancer'], 'until the handshake stalls');
});

test('client failover: a proxy that accepts every connection costs only one stall', async (t) => {
  const servers = await calling({ balancer: ALL.a }, { b: FROZEN, c: FROZEN, balancer: ALL.b });
  servers.endpoints = { b: 'b', c: 'c' };
  servers.loop.advance(1300);
  t.same(servers.connected, ['balancer']);
  t.equal(servers.calls.filter(({ id }) => id !== PROBE.id).length, 2, 'the call has moved');
});

test('client failover: a handshake that stalls twice starts only one more', async (t) => {
  const servers = new ScriptedServers(ALL);
  await servers.connect();
  servers.restart({ a: FROZEN, b: FROZEN, c: FROZEN });
  const [slow] = servers.connections;
  servers.loop.advance(1000);
  const [, second] = servers.connections;
  // Both TLS handshakes finish late, and only the first has stalled before.
  slow?.opened();
  servers.loop.advance(600);
  second?.opened();
  servers.loop.advance(500);
  t.equal(servers.connections.size, 2);
});

test('client failover: it has one handshake with a server that has two addresses', async (t) => {
  const servers = new ScriptedServers({ alias: ALL.a });
  await servers.connect();
  servers.endpoints = { alias: 'a', a: 'a', b: 'b', c: 'c' };
  servers.restart({ alias: FROZEN, a: FROZEN, b: FROZEN, c: FROZEN });
  servers.loop.advance(3000);
  t.same(servers.connected, ['alias', 'b', 'c']);
  t.equal(servers.connections.size, 3);
});

test('client failover: one address for each server is not taken for a load balancer', async (t) => {
  const servers = new ScriptedServers({ x: ALL.a, y: ALL.b, z: ALL.c });
  await servers.connect();
  servers.restart({ y: FROZEN, z: FROZEN });
  servers.loop.advance(3000);
  t.equal(servers.connections.size, 2);
});

const NO_LEADER = { members, member: 'a:1', unservedNodes: ['n1'] };
const statusOf = (fields: Partial<ServerStatus>): Buffer =>
  frameOf({ type: 'status', status: { ...STATUS, ...fields } });

test('client failover: it dials a load balancer until it gets a server with a leader', async (t) => {
  const status = { ...NO_LEADER, mayPeerServeMore: true, hasPeerConfirmedLeader: true };
  const hidden = { b: FROZEN, c: FROZEN };
  const servers = await calling({ balancer: ALL.a }, { ...hidden, balancer: welcome(status) });
  const dialCount = (): number => servers.dialled.filter((it) => it === 'balancer').length;
  servers.loop.advance();
  servers.send(statusOf(status));
  servers.loop.advance(100);
  t.equal(dialCount(), 10, 'the immediate repeats are bounded');
  servers.greetings = { ...hidden, balancer: ALL.b };
  const [first] = servers.connections;
  for (let beat = 0; beat < 60 && first && servers.connections.has(first); beat++) {
    first.received(statusOf(status));
    first.received(PROBE_REPLY);
    servers.loop.advance(100);
  }
  t.same([servers.connected, servers.connections.size], [['balancer'], 1]);
  t.equal(dialCount(), 11, 'the next attempt reaches another server');
});

for (const [name, others] of Object.entries({ dead: {}, hidden: { b: FROZEN, c: FROZEN } })) {
  test(`client failover: it backs off in a minority, with ${name} members`, async (t) => {
    const status = { ...NO_LEADER, mayPeerServeMore: true };
    const servers = new ScriptedServers({ balancer: ALL.a });
    await servers.connect();
    const redialCount = (): number => servers.dialled.filter((it) => it === 'balancer').length - 1;
    servers.greetings = { ...others, balancer: welcome(status) };
    servers.send(statusOf(status));
    t.ok(redialCount() <= 1, `${redialCount()} attempts at once`);
    servers.loop.advance(200);
    t.ok(redialCount() <= 5, `${redialCount()} attempts in 200 ms`);
    const [first] = servers.connections;
    servers.greetings = { ...others, balancer: ALL.b };
    servers.loop.advance(700);
    t.notOk(first && servers.connections.has(first), 'it still finds a better server in time');
  });
}

test('client failover: it does not dial a load balancer if no server is better', async (t) => {
  const servers = new ScriptedServers({ balancer: ALL.a });
  await servers.connect();
  for (let beat = 0; beat < 40; beat++) {
    servers.send(statusOf(NO_LEADER));
    servers.loop.advance(500);
  }
  t.same(
    servers.dialled.filter((it) => it === 'balancer'),
    ['balancer'],
  );
});

test('client failover: a call moves to a server that lacks only another group', async (t) => {
  const b = server('b', { unservedNodes: ['other'] });
  const servers = await calling({ a: ALL.a }, { b });
  servers.loop.advance();
  servers.sendFrom('a', statusOf(NO_LEADER));
  servers.sendFrom('a', statusOf(NO_LEADER));
  t.same(servers.connected.slice(0, 2), ['a', 'b']);
  t.equal(servers.calls.length, 2, 'it is sent once to each server');
});

test('client failover: it searches for a leader slowly, but at once after an election', async (t) => {
  const servers = await calling(ALL);
  const refuseAll = (): number => {
    const calls = servers.calls.splice(0);
    for (const { id } of calls) servers.send(frameOf({ type: 'reply', id, payload: FROZEN }));
    return calls.length;
  };
  let callCount = 0;
  for (let ms = 0; ms < 1000; ms++) {
    servers.loop.advance(1);
    callCount += refuseAll();
  }
  t.ok(callCount <= 40, `${callCount} calls in a second`);
  servers.send(statusOf({ members, elections: 1 }));
  t.equal(refuseAll(), 1);
});

test('client failover: an earlier pause does not delay the next reconnection', async (t) => {
  const hidden = await calling({ balancer: ALL.a }, { a: FROZEN, b: FROZEN, c: FROZEN });
  hidden.loop.advance(300);
  hidden.send(PROBE_REPLY);
  hidden.restart({ a: FROZEN, b: FROZEN, c: FROZEN, balancer: ALL.b });
  t.same(hidden.connected, ['balancer']);
});

test('client failover: a reply that has begun to arrive gets more time', async (t) => {
  const servers = await calling(ALL);
  const reply = frameOf({ type: 'reply', id: 1, payload: new Uint8Array(200_000) });
  servers.loop.advance();
  servers.send(reply.subarray(0, 1000));
  servers.loop.advance(1000);
  t.same(servers.dialled, ['a']);
  servers.loop.advance(400);
  t.same(servers.dialled, ['a', 'b']);
});

test('client failover: an idle client probes only if it waits for notifications', async (t) => {
  const servers = new ScriptedServers(ALL);
  await servers.connect();
  servers.loop.advance(2000);
  t.same(servers.calls, []);
  let reroutedCount = 0;
  servers.store.listen(
    '',
    () => {},
    () => reroutedCount++,
  );
  servers.send(frameOf({ type: 'status', status: { ...STATUS, members } }));
  servers.loop.advance(700);
  t.same([servers.connected, reroutedCount], [['b'], 1]);
});
