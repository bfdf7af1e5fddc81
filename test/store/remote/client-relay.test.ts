/** The cases that the simulator's clients never cause: invalid frames, floods and wrong tokens. */

import { EventEmitter } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import { bytesOf } from '../../../actors/codec/byte-strings.js';
import type { Envelope } from '../../../actors/ports.js';
import { encodeQueries, encodeRefused, encodeResults } from '../../../actors/rsm/wire.js';
import { SocketTransport } from '../../../src/runtime/gateway/socket-transport.js';
import type { Waiter } from '../../../src/runtime/host/endpoint.js';
import type { Notice } from '../../../src/runtime/host/notices.js';
import { openAttachPort, readAttachPort } from '../../../src/store/remote/attach-port.js';
import {
  CALLS_MAX,
  CLIENT_PROTOCOL,
  clientFrame,
  messageIn,
  PROBE,
  TO_CLIENT,
  TO_SERVER,
  type ToClient,
  type ToServer,
} from '../../../src/store/remote/client-protocol.js';
import { ClientRelay } from '../../../src/store/remote/client-relay.js';
import { NODE_PORTS } from '../../../src/store/remote/node-ports.js';
import { RemoteStore } from '../../../src/store/remote/remote-store.js';
import { checkedPayload, ensure } from '../../../src/store/remote/request-check.js';
import type { Candidate } from '../../../src/store/remote/server-connector.js';
import type { Store } from '../../../src/store/store.js';
import { encodeAsk } from '../../actors/encoders.js';
import { withLimitValues } from '../../limit-values.js';
import { ManualLoop } from '../clients/manual-loop.js';

const HELLO = {
  type: 'hello',
  protocol: CLIENT_PROTOCOL,
  role: 'caller',
  secret: 's',
  token: '',
  routesByGroup: true,
  isSpare: false,
} as const;
const VALID = encodeQueries([Uint8Array.of(1)]).slice();
const INVALID = encodeQueries([Uint8Array.of(1), Uint8Array.of(2)]).slice();
const VOTERS = [
  ['g1@a', 'g1@b', 'g1@c'],
  ['g2@a', 'g2@b', 'dead'],
];
const CLUSTER = {
  description: { cluster: 'own', content: 'kv', shards: 1, isSharded: false },
  peers: { unservedNodes: [], availability: {} },
};
const CALL = {
  type: 'call',
  id: 1,
  to: 'n1',
  kind: 'rsmRead',
  timeoutMs: 1e9,
  payload: VALID,
} as const;

function check(bytes: Uint8Array): boolean {
  ensure(bytes[0] === 1, 'a bad query');
  return false;
}

/** A relay whose replicas never reply. */
function startRelay(topology = {}) {
  const loop = new ManualLoop();
  const events = new EventEmitter();
  const calls: object[] = [];
  const waiters: Waiter[] = [];
  const forwarded: object[] = [];
  const endpoint = {
    call: (it: object, waiter: Waiter) => {
      calls.push(it);
      waiters.push(waiter);
    },
    send: (it: object) => forwarded.push(it),
    onMessage: (_: object) => {},
    onNotice: (listener: (notice: Notice) => void) => events.on('notice', listener),
  };
  const replicas = {
    events,
    rsm: { sessionTtlMicros: 1 },
    layout: { nodes: ['n1', 'dead'], voters: VOTERS, addressOf: String },
    health: { collectors: [] },
    lifecycle: { onStateChange: (listener: () => void) => events.on('state', listener) },
    capacity: {},
    system: {
      clusterVersion: CLUSTER_VERSION,
      servers: { peerNames: ['b'] },
      endpoint: () => endpoint,
    },
    addDeathListener: () => {},
    isDead: (node: string) => node === 'dead',
  };
  const description = { content: 'kv', shards: 1, isSharded: false };
  const store = { shards: 1, replicas, topology: { description, ...topology } } as unknown as Store;
  const relay = new ClientRelay(store, check, { ...NODE_PORTS, loop });
  const setLifecycle = (fields: object): void => {
    Object.assign(replicas.lifecycle, fields);
    events.emit('state');
  };
  const stop = (): void => setLifecycle({ state: 'draining', isStopping: true });
  /** Sends the messages on a new connection, and returns the list of the relay's messages. */
  const send = (...messages: (ToServer | Uint8Array)[]): ToClient[] => {
    const received: ToClient[] = [];
    const write = (parts: readonly Uint8Array[]): void => {
      received.push(messageIn(TO_CLIENT, Buffer.concat(parts).subarray(4)));
    };
    const destroy = (): void => loop.soon(() => handler.closed(undefined));
    const end = (last: Uint8Array): void => {
      write([last]);
      destroy();
    };
    const handler = relay.accept({ write, end, destroy, waitingBytes: 0 });
    const frames = messages.map((it) => ('type' in it ? clientFrame(TO_SERVER, it) : it));
    handler.received(Buffer.concat(frames));
    loop.advance();
    return received;
  };
  return {
    relay,
    store,
    replicas,
    loop,
    calls,
    waiters,
    forwarded,
    endpoint,
    send,
    setLifecycle,
    stop,
  };
}

test('relay: an invalid message ends the connection for good, and reaches no replica', async (t) => {
  for (const messages of [
    [CALL],
    [{ ...HELLO, protocol: 99 }],
    [{ ...HELLO, secret: 's'.repeat(5000) }],
    [HELLO, Uint8Array.of(0, 0, 0, 2)],
    [HELLO, { ...CALL, payload: INVALID }],
  ]) {
    const { send, calls, relay, loop } = startRelay();
    t.match(send(...messages, HELLO, CALL).at(-1), { type: 'refused', isFinal: true });
    t.same([calls, relay.hasClients, loop.timers], [[], false, []]);
  }
});

test('relay: the queries for a shard are checked too', async (t) => {
  const sender = { ...NODE_PORTS, address: 'me', shards: 1 };
  const ask = (shard: number, queries: Uint8Array) => () => {
    const payload = encodeQueries([encodeAsk(shard, queries)]);
    checkedPayload({ ...CALL, payload }, 'group', sender, check);
  };
  t.doesNotThrow(ask(0, VALID));
  t.throws(ask(0, INVALID), /bad query/);
  t.throws(ask(1, VALID), /no shard 1/);
});

test('relay: calls go only to live replicas, with a bounded number and timeout', async (t) => {
  const { send, calls, loop, relay } = startRelay();
  const flood = Array.from({ length: CALLS_MAX() + 1 }, () => CALL);
  const received = send(HELLO, { ...CALL, to: 'other' }, { ...CALL, to: 'dead' }, ...flood);
  t.same(
    received.map((it) => it.type),
    ['welcome', 'reply', 'reply', 'reply'],
  );
  t.equal(calls.length, CALLS_MAX());
  t.match(calls[0], { to: 'n1', timeoutMs: 120_000 });
  loop.advance(11_000);
  t.ok(relay.hasClients);
  loop.advance(2000);
  t.notOk(relay.hasClients, 'a silent client is disconnected');
});

test('relay: a server that cannot serve sends its clients to another one', async (t) => {
  const refused = [{ type: 'refused', isFinal: false }];
  for (const fields of [{ isStopping: true }, { conflict: 'a conflict' }]) {
    const { send, setLifecycle, loop, relay, calls } = startRelay();
    send(HELLO);
    setLifecycle(fields);
    loop.advance(500);
    t.notOk(relay.hasClients);
    t.match(send(HELLO, CALL), refused);
    t.same(calls, []);
  }
});

test('relay: clients learn at once when a shortage starts and ends', async (t) => {
  const { send, replicas, loop } = startRelay();
  const received = send(HELLO);
  const shortage = { code: 'DISK_FULL', message: 'full' };
  for (const [event, capacity] of [
    ['disk', { shortage }],
    ['disk', { shortage }],
    ['memory', {}],
  ] as const) {
    replicas.events.emit(event);
    replicas.capacity = capacity;
    loop.advance();
  }
  t.same(
    received.map((it) => 'status' in it && it.status.shortages),
    [[], [shortage], []],
  );
});

test('relay: it answers a probe at once, also while calls wait', async (t) => {
  const { send } = startRelay();
  t.match(send(HELLO, CALL, PROBE), [{ type: 'welcome' }, { type: 'reply', id: PROBE.id }]);
});

test('relay: clients learn at once of the groups whose majority is silent', async (t) => {
  const { send, replicas, loop } = startRelay(CLUSTER);
  const received = send(HELLO);
  const unserved = (): unknown =>
    received.map((it) => 'status' in it && it.status.unservedNodes).at(-1);
  const suspect = (node: string, silentMicros: number): void => {
    replicas.events.emit('notice', { type: 'suspect', node, silentMicros });
  };
  suspect('@b', 0);
  suspect('g2@b', 1);
  t.equal(received.length, 1, 'a new connection or a stalled thread is no partition');
  suspect('@b', 1);
  t.same(unserved(), VOTERS[1]);
  suspect('@c', 1);
  t.same(unserved(), VOTERS.flat());
  loop.advance(1000);
  t.same(unserved(), []);
});

test('relay: clients learn at once that their server is in a minority', async (t) => {
  const peers = { ...CLUSTER.peers, unservedNodes: VOTERS.flat() };
  const { send, replicas } = startRelay({ ...CLUSTER, peers });
  const received = send(HELLO);
  for (const node of ['@b', '@c']) {
    replicas.events.emit('notice', { type: 'suspect', node, silentMicros: 1 });
  }
  t.has(received.at(-1), { status: { mayPeerServeMore: true, hasPeerConfirmedLeader: false } });
});

/** Server `a` suspects `c` for two ticks. The replica `g1@c` gives these replies to `a` and `b`. */
function probeThroughPeer(replies: { readonly a?: Uint8Array; readonly b?: Uint8Array }) {
  const [a, b] = [startRelay(CLUSTER), startRelay(CLUSTER)];
  const received = a.send(HELLO);
  const tick = (): void => {
    a.replicas.events.emit('notice', { type: 'suspect', node: '@c', silentMicros: 0 });
  };
  a.forwarded.length = 0;
  tick();
  for (const it of a.forwarded) b.endpoint.onMessage({ ...it, from: 'remote-clients@a' });
  replyToProbe(b, replies.b);
  for (const it of b.forwarded) a.endpoint.onMessage({ ...it, from: 'remote-clients@b' });
  replyToProbe(a, replies.a);
  a.loop.advance(350);
  tick();
  const status = () => received.flatMap((it) => ('status' in it ? [it.status] : [])).at(-1);
  return { status, tick, loop: a.loop };
}

function replyToProbe(
  { waiters }: ReturnType<typeof startRelay>,
  payload: Uint8Array | undefined,
): void {
  if (payload !== undefined) waiters[0]?.resolve({ payload } as Envelope);
}

test('relay: a group is unserved if its leader answers only another server', async (t) => {
  const [leader, follower] = [encodeResults([]), encodeRefused('notLeader', null)];
  const served = { unservedNodes: [], mayPeerServeMore: false };
  t.has(probeThroughPeer({}).status(), served, 'a failed server');
  t.has(probeThroughPeer({ b: follower }).status(), served, 'a link to a follower');
  t.has(probeThroughPeer({ a: leader, b: leader }).status(), served, 'a paused leader');
  for (const cause of ['the link works again', 'the leader is gone']) {
    const { status, tick, loop } = probeThroughPeer({ b: leader });
    t.has(status(), { unservedNodes: VOTERS[0], mayPeerServeMore: true });
    t.has(status(), { hasPeerConfirmedLeader: true });
    loop.advance(1400);
    if (cause === 'the leader is gone') tick();
    t.has(status(), served, cause);
  }
});

test('relay: it passes notifications on once their client has missed a ping', async (t) => {
  const { send, endpoint, forwarded, loop } = startRelay(CLUSTER);
  const [greeting] = send(HELLO);
  const payload = bytesOf(`${greeting?.type === 'welcome' && greeting.welcome.address} ticket`);
  forwarded.length = 0;
  for (const count of [0, 1]) {
    loop.advance(2000);
    endpoint.onMessage({ from: 'n1', kind: 'lockWake', payload });
    t.equal(forwarded.length, count);
  }
});

test('relay: it passes notifications on once another server has accepted their client', async (t) => {
  const [old, next] = [startRelay(CLUSTER), startRelay(CLUSTER)];
  const [greeting] = old.send(HELLO);
  next.send(HELLO);
  const [announcement] = next.forwarded as { to: string }[];
  old.endpoint.onMessage({ ...announcement, from: announcement?.to });
  old.forwarded.length = 0;
  const payload = bytesOf(`${greeting?.type === 'welcome' && greeting.welcome.address} ticket`);
  old.endpoint.onMessage({ from: 'n1', kind: 'lockWake', payload });
  t.match(old.forwarded, [{ payload }]);
});

test('attach port: it needs the token, and the next owner learns of its clients', async (t) => {
  const dataDir = t.testdir();
  const own = async () => {
    const { store, relay, stop, setLifecycle } = startRelay();
    const isShared = await openAttachPort(store, relay, dataDir);
    setLifecycle({ state: 'ready' });
    return { isShared, stop };
  };
  const attach = async (changes: Partial<Candidate>): Promise<string | undefined> => {
    const candidates = () => [{ ...(readAttachPort(dataDir) as Candidate), ...changes }];
    const transport = new SocketTransport(undefined);
    const client = new RemoteStore(
      { content: 'kv', role: 'caller', transport, candidates },
      NODE_PORTS,
    );
    return (await client.connect(undefined).finally(() => client.close()))?.message;
  };
  (await own()).stop();
  t.equal(readAttachPort(dataDir), undefined, 'an owner without clients deletes its file');
  const former = await own();
  const owner = await own();
  former.stop();
  t.match(await attach({ token: 'other' }), /wrong token/);
  t.equal(owner.isShared(), false);
  t.equal(await attach({}), undefined);
  t.equal(owner.isShared(), true);
  owner.stop();
  const next = await own();
  next.stop();
  t.equal(next.isShared(), true);
  for (const [content, isShared] of [
    ['{', true],
    ['{"port":1,"directory":"a copy"}', false],
  ] as const) {
    writeFileSync(join(dataDir, 'attach.json'), content);
    t.equal(readAttachPort(dataDir), undefined);
    const later = await own();
    later.stop();
    t.equal(later.isShared(), isShared, content);
  }
});

test('relay: a spare connection gets notifications only once its client uses it', async (t) => {
  for (const isSpare of [true, false]) {
    const { send, endpoint, forwarded } = startRelay(CLUSTER);
    const received = send({ ...HELLO, isSpare: true }, { type: 'ping', isSpare });
    t.equal(forwarded.splice(0).length, isSpare ? 0 : 1, 'the peers learn of a move');
    const [greeting] = received.splice(0);
    const payload = bytesOf(`${greeting?.type === 'welcome' && greeting.welcome.address} ticket`);
    endpoint.onMessage({ from: 'n1', kind: 'lockWake', payload });
    t.same([received.length, forwarded.length], isSpare ? [0, 1] : [1, 0]);
  }
});

test('relay: a full server closes a spare connection for a client without a server', async (t) => {
  const { send } = startRelay(CLUSTER);
  const answers = withLimitValues({ 'remote.clients': 2 }, () =>
    [false, true, true, false, false].map((isSpare) => send({ ...HELLO, isSpare })[0]?.type),
  );
  t.same(answers, ['welcome', 'welcome', 'refused', 'welcome', 'refused']);
});
