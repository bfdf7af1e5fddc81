/** Common mistakes when starting servers. Each must produce one line that says what to do. */
import { once } from 'node:events';
import { copyFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { repeatTest, test } from '../../repeats.js';
import { Authority, NO_OPENSSL } from '../../runtime/gateway/certificates.js';
import { freePorts, ServerProcess } from './fleet.js';

file.setTimeout(0);

const withOpenssl = { skip: NO_OPENSSL };
/** A resolver that knows no name, so that none is asked. */
const NO_NAMES = `const dns = require('node:dns');
const { lookup } = dns;
dns.lookup = (host, ...rest) => require('node:net').isIP(host) ? lookup(host, ...rest)
  : setImmediate(rest.at(-1), Object.assign(new Error(host), { code: 'ENOTFOUND' }));`;

/** Two places, and how to start the server of either. */
async function twoPlaces(t: Test) {
  const folder = t.testdir();
  const ports = await freePorts(2);
  const [first = '', second = ''] = ports.map((port) => `127.0.0.1:${port}`);
  const start = (at: number, list: string, words: readonly string[] = [], nodeOptions = '') => {
    const own = ['--data', join(folder, `data-${at}`), '--peer-port', `${ports[at]}`];
    const all = ['--join', list, ...own, '--port', '0', '--no-http', ...words];
    const server = new ServerProcess(all, nodeOptions);
    t.teardown(() => server.end('SIGKILL'));
    return server;
  };
  const certs = (name: string, days = 90) =>
    new Authority(join(folder, `ca-${name}`)).issue(join(folder, name), { days });
  return { folder, ports, first, second, both: `${first},${second}`, start, certs };
}

/** It ends, with nothing but that line. */
async function refuses(t: Test, server: ServerProcess, line: RegExp): Promise<void> {
  t.ok(await server.ended, 'its exit code is not 0');
  const lines = server.stderr.trim().split('\n');
  t.match(lines[0], line, `${lines[0]}`);
  t.same(
    lines.slice(1).filter((it) => !it.includes('--help')),
    [],
  );
}

/** The server waits if the problem can be fixed elsewhere. */
async function waits(t: Test, server: ServerProcess, what: string, remedy: RegExp): Promise<void> {
  await server.until(() => server.stderr.includes(what));
  const line = server.stderr.split('\n').find((it) => it.includes(what));
  t.match(line, remedy, `${line}`);
  t.equal(server.stdout, '', 'it does not serve');
}

test('bad input: a name that does not resolve', withOpenssl, async (t) => {
  const { folder, first, start, certs } = await twoPlaces(t);
  const resolver = join(folder, 'resolver.cjs');
  writeFileSync(resolver, NO_NAMES);
  const preload = `--require ${JSON.stringify(resolver)}`;
  const server = start(0, `${first},b.invalid`, ['--certs', certs('a')], preload);
  await waits(t, server, 'b.invalid:6370', /does not resolve: correct it, or add it to DNS/);
});

test('bad input: a port in use, at the first start and at a later one', async (t) => {
  const { ports, first, second, start } = await twoPlaces(t);
  const member = start(0, first, ['--replicas', '1']);
  await member.ready();
  await member.end('SIGTERM');
  for (const port of ports) {
    const holder = createServer().listen(port, '127.0.0.1');
    t.teardown(() => holder.close());
    await once(holder, 'listening');
  }
  await refuses(t, start(1, second), /the port is in use; choose another with --peer-port/);
  await refuses(t, start(0, first), /the port is in use; .*stop the program that is using it/);
  const health = start(1, second, ['--health-port', `${ports[0]}`]);
  await refuses(t, health, /choose another with --health-port/);
});

repeatTest('bad input: a certificate of another authority', withOpenssl, async (t) => {
  const { both, start, certs } = await twoPlaces(t);
  const [ours, theirs, mixed] = [certs('a'), certs('b'), certs('c')];
  copyFileSync(join(ours, 'ca.crt'), join(mixed, 'ca.crt'));
  await refuses(t, start(0, both, ['--certs', mixed]), /another authority .*conclave cert server/);
  for (const server of [start(0, both, ['--certs', ours]), start(1, both, ['--certs', theirs])]) {
    await waits(t, server, 'another authority', /use one for all servers/);
  }
});

test('bad input: a certificate that has expired', withOpenssl, async (t) => {
  const { both, start, certs } = await twoPlaces(t);
  const server = start(0, both, ['--certs', certs('a', -1)]);
  await refuses(t, server, /server\.crt has expired on .*conclave cert server/);
});

test('bad input: a certificate that expires soon is reported at once', withOpenssl, async (t) => {
  const { first, start, certs } = await twoPlaces(t);
  const server = start(0, first, ['--certs', certs('soon', 5), '--replicas', '1']);
  await server.ready();
  await server.end('SIGTERM');
  t.match(server.stderr, /server\.crt expires on .*: renew it before then/);
});

repeatTest(
  'bad input: a certificate that does not name the joining server',
  withOpenssl,
  async (t) => {
    const { first, ports, start, certs } = await twoPlaces(t);
    const words = ['--certs', certs('both'), '--replicas', '1'];
    await start(0, first, words).ready();
    const misnamed = start(1, first, [...words, '--advertise', 'localhost']);
    await refuses(t, misnamed, /does not name localhost, .*give --advertise .*127\.0\.0\.1/);
    await start(1, first, words).ready();
    // Linux has this loopback address. Binding it fails if a server listens on all interfaces.
    const otherListener = createServer().listen(ports[1], '127.0.0.2');
    await t.resolves(
      once(otherListener, 'listening'),
      'servers of one machine listen on loopback only',
    );
    otherListener.close();
  },
);

test('bad input: a key that does not match the certificate', withOpenssl, async (t) => {
  const { both, start, certs } = await twoPlaces(t);
  const own = certs('a');
  copyFileSync(join(certs('b'), 'server.key'), join(own, 'server.key'));
  await refuses(t, start(0, both, ['--certs', own]), /does not match server\.crt: copy the two/);
});

test('bad input: a join list that omits this server', async (t) => {
  const { second, start } = await twoPlaces(t);
  await waits(t, start(0, second), 'does not name this server', /add its address/);
});

repeatTest('bad input: two servers with the same name, at bootstrap and later', async (t) => {
  const { first, both, start } = await twoPlaces(t);
  const words = ['--name', 'a', '--replicas', '1'];
  const founders = [start(0, both, words), start(1, both, words)];
  for (const it of founders) await waits(t, it, "called 'a' too", /a unique --name/);
  await Promise.all(founders.map((it) => it.end('SIGTERM')));
  await start(0, first, words).ready();
  await waits(t, start(1, first, words), "'a' is known", /a name of its own \(--name\)/);
});

test('bad input: an invalid name, address or timeout', async (t) => {
  const { both, start } = await twoPlaces(t);
  await refuses(t, start(0, both, ['--name', 'a@b']), /invalid server name/);
  await refuses(t, start(0, both, ['--advertise', '0.0.0.0']), /give the name or the address/);
  await refuses(t, start(0, both, ['--election', '99', '--heartbeat', '99']), /must be shorter/);
  await refuses(t, start(0, both, ['--heartbeat', '1000']), /shorter than --election \(600\)/);
});
