import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { t as file, type Test, test } from 'tap';
import type { Envelope } from '../../../actors/ports.js';
import type { ActorSystem, SystemEvent } from '../../../src/index.js';
import { cutting } from '../../cut-streams.js';
import { until } from '../../until.js';
import { Authority, NO_OPENSSL } from './certificates.js';
import { ECHO, pairOf, serverOf } from './pair.js';
import { wireTap } from './wire-tap.js';

file.setTimeout(0);

const ONE = Uint8Array.of(1);
const SERVER = fileURLToPath(new URL('../../fixtures/echo-server.js', import.meta.url));

async function ask(system: ActorSystem, to: string): Promise<void> {
  const me = system.endpoint('asker');
  await me.request({ to, kind: 'custom', payload: ONE }).finally(() => me.close());
}

/** Says that, or nothing, and waits until the other end has had enough. */
function untilSentAway(port: number, word: Uint8Array): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => socket.write(word));
    socket.on('error', () => {}).resume();
    socket.once('close', () => resolve());
  });
}

/** Resolves with the port that it listens at. */
async function startProcess(t: Test, listen: string, a: string): Promise<[ChildProcess, string]> {
  const child = spawn(process.execPath, [SERVER, listen, a], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  t.teardown(() => child.kill('SIGKILL'));
  const [line] = (await once(child.stdout, 'data')) as [Buffer];
  return [child, line.toString().trim()];
}

test('gateway: a server that is killed and started again is reached again', async (t) => {
  const a = await serverOf(t, 'a');
  const { servers } = a.system;
  const [first, port] = await startProcess(t, '127.0.0.1:0', a.place);
  servers.add('b', `127.0.0.1:${port}`);
  await servers.connected('b');
  await ask(a.system, 'echo@b');
  const gone = a.next(({ isConnected }) => !isConnected);
  first.kill('SIGKILL');
  t.match(await gone, { server: 'b', isConnected: false, reason: /\w/ });
  const late = a.system.endpoint('late');
  const lost = late.request({ to: 'echo@b', kind: 'custom', payload: ONE, timeoutMs: 1 });
  await t.rejects(lost, { code: 'TIMEOUT' });
  const [second] = await startProcess(t, `127.0.0.1:${port}`, a.place);
  await servers.connected('b');
  await ask(a.system, 'echo@b');
  second.stdin?.end();
  await once(second, 'exit');
  t.equal(second.exitCode, 0, 'a server that closes ends');
});

test('gateway: a silent peer is detected, and reconnected when it responds', async (t) => {
  const a = await serverOf(t, 'a');
  const toA = await wireTap(t, a.system.servers.port);
  const b = await serverOf(t, 'b', { peers: { a: `127.0.0.1:${toA.port}` } });
  const toB = await wireTap(t, b.system.servers.port);
  const { servers } = a.system;
  servers.add('b', `127.0.0.1:${toB.port}`);
  await b.system.spawn({ name: 'echo', module: ECHO });
  await servers.connected('b');
  const silent = a.next(({ isConnected }) => !isConnected);
  toB.silence(true);
  toA.silence(true);
  await silent;
  toB.silence(false);
  toA.silence(false);
  await servers.connected('b');
  await ask(a.system, 'echo@b');
  const cut = a.next(({ isConnected }) => !isConnected);
  toB.cut();
  await cut;
  await servers.connected('b');
  await ask(a.system, 'echo@b');
});

test('gateway: a server can be disconnected, and its last messages are flushed', async (t) => {
  const { a, b } = await pairOf(t);
  await b.system.spawn({ name: 'echo', module: ECHO });
  const me = a.system.endpoint('me');
  a.system.network.disconnect('@b');
  const cut = me.request({ to: 'echo@b', kind: 'custom', payload: Uint8Array.of(1), timeoutMs: 1 });
  await t.rejects(cut, { code: 'TIMEOUT' }, 'a server can be taken off the network');
  a.system.network.heal();
  await me.request({ to: 'echo@b', kind: 'custom', payload: Uint8Array.of(1) });
  t.match(a.system.network.counters('me', '@b'), { sent: 2, dropped: 1 });

  const namesake = b.system.endpoint('me');
  const last = new Promise<Envelope>((resolve) => {
    namesake.onMessage = resolve;
  });
  me.send({ to: 'me@b', kind: 'custom', payload: new Uint8Array(1_000_000) });
  await a.system.close();
  t.equal((await last).payload.byteLength, 1_000_000);
});

test('gateway: frames arrive intact however the stream is split', async (t) => {
  const a = await serverOf(t, 'a');
  const toA = await cutting(t, a.system.servers.port);
  const b = await serverOf(t, 'b', { peers: { a: `127.0.0.1:${toA}` } });
  const toB = await cutting(t, b.system.servers.port);
  a.system.servers.add('b', `127.0.0.1:${toB}`);
  await b.system.spawn({ name: 'echo', module: ECHO });
  await a.system.servers.connected('b');
  const me = a.system.endpoint('me');
  const sizes = Array.from({ length: 100 }, (_, n) => n * n);
  const replies = sizes.map((size) =>
    me.request({ to: 'echo@b', kind: 'custom', payload: new Uint8Array(size).fill(size) }),
  );
  for (const [n, reply] of (await Promise.all(replies)).entries()) {
    const size = n * n;
    t.equal(Buffer.compare(reply.payload, new Uint8Array(size).fill(size)), 0);
  }
});

test('gateway: servers authenticate each other with certificates', {
  skip: NO_OPENSSL,
}, async (t) => {
  const folder = t.testdir();
  const authority = new Authority(join(folder, 'ca'));
  const certs = authority.issue(join(folder, 'good'));
  const lines: SystemEvent[] = [];
  const { a, b } = await pairOf(t, { certs, onEvent: (event) => lines.push(event) });
  const warning = { type: 'log', level: 'warn', message: /server\.crt expires on/ };
  t.match(
    lines.find(({ type }) => type === 'log'),
    warning,
    'the operator is warned of the expiry',
  );
  await b.system.spawn({ name: 'echo', module: ECHO });
  await ask(a.system, 'echo@b');

  const refusal = async (options: { certs?: string; cluster?: string; server?: string }) => {
    const { server = 'c', ...more } = options;
    const c = await serverOf(t, server, more);
    a.system.servers.add(server, c.place);
    const refused = c.next(({ reason }) => reason !== undefined);
    c.system.servers.add('a', a.place);
    const { reason } = await refused;
    await c.system.close();
    return reason;
  };
  const other = new Authority(join(folder, 'other')).issue(join(folder, 'stranger'));
  t.match(await refusal({ certs: other }), /its certificate was issued by another authority/);
  const expired = authority.issue(join(folder, 'expired'), { days: -1 });
  t.match(await refusal({ certs: expired }), /this server's certificate has expired/);
  const elsewhere = authority.issue(join(folder, 'elsewhere'), { names: 'DNS:c.example' });
  t.match(await refusal({ certs: elsewhere }), /127\.0\.0\.1, which the certificate .* not name/);
  t.match(await refusal({ certs, cluster: 'test' }), /cluster 'conclave', not 'test'/);
  t.match(await refusal({}), /certificate/);
  await ask(a.system, 'echo@b');

  // New files are used without a start.
  const renewed = await serverOf(t, 'd', { certs: expired });
  a.system.servers.add('d', renewed.place);
  const refused = renewed.next(({ reason }) => /has expired/.test(reason ?? ''));
  renewed.system.servers.add('a', a.place);
  await refused;
  cpSync(certs, expired, { recursive: true });
  await renewed.system.servers.connected('a');
});

test('gateway: a server with a wiped data directory must be admitted explicitly', async (t) => {
  const folder = t.testdir();
  const dataDir = join(folder, 'b');
  const a = await serverOf(t, 'a', { dataDir: join(folder, 'a') });
  const first = await serverOf(t, 'b', { dataDir, peers: { a: a.place } });
  a.system.servers.add('b', first.place);
  await a.system.servers.connected('b');
  await first.system.close();
  const again = { dataDir, listen: first.place, peers: { a: a.place } };
  const second = await serverOf(t, 'b', again);
  await second.system.servers.connected('a');
  await second.system.close();
  rmSync(dataDir, { recursive: true });

  const third = await serverOf(t, 'b', again);
  const refused = await third.next(({ reason }) => /data directory/.test(reason ?? ''));
  t.match(refused.reason, /directory of server 'b' is not its original one.*servers\.forget/);
  const late = a.system.servers.connected('b');
  a.system.servers.forget('b');
  await late;
  await t.rejects(serverOf(t, 'c', { dataDir }), { code: 'DATA_LOCKED' });
  await third.system.close();
  await t.rejects(serverOf(t, 'c', { dataDir }), {
    code: 'USAGE',
    message: /belongs to server 'b'/,
  });
});

test('gateway: a server with a failing disk can connect, and warns that it cannot store its peers', async (t) => {
  const dataDir = join(t.testdir(), 'a');
  const warnings: string[] = [];
  const a = await serverOf(t, 'a', {
    dataDir,
    onEvent: (event) => {
      if (event.type === 'log') warnings.push(event.message);
    },
  });
  rmSync(dataDir, { recursive: true });
  const b = await serverOf(t, 'b', { dataDir: join(t.testdirName, 'b'), peers: { a: a.place } });
  a.system.servers.add('b', b.place);
  await a.system.servers.connected('b');
  t.match(warnings, [/server\.json cannot be written/]);
});

test('gateway: two servers of one name, and one that is given its own address', async (t) => {
  const { a } = await pairOf(t);
  const second = await serverOf(t, 'b');
  const refused = second.next(({ reason }) => /another server 'b' is connected/.test(reason ?? ''));
  second.system.servers.add('a', a.place);
  t.match(await refused, { server: 'a', isConnected: false });
  const itself = a.next(({ server, reason }) => server === 'c' && reason !== undefined);
  a.system.servers.add('c', a.place);
  t.match(await itself, { reason: /address of this server itself/ });
});

test('gateway: unauthenticated connections are closed at once, and affect no others', async (t) => {
  const { a, b } = await pairOf(t);
  await b.system.spawn({ name: 'echo', module: ECHO });
  const huge = Buffer.from([0xff, 0xff, 0xff, 0xff, 0]);
  const words = [huge, Buffer.from('GET / HTTP/1.1\r\n\r\n'), Buffer.alloc(100_000, 7)];
  for (const word of words) {
    await untilSentAway(b.system.servers.port, word);
  }
  await untilSentAway(b.system.servers.port, Buffer.alloc(0));
  // A connection is counted when its close is handled, which the other end may see first.
  await until(async () => (await b.system.servers.stats()).strangerCount >= 4);
  t.match(await b.system.servers.stats(), { strangerCount: 4 });
  await ask(a.system, 'echo@b');
});

test('gateway: it restarts on the same port after a crash', async (t) => {
  const { a, b } = await pairOf(t);
  await b.system.spawn({ name: 'echo', module: ECHO });
  const gone = a.next(({ isConnected }) => !isConnected);
  await b.system.restart('@b');
  await gone;
  await Promise.all([a.system.servers.connected('b'), b.system.servers.connected('a')]);
  await ask(a.system, 'echo@b');
});

test('gateway: a failed start gives advice', async (t) => {
  const { a } = await pairOf(t);
  const start = (options: object) => serverOf(t, 'c', options);
  await t.rejects(start({ listen: a.place }), { code: 'LISTEN', message: /port is in use/ });
  await t.rejects(start({ listen: '0.0.0.0:0' }), { code: 'USAGE', message: /set 'certs'/ });
  const peers = { b: 'b.example' };
  await t.rejects(start({ peers }), { code: 'USAGE', message: /not a loopback address/ });
  await t.rejects(start({ peers: { c: a.place } }), { code: 'USAGE', message: /itself/ });
  await t.rejects(start({ peers: { 'a@b': a.place } }), { code: 'USAGE', message: /name/ });
  await t.rejects(start({ certs: t.testdir({}) }), {
    code: 'INPUT',
    message: /ca\.crt does not exist/,
  });
  await t.rejects(a.system.servers.connected('z'), { code: 'USAGE', message: /no server 'z'/ });
});
