/** The TLS checks between servers, and what an operator reads when a connection fails. */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { connect, TLSSocket } from 'node:tls';
import { t as file, type Test, test } from 'tap';
import { Certificates } from '../../../src/runtime/gateway/certificates.js';
import { askPlace, questionFrame } from '../../../src/runtime/gateway/questions.js';
import { SocketTransport } from '../../../src/runtime/gateway/socket-transport.js';
import type { Place } from '../../../src/runtime/gateway/transport.js';
import { openBootstrapListener } from '../../../src/store/bootstrap/bootstrap-listener.js';
import { listening } from '../../cut-streams.js';
import { freePorts, ServerProcess } from '../../store/bootstrap/fleet.js';
import { Authority, NO_OPENSSL } from './certificates.js';
import { serverOf } from './pair.js';

file.setTimeout(0);

const withOpenssl = { skip: NO_OPENSSL };
const host = '127.0.0.1';
const ANSWER = { isAnswer: true };

function transportOf(certs: string | undefined): SocketTransport {
  return new SocketTransport(certs === undefined ? undefined : new Certificates(certs));
}

/** A peer port that answers every question from a trusted caller. */
async function listen(t: Test, certs: string | undefined, at = host): Promise<Place> {
  const listener = await openBootstrapListener(
    transportOf(certs),
    { host: at, port: 0 },
    async () => ANSWER,
  );
  t.teardown(() => listener.close());
  return { host: at, port: listener.port };
}

const ask = (certs: string | undefined, place: Place) =>
  askPlace(transportOf(certs), place, {}, 600_000);

/** Returns a function that issues a certificate from the authority of the given name. */
function issuer(t: Test) {
  const folder = t.testdir();
  const [ours, theirs] = [
    new Authority(join(folder, 'ours')),
    new Authority(join(folder, 'theirs')),
  ];
  let count = 0;
  return (by: 'ours' | 'theirs', names = `IP:${host}`): string =>
    ({ ours, theirs })[by].issue(join(folder, `${count++}`), { names });
}

test('an earlier session is no substitute for a client certificate', withOpenssl, async (t) => {
  const certs = issuer(t)('ours');
  const place = await listen(t, certs);
  const { ca } = new Certificates(certs).credentials;
  let session: Buffer | undefined;
  for (const attempt of ['without a session', 'with the session']) {
    const socket = connect({ ...place, ca, session });
    socket.on('session', (ticket) => {
      session = ticket;
    });
    await once(socket, 'secureConnect');
    t.notOk(socket.isSessionReused(), attempt);
    socket.write(questionFrame({}));
    t.match((await socket.toArray()).join(''), /"refused":"it requires a client certificate/);
  }
});

test('a connection reads each certificate once, and reuses the context', withOpenssl, async (t) => {
  const certs = issuer(t)('ours');
  const place = await listen(t, certs);
  const certificates = new Certificates(certs);
  const reads = t.capture(
    TLSSocket.prototype,
    'getPeerCertificate',
    TLSSocket.prototype.getPeerCertificate,
  );
  await askPlace(new SocketTransport(certificates), place, {}, 600_000);
  t.equal(reads().length, 2, 'once by each end');
  const { current } = certificates;
  t.equal(certificates.contextOf(current), certificates.contextOf(current));
  t.not(certificates.contextOf({ ...current }), certificates.contextOf(current), 'changed files');
});

test('environment variables do not weaken the checks', withOpenssl, async (t) => {
  const issue = issuer(t);
  const [ours, theirs] = [issue('ours'), issue('theirs')];
  const [foreign, misnamed] = [
    await listen(t, theirs),
    await listen(t, issue('ours', 'DNS:x.test')),
  ];
  const [own] = await freePorts(1);
  const list = [own, foreign.port, misnamed.port].map((port) => `${host}:${port}`).join();
  const theirCa = join(theirs, 'ca.crt');
  const server = new ServerProcess(
    [
      ...['--join', list, '--peer-port', `${own}`, '--certs', ours],
      ...['--data', join(ours, 'data'), '--port', '0', '--no-http'],
    ],
    '--use-openssl-ca --tls-min-v1.0',
    [
      'env',
      'NODE_TLS_REJECT_UNAUTHORIZED=0',
      `NODE_EXTRA_CA_CERTS=${theirCa}`,
      `SSL_CERT_FILE=${theirCa}`,
    ],
  );
  t.teardown(() => server.end('SIGKILL'));
  await server.until(() => server.stderr.includes(`${misnamed.port}: `));
  t.match(server.stderr, new RegExp(`${foreign.port}: its certificate .*another authority`));
  t.match(server.stderr, new RegExp(`${misnamed.port}: its certificate .*this host`));
});

test('IPv6 addresses match a certificate however they are written', withOpenssl, async (t) => {
  const issue = issuer(t);
  const [named, other] = [issue('ours', 'IP:::ffff:127.0.0.1'), issue('ours', 'IP:::2')];
  // IPv4-mapped addresses reach an IPv4 listener, so the machine needs no IPv6 address.
  const { port } = await listen(t, named);
  for (const written of ['::ffff:127.0.0.1', '0:0:0:0:0:FFFF:7f00:1']) {
    t.same(await ask(named, { host: written, port }), ANSWER, written);
  }
  const wrong = await listen(t, other);
  await t.rejects(ask(named, { host: '::ffff:127.0.0.1', port: wrong.port }), /this host/);
});

test('a server with TLS and one without both name the mismatch', withOpenssl, async (t) => {
  const certs = issuer(t)('ours');
  await t.rejects(ask(certs, await listen(t, undefined)), /it does not use TLS .*--certs/);
  await t.rejects(ask(undefined, await listen(t, certs)), /it uses TLS .*--certs/);
  const [plain, secure] = [await serverOf(t, 'a'), await serverOf(t, 'b', { certs })];
  const reports = [plain, secure].map(({ next }) => next(({ reason }) => /TLS/.test(`${reason}`)));
  plain.system.servers.add('b', secure.place);
  secure.system.servers.add('a', plain.place);
  t.match(await Promise.all(reports), [{ reason: /it uses TLS/ }, { reason: /does not use TLS/ }]);
});

test('a connection that closes early is not blamed on certificates', withOpenssl, async (t) => {
  const port = await listening(
    t,
    createServer((socket) => socket.once('data', () => socket.destroy())),
  );
  const message = /^it closed the connection .*starting or stopping$/;
  for (const certs of [undefined, issuer(t)('ours')]) {
    await t.rejects(ask(certs, { host, port }), { message });
    const a = await serverOf(t, 'a', certs === undefined ? {} : { certs });
    const report = a.next(() => true);
    a.system.servers.add('b', `${host}:${port}`);
    t.match(await report, { reason: message });
  }
});
