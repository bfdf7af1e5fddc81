/** The cases that the simulator's servers never cause: refusals, other clusters and takeovers. */
import { test } from 'tap';
import { hasClusterVersion8 } from '../../../actors/cluster-version.js';
import { encodeResults } from '../../../actors/rsm/wire.js';
import { CLIENT, HELLO } from '../../../src/runtime/gateway/frames.js';
import { nextTurn } from '../../../src/runtime/support/timers.js';
import type { Store } from '../../../src/store/store.js';
import {
  frameOf,
  type Greeting,
  refusal,
  ScriptedServers,
  STATUS,
  welcome,
} from './scripted-servers.js';

const rawFrame = (type: number, text: string): Buffer =>
  Buffer.from([text.length + 1, 0, 0, 0, type, ...Buffer.from(text)]);

function read({ store }: ScriptedServers): Promise<string> {
  return store.client().shard(0).result('read', Uint8Array.of(1), String, 1000);
}

test('remote store: a failed connection is final only if another attempt cannot help', async (t) => {
  const cases: [Record<string, Greeting>, string, RegExp][] = [
    [{ a: Buffer.from('HTTP/1.1 400') }, 'REFUSED', /a:1: .*peer port/],
    [{ a: rawFrame(CLIENT, 'x') }, 'REFUSED', /peer port/],
    [{ a: welcome().fill(99, 4, 5) }, 'REFUSED', /peer port/],
    [{ a: rawFrame(HELLO, '{"refused":"too old"}') }, 'REFUSED', /too old/],
    [{ a: welcome({ content: 'durable' }) }, 'REFUSED', /connectDurable/],
    [{ a: welcome({ clusterVersion: 5 }) }, 'REFUSED', /cluster version 5.*stop all servers/],
    [{ a: 'this server rejects its certificate' }, 'REFUSED', /this client/],
    [{ a: Buffer.concat([refusal(true), welcome()]) }, 'REFUSED', /a:1: no\)/],
    [{ a: welcome({ proof: 'x' }) }, 'UNREACHABLE', /does not own/],
    [{ a: refusal(true), b: refusal(false) }, 'UNREACHABLE', /no; .*no/],
    [{ a: 'reset' }, 'UNREACHABLE', /reset/],
    [{}, 'UNREACHABLE', /cannot connect/],
  ];
  for (const [greetings, code, message] of cases) {
    const servers = new ScriptedServers(greetings);
    t.match(await servers.connect(), { code, message });
    t.equal(servers.handleCount(), 0);
  }
});

test('remote store: it accepts cluster version 7, and reconnects to no older one', async (t) => {
  const servers = new ScriptedServers({ a: welcome({ clusterVersion: 7 }) });
  t.equal(await servers.connect(), undefined);
  t.notOk(hasClusterVersion8(servers.store));
  servers.restart({ a: welcome({ clusterVersion: 8 }) });
  t.ok(hasClusterVersion8(servers.store));
  servers.restart({ a: welcome({ clusterVersion: 6 }) });
  t.same([servers.store.isConnected, servers.warnings], [false, ['REFUSED']]);
});

test('remote store: a timeout, a signal or a close ends the wait for a silent server', async (t) => {
  for (const end of ['timeout', 'aborted', 'abort', 'close']) {
    const servers = new ScriptedServers({ a: Buffer.alloc(0), b: Buffer.alloc(0) });
    const abort = new AbortController();
    if (end === 'aborted') abort.abort();
    const result = servers.store.connect(abort.signal);
    if (end === 'timeout') servers.loop.advance(8000);
    else if (end === 'close') await servers.store.close();
    else abort.abort();
    t.equal(servers.handleCount(), 0, end);
    t.match(await result, { code: 'UNREACHABLE' });
  }
});

test('remote store: it retries after an empty reply, and accepts a large one', async (t) => {
  const servers = new ScriptedServers({ a: welcome() });
  await servers.connect();
  const result = read(servers);
  const value = new Uint8Array(5000);
  servers.loop.advance();
  for (const id of [99, 1]) servers.send(frameOf({ type: 'reply', id, payload: Uint8Array.of() }));
  servers.send(welcome({ cluster: 'other' }));
  servers.loop.advance(200);
  // The client probes the replica before it sends the read again.
  servers.send(frameOf({ type: 'reply', id: 2, payload: encodeResults([]) }));
  servers.send(frameOf({ type: 'reply', id: 3, payload: encodeResults([value]) }));
  servers.loop.advance(2000);
  t.equal(await result, String(value));
});

test("remote store: it follows the server's shortages", async (t) => {
  const shortage = { code: 'DISK_FULL', message: 'full' } as const;
  const servers = new ScriptedServers({ a: welcome({ shortages: [shortage] }) });
  await servers.connect();
  t.equal(servers.store.isCluster, true);
  t.throws(servers.store.assertCapacity, { ...shortage });
  servers.send(frameOf({ type: 'status', status: STATUS }));
  t.doesNotThrow(servers.store.assertCapacity);
  t.match(servers.store.lastShortage(), shortage);
});

test('remote store: a refused request closes it, and each call gives the reason', async (t) => {
  const servers = new ScriptedServers({ a: welcome() });
  await servers.connect();
  const before = read(servers);
  servers.send(refusal(true));
  const closed = { code: 'CLOSED', message: /^no / };
  await Promise.all([before, read(servers)].map((it) => t.rejects(it, closed)));
  t.same([servers.warnings, servers.dialled.length, servers.handleCount()], [['CLOSED'], 1, 0]);
  t.equal(servers.store.closeReason?.code, 'REFUSED');
});

test('remote store: it backs off while servers refuse it, and warns once per outage', async (t) => {
  const servers = new ScriptedServers({ a: welcome() });
  await servers.connect();
  for (const count of [1, 2]) {
    servers.restart({}, 'its certificate has expired');
    t.equal(servers.warnings.length, count - 1);
    servers.greetings = { a: refusal(true) };
    servers.loop.advance(5000);
    t.equal(servers.warnings.length, count);
    t.ok(servers.dialled.length < 40 * count);
    servers.greetings = { a: welcome() };
    servers.loop.advance(500);
    t.equal(servers.connections.size, 1);
  }
  servers.restart({});
  await servers.store.close();
  t.equal(servers.handleCount(), 0);
  await t.rejects(read(servers), { code: 'CLOSED' });
});

test('remote store: it closes only if another cluster has replaced its own', async (t) => {
  const other = welcome({ cluster: 'other' });
  const restored = welcome({ cluster: 'other', restoredFrom: 'own' });
  const cases: [string, Record<string, Greeting>, string][] = [
    ['a b c', { a: other }, 'waits'],
    ['a b', { a: other }, 'waits'],
    ['a b c', { a: other, b: other }, 'closes'],
    ['a b c', { b: other, c: other }, 'closes'],
    ['a b c', { c: restored }, 'closes'],
    ['a b c', { a: restored, c: welcome() }, 'connects'],
    ['a forbidden', { forbidden: welcome() }, 'waits'],
    // Behind NAT, the given address is not among those of the members.
    ['x y z', { x: other, y: other, z: other }, 'waits'],
    ['x y z', { a: other }, 'closes'],
  ];
  for (const [hosts, later, expected] of cases) {
    const members = hosts.split(' ').map((it) => `${it}:1`);
    const servers = new ScriptedServers({ a: welcome({ members }) });
    await servers.connect();
    servers.restart(later);
    const state = servers.connections.size > 0 ? 'connects' : 'waits';
    t.equal(
      servers.store.closeReason ? 'closes' : state,
      expected,
      `${hosts}: ${Object.keys(later)}`,
    );
    if (expected === 'closes') t.equal(servers.store.closeReason?.code, 'REFUSED');
  }
});

test('remote store: it takes over once, and closes when its replicas stop', async (t) => {
  const events: unknown[] = [];
  const { promise: stopped, resolve: stop } = Promise.withResolvers<void>();
  const owned = { replicas: { health: 'health' }, stopped, close: () => events.push('close') };
  const attempts = [undefined, owned as unknown as Store];
  const servers = new ScriptedServers({ a: welcome() }, { takeOver: async () => attempts.shift() });
  const { store, loop, connections } = servers;
  await servers.connect();
  store.withHealth((it) => events.push(it));
  store.onClose({
    beforeHandOver: async () => events.push(`before ${connections.size}`),
    afterHandOver: async () => events.push(`after ${connections.size}`),
  });
  t.throws(() => store.local(), { code: 'USAGE' });
  servers.restart({});
  for (const greetings of [{}, {}, { a: welcome() }]) {
    await nextTurn();
    servers.greetings = greetings;
    loop.advance(500);
  }
  t.equal(store.local(), owned);
  stop();
  await nextTurn();
  t.equal(servers.handleCount(), 0);
  await store.close();
  t.same(events, ['health', 'before 1', 'close', 'after 0']);
});

test('remote store: closing aborts a takeover, and stops replicas that still start', async (t) => {
  let isRunning = true;
  const close = (): void => {
    isRunning = false;
  };
  const owned = { stopped: new Promise(() => {}), close } as unknown as Store;
  const takeOver = (signal: AbortSignal): Promise<Store> =>
    new Promise((resolve) => signal.addEventListener('abort', () => resolve(owned)));
  const servers = new ScriptedServers({ a: welcome() }, { takeOver });
  await servers.connect();
  servers.restart({});
  await servers.store.close();
  t.same([isRunning, servers.handleCount()], [false, 0]);
});

test('remote store: it closes if a takeover or the search for servers fails', async (t) => {
  const fail = (): never => {
    throw new Error('gone');
  };
  const rounds = [[{ host: 'a', port: 1 }]];
  for (const options of [{ takeOver: fail }, { candidates: () => rounds.pop() ?? fail() }]) {
    const servers = new ScriptedServers({ a: welcome() }, options);
    await servers.connect();
    servers.restart({});
    await nextTurn();
    t.match(servers.store.closeReason, { code: 'CLOSED', message: 'gone' });
  }
});
