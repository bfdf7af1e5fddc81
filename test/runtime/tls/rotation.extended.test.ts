/** Rotates the certificate authority of a running cluster, as the operations guide describes. */
import 'reflect-metadata';
import { KeyObject, webcrypto } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import { t as file, test } from 'tap';
import { startServer } from '../../../src/entry/lazy.js';
import { Certificates } from '../../../src/runtime/gateway/certificates.js';
import { makeClientCertificate } from '../../../src/runtime/gateway/make-certificates.js';
import { askPlace } from '../../../src/runtime/gateway/questions.js';
import { SocketTransport } from '../../../src/runtime/gateway/socket-transport.js';
import { commandsUnder, runCommand } from '../../docs/procedures.js';
import { freePorts } from '../../store/bootstrap/fleet.js';
import { Writers } from '../../store/bootstrap/writers.js';
import { pairOf } from '../gateway/pair.js';
import { credentialsIn, HOST, wireTo } from './fixtures.js';

file.setTimeout(0);

const NAMES = ['a', 'b', 'c'];
const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };

/** Writes certificates as 0.1.1 did: the CA has a fixed name, and servers no key identifiers. */
async function makeReleasedCertificates(root: string): Promise<void> {
  x509.cryptoProvider.set(webcrypto);
  const issuer = 'CN=Conclave authority';
  const newKeys = () => webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const spkiOf = async ({ publicKey }: webcrypto.CryptoKeyPair) =>
    new Uint8Array(await webcrypto.subtle.exportKey('spki', publicKey));
  const ca = await newKeys();
  const write = async (
    stem: string,
    subject: string,
    keys: typeof ca,
    extensions: x509.Extension[],
  ) => {
    const certificate = await x509.X509CertificateGenerator.create({
      ...{ subject, issuer, extensions, serialNumber: '01', signingAlgorithm: ALGORITHM },
      ...{ notBefore: new Date(0), notAfter: new Date(Date.now() + 90 * 86_400_000) },
      ...{ publicKey: await spkiOf(keys), signingKey: ca.privateKey },
    });
    writeFileSync(`${stem}.crt`, certificate.toString('pem'));
    writeFileSync(
      `${stem}.key`,
      KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' }),
    );
  };
  for (const name of NAMES) mkdirSync(join(root, name), { recursive: true });
  await write(join(root, 'ca'), issuer, ca, [
    new x509.BasicConstraintsExtension(true, 0, true),
    await x509.SubjectKeyIdentifierExtension.create(await spkiOf(ca)),
  ]);
  for (const name of NAMES) {
    const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
    await write(join(root, name, 'server'), `CN=${HOST}`, await newKeys(), [
      new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
      new x509.SubjectAlternativeNameExtension([{ type: 'ip', value: HOST }]),
    ]);
    cpSync(join(root, 'ca.crt'), join(root, name, 'ca.crt'));
  }
}

test('operations guide: rotating the authority of 0.1.1 fails no request', async (t) => {
  const folder = t.testdir();
  const [root, installed] = [join(folder, 'certs'), join(folder, 'installed')];
  await makeReleasedCertificates(root);
  const app = join(root, 'clients', 'app');
  await makeClientCertificate(root, app, { name: 'app', days: 60 });
  cpSync(root, installed, { recursive: true });
  cpSync(join(root, 'a'), join(folder, 'old-server'), { recursive: true });
  const ports = await freePorts(3);
  const servers = await Promise.all(
    NAMES.map(async (name, at) => {
      const certs = join(installed, name);
      const server = await startServer({
        ...{ name, certs, join: ports.map((it) => `${HOST}:${it}`), peerPort: ports[at] ?? 0 },
        ...{ port: 0, dataDir: join(folder, name), tls: { clientCaFile: join(certs, 'ca.crt') } },
      });
      t.teardown(() => server.close());
      return server;
    }),
  );
  const port = servers[0]?.port ?? 0;
  const old = credentialsIn(app);
  const lingering = wireTo(t, port, old);
  const [[session]] = await Promise.all([once(lingering.socket, 'session'), lingering.ask('PING')]);
  const writers = new Writers();
  const connect = () => servers.map((it) => wireTo(t, it.port, credentialsIn(app)));
  let wires = connect();
  for (const wire of wires) void writers.write(wire);
  const askPeer = (certs: string, at: number) => {
    const transport = new SocketTransport(new Certificates(certs));
    return askPlace(transport, { host: HOST, port: ports[at] ?? 0 }, { type: 'who' }, 600_000);
  };

  for (const command of commandsUnder('Rotating the certificate authority')) {
    t.equal(await lingering.ask('PING'), 'PONG', 'the old authority is still trusted');
    await runCommand(command, folder);
    for (const name of NAMES) {
      cpSync(join(root, name), join(installed, name), { recursive: true });
      // The servers now have the files of two different steps.
      t.match(await askPeer(join(installed, 'a'), 2), { name: 'c' });
      t.match(await askPeer(join(installed, 'c'), 0), { name: 'a' });
      await writers.progress();
    }
    if (!command.includes('reissue')) continue;
    for (const wire of wires) wire.close();
    wires = connect();
    for (const wire of wires) void writers.write(wire);
  }

  await lingering.closed();
  await writers.progress();
  t.same(
    wires.map(({ isClosed }) => isClosed),
    [false, false, false],
  );
  t.same(writers.failures, []);
  const reader = wireTo(t, port, credentialsIn(app));
  t.same(await writers.lost((...words) => reader.ask(...words)), []);
  const { ca } = credentialsIn(app);
  t.match(await wireTo(t, port, { ...old, ca, session }).ask('PING'), { message: /not trust/ });
  cpSync(join(root, 'ca.crt'), join(folder, 'old-server', 'ca.crt'));
  await t.rejects(askPeer(join(folder, 'old-server'), 0), /another authority/);
  for (const wire of wires) wire.close();
});

test('removing an authority disconnects a server that still uses it', async (t) => {
  const folder = t.testdir();
  const [certs, other] = [join(folder, 'old', 'a'), join(folder, 'new', 'a')];
  for (const root of ['old', 'new']) await makeReleasedCertificates(join(folder, root));
  const { a } = await pairOf(t, { certs });
  await a.system.servers.connected('b');
  const refused = a.next(({ reason }) => /another authority/.test(reason ?? ''));
  cpSync(join(other, 'ca.crt'), join(certs, 'ca.crt'));
  t.match(await refused, { server: 'b', isConnected: false });
});
