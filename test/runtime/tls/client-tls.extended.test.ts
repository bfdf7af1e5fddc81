/** TLS on the Redis port, with real clients. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { inspect } from 'node:util';
import { Cluster, Redis } from 'ioredis';
import { createClient, createCluster, createSentinel } from 'redis';
import { t as file, type Test, test } from 'tap';
import { type RedisServerOptions, type SystemEvent, startServer } from '../../../src/entry/lazy.js';
import { questionFrame } from '../../../src/runtime/gateway/questions.js';
import { CommandClient } from '../../../src/tools/live/command-client.js';
import { exhibitOf } from '../../../src/tools/live/store-exhibit.js';
import { freePorts } from '../../store/bootstrap/fleet.js';
import { conclave } from '../../tools/cli/child.js';
import { until } from '../../until.js';
import { NO_OPENSSL } from '../gateway/certificates.js';
import { serverOf } from '../gateway/pair.js';
import { credentialsIn, HOST, makeCertificates, wireTo } from './fixtures.js';

file.setTimeout(0);

const password = 'secret';

async function serve(t: Test, options: RedisServerOptions) {
  const server = await startServer({
    port: 0,
    replicas: 1,
    memory: options.dataDir === undefined,
    ...options,
  });
  t.teardown(() => server.close());
  return server;
}

/** Signs `NAME.crt` with `openssl`, or self-signs it if there is no issuer. */
function sign(cwd: string, name: string, issuer: string | undefined, extensions: string): string {
  const run = (line: string) => execFileSync('openssl', line.split(' '), { cwd, stdio: 'pipe' });
  writeFileSync(join(cwd, 'extensions'), extensions);
  // RSA keys are slow to generate, so only one certificate has one.
  const key = name === 'first' ? 'rsa:2048' : 'ec -pkeyopt ec_paramgen_curve:P-256';
  run(`req -new -newkey ${key} -nodes -subj /CN=${name} -keyout ${name}.key -out request`);
  const by = issuer ? `-CA ${issuer}.crt -CAkey ${issuer}.key` : `-signkey ${name}.key`;
  run(`x509 -req -in request ${by} -days 60 -extfile extensions -out ${name}.crt`);
  return readFileSync(join(cwd, `${name}.crt`), 'utf8');
}

test('ioredis and node-redis connect directly, as Cluster and as Sentinel clients', async (t) => {
  const folder = t.testdir();
  const { server: certs, client, caFile } = await makeCertificates(folder);
  const peerPorts = await freePorts(2);
  const list = peerPorts.map((port) => `${HOST}:${port}`);
  const shared = { certs, password, tls: { clientCaFile: caFile } };
  const [single, ...members] = await Promise.all([
    serve(t, { ...shared, cluster: true }),
    ...peerPorts.map((peerPort) => {
      return serve(t, { ...shared, join: list, peerPort, dataDir: join(folder, `${peerPort}`) });
    }),
  ]);
  const tls = credentialsIn(client);
  const options = { password, socket: { tls: true as const, ...tls } };
  const sentinels = members.map(({ port }) => ({ host: HOST, port }));
  const url = `rediss://${HOST}:${members[0]?.port}`;
  const seed = { host: HOST, port: single.port };
  const viaSentinel = {
    sentinelTLS: tls,
    enableTLSForSentinelMode: true,
    sentinelPassword: password,
  };
  const ioredis = [
    new Redis(url, { password, tls }),
    new Cluster([seed], { redisOptions: { password, tls } }),
    new Redis({ name: 'conclave', sentinels, password, tls, ...viaSentinel }),
  ];
  const nodeRedis = [
    createClient({ url, ...options }),
    createCluster({ rootNodes: [{ socket: seed }], defaults: options }),
    createSentinel({
      name: 'conclave',
      sentinelRootNodes: sentinels,
      sentinelClientOptions: options,
      nodeClientOptions: options,
    }),
  ];
  t.teardown(async () => {
    for (const it of ioredis) it.disconnect();
    for (const it of nodeRedis) await it.destroy();
  });
  await Promise.all(nodeRedis.map((it) => it.connect()));
  const keys = [...'abcdefgh'];
  for (const [at, it] of [...ioredis, ...nodeRedis].entries()) {
    const value = `${at}`.repeat(300_000);
    const redis = it as Pick<Redis, 'get' | 'set'>;
    for (const key of keys) await redis.set(key, value);
    const values = await Promise.all(keys.map((key) => redis.get(key)));
    t.ok(
      values.every((found) => found === value),
      `client ${at}`,
    );
  }

  const [peerPort = 0] = peerPorts;
  const asPeer = async (credentials: typeof tls): Promise<string> => {
    const wire = wireTo(t, peerPort, credentials);
    wire.send(questionFrame({ type: 'join', name: 'app', place: `${HOST}:1`, disk: 'd' }));
    return wire.closed();
  };
  t.match(await asPeer(tls), /"refused":"it accepts only server certificates/);
  t.same(
    members[0]?.certificates().map(({ port, kind }) => `${port} ${kind}`),
    ['peer own', 'peer ca', 'redis own', 'redis ca'],
  );
});

test('a client needs both its certificate and the password', async (t) => {
  const folder = t.testdir();
  const ours = await makeCertificates(join(folder, 'ours'));
  const theirs = await makeCertificates(join(folder, 'theirs'));
  // The clients have another CA than the server.
  const tls = { clientCaFile: theirs.caFile };
  const server = await serve(t, { certs: ours.server, password, tls });
  const { port } = server;
  const { ca } = credentialsIn(ours.client);
  const ping = (options?: object) => wireTo(t, port, options).ask('PING');
  t.match(await ping(), { message: /requires TLS/ });
  t.match(await ping({ ca }), { message: /requires a client certificate/ });
  t.match(await ping(credentialsIn(ours.client)), { message: /does not trust/ });
  t.match(await ping({ ...credentialsIn(theirs.client), ca }), { message: /NOAUTH/ });
  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
    const first = wireTo(t, port, { ...credentialsIn(theirs.client), ca, maxVersion });
    const ticket = once(first.socket, 'session');
    t.equal(await first.ask('AUTH', password), 'OK');
    const [session] = await ticket;
    t.match(await ping({ ca, session, maxVersion }), { message: /requires a client certificate/ });
  }
  const { commands } = exhibitOf(server, password);
  const visualizer = new CommandClient(commands as NonNullable<typeof commands>);
  t.teardown(() => visualizer.close());
  t.equal(await visualizer.line('SET k v'), 'OK', 'the visualizer reaches its own server');

  const admin = (...words: string[]) =>
    conclave(['admin', 'status', '--port', `${port}`, ...words]);
  const own = [
    '--cert',
    join(theirs.client, 'client.crt'),
    '--key',
    join(theirs.client, 'client.key'),
  ];
  const backup = ['admin', 'backup', join(theirs.client, 'backup'), '--port', `${port}`];
  const [saved, local, plain, unknown, misnamed] = await Promise.all([
    conclave([...backup, '--cacert', ours.caFile, ...own]),
    admin('--cacert', ours.caFile, ...own),
    admin(),
    admin('--cacert', theirs.caFile, ...own),
    admin('--cacert', ours.caFile, '--sni', 'b.example', ...own),
  ]);
  t.match(local, { code: 0, stdout: /leader/ }, 'the admin token replaces the password');
  t.match(saved, { code: 0, stdout: /^wrote / });
  t.match(plain.stderr, /requires TLS/);
  t.match(unknown.stderr, /unknown authority .*--cacert/);
  t.match(misnamed.stderr, /names .*127\.0\.0\.1.*, not b\.example/);
});

test('another CA: chains, RSA, CRLF, and renewal', { skip: NO_OPENSSL }, async (t) => {
  const folder = t.testdir();
  const asCa = 'basicConstraints=critical,CA:true';
  const ca = sign(folder, 'root', undefined, asCa);
  const middle = sign(folder, 'middle', 'root', asCa);
  const [certFile, keyFile] = [join(folder, 'chain.pem'), join(folder, 'key.pem')];
  const install = (name: string): void => {
    const own = sign(folder, name, 'middle', `subjectAltName=IP:${HOST}`);
    writeFileSync(certFile, (own + middle).replaceAll('\n', '\r\n'));
    const key = readFileSync(join(folder, `${name}.key`), 'utf8');
    writeFileSync(keyFile, key.replaceAll('\n', '\r\n'));
  };
  install('first');
  const cert = sign(folder, 'app', 'middle', 'basicConstraints=CA:false') + middle;
  const client = { ca, cert, key: readFileSync(join(folder, 'app.key')) };
  const tls = { certFile, keyFile, clientCaFile: join(folder, 'root.crt') };
  const server = await serve(t, { tls });
  const served = async () => {
    const wire = wireTo(t, server.port, client);
    t.equal(await wire.ask('PING'), 'PONG', 'without a password, the certificate is enough');
    return { wire, name: (wire.socket as TLSSocket).getPeerCertificate().subject.CN };
  };
  const before = await served();
  writeFileSync(certFile, readFileSync(certFile, 'utf8').slice(0, -100));
  t.equal((await served()).name, 'first', 'a half-written file is ignored');
  install('second');
  t.equal((await served()).name, 'second');
  t.equal(await before.wire.ask('PING'), 'PONG');
  t.same(
    server.certificates().map(({ subject }) => subject),
    ['CN=second', 'CN=middle', 'CN=root'],
  );

  const certs = join(folder, 'certs');
  const files = {
    'ca.crt': ca,
    'server.crt': readFileSync(certFile),
    'server.key': readFileSync(keyFile),
  };
  mkdirSync(certs);
  for (const [name, text] of Object.entries(files)) writeFileSync(join(certs, name), text);
  const [peerPort = 0] = await freePorts(1);
  await serve(t, { certs, peerPort, join: [`${HOST}:${peerPort}`], dataDir: join(folder, 'data') });
  const asPeer = wireTo(t, peerPort, client);
  asPeer.send(questionFrame({ type: 'who' }));
  t.match(await asPeer.closed(), /only server certificates/, 'even without an extended key usage');
  writeFileSync(tls.clientCaFile, sign(folder, 'other', undefined, asCa));
  await t.resolves(before.wire.closed(), 'removing the root closes the connections of its chain');
});

test('peers that name their host in different ways connect', { skip: NO_OPENSSL }, async (t) => {
  const folder = t.testdir({ a: {}, b: {} });
  const ca = sign(folder, 'root', undefined, 'basicConstraints=critical,CA:true');
  const start = (server: string, commonName: string, extensions: string) => {
    const certs = join(folder, server);
    writeFileSync(join(certs, 'ca.crt'), ca);
    writeFileSync(join(certs, 'server.crt'), sign(folder, commonName, 'root', extensions));
    writeFileSync(join(certs, 'server.key'), readFileSync(join(folder, `${commonName}.key`)));
    return serverOf(t, server, { certs });
  };
  const a = await start('a', 'localhost', 'basicConstraints=CA:false');
  const b = await start('b', 'b', `subjectAltName=IP:${HOST}`);
  b.system.servers.add('a', a.place.replace(HOST, 'localhost'));
  const outcome = a.next(
    ({ isConnected, reason }) => isConnected || /certificate/.test(`${reason}`),
  );
  await b.system.servers.stats();
  a.system.servers.add('b', b.place);
  t.match(await outcome, { isConnected: true });
});

test('handshakes count toward the client limit, and time out', async (t) => {
  const { server: certs, client } = await makeCertificates(t.testdir());
  const tls = credentialsIn(client);
  const { port } = await serve(t, { certs, tls: true, clientsMax: 3, times: { authMs: 600_000 } });
  const idle = Array.from({ length: 10 }, () => wireTo(t, port));
  await until(async () => idle.filter(({ isClosed }) => !isClosed).length === 3);
  for (let at = 0; at < 3; at++) t.equal(await wireTo(t, port, tls).ask('PING'), 'PONG');
  await Promise.all(idle.map((it) => it.closed()));
  t.match(await wireTo(t, port, tls).ask('PING'), { message: /max number of clients/ });

  const hasty = await serve(t, { certs, tls: true, times: { authMs: 200 } });
  const [silent, slow] = [wireTo(t, hasty.port), wireTo(t, hasty.port)];
  slow.send(Uint8Array.of(0x16, 3, 1, 0x3f, 0));
  const drip = setInterval(() => slow.send(Uint8Array.of(1)), 50);
  t.teardown(() => clearInterval(drip));
  await t.resolves(Promise.all([silent.closed(), slow.closed()]));
});

test('a port without TLS warns the operator, and fails a TLS client at once', async (t) => {
  const events: SystemEvent[] = [];
  const times = { authMs: 600_000, partialMs: 600_000 };
  const { port } = await serve(t, {
    host: '0.0.0.0',
    password,
    times,
    onEvent: (it) => events.push(it),
  });
  t.match(
    events
      .filter(({ type }) => type === 'log')
      .find((it) => 'message' in it && /clear text/.test(it.message)),
    { level: 'warn' },
  );
  const passwordFile = join(t.testdir({ password }), 'password');
  const admin = (...words: string[]) =>
    conclave(['admin', 'status', '--port', `${port}`, '--password-file', passwordFile, ...words]);
  // 0.0.0.0 is not a loopback address, but connecting to it reaches this machine.
  const [withTls, remote, local] = await Promise.all([
    admin('--host', '0.0.0.0', '--tls'),
    admin('--host', '0.0.0.0'),
    admin(),
  ]);
  t.match(withTls.stderr, /that port does not use TLS/);
  t.match(remote.stderr, /the password crosses the network in clear text/);
  t.notMatch(withTls.stderr + local.stderr, /clear text/);
});

test('unusable TLS options are refused before anything starts', async (t) => {
  const folder = t.testdir({ empty: '' });
  const { server, client, caFile } = await makeCertificates(join(folder, 'certs'));
  const [certFile, keyFile] = [join(server, 'server.crt'), join(server, 'server.key')];
  const cases: readonly (readonly [unknown, RegExp])[] = [
    [true, /give --certs/],
    [{ certFile }, /both --tls-cert and --tls-key/],
    [{ certFile, keyFile, ca: caFile }, /has no option/],
    [{ certFile, keyFile: join(client, 'client.key') }, /does not match server\.crt/],
    [{ certFile: keyFile, keyFile: certFile }, /has no certificate/],
    [{ certFile, keyFile: certFile }, /has no private key/],
    [{ certFile, keyFile, clientCaFile: join(folder, 'empty') }, /has no certificate/],
    [{ certFile, keyFile, clientCaFile: join(folder, 'none') }, /does not exist/],
  ];
  for (const [tls, message] of cases) await t.rejects(serve(t, { tls: tls as true }), { message });
  const pem = readFileSync(keyFile, 'utf8');
  for (const options of [{ tls: { certFile, keyFile: pem } }, { tls: true, certs: pem }]) {
    const shown = await serve(t, options).then(String, inspect);
    t.match(shown, /path of a PEM file/);
    t.notMatch(shown, 'PRIVATE KEY', 'a key given as a path is not printed');
  }
  const open = serve(t, { host: '0.0.0.0', tls: { certFile, keyFile } });
  await t.rejects(open, /give a password, or require client certificates/);
});
