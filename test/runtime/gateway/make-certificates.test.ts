import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { Certificates } from '../../../src/runtime/gateway/certificates.js';
import {
  makeAuthority,
  makeServerCertificate,
} from '../../../src/runtime/gateway/make-certificates.js';

const DAY_MS = 86_400_000;

test('cert: each server gets a folder with a certificate that the authority signed', async (t) => {
  const certs = join(t.testdir(), 'certs');
  await makeAuthority(certs, 10);
  const folder = join(certs, 'a');
  const hosts = ['a.example', '127.0.0.1', '::1'];
  await makeServerCertificate(certs, folder, { hosts, days: 5 });

  const read = (path: string) => readFileSync(join(certs, path));
  const [authority, server] = [read('ca.crt'), read('a/server.crt')].map(
    (pem) => new X509Certificate(pem),
  ) as [X509Certificate, X509Certificate];
  t.ok(authority.ca);
  t.notOk(server.ca);
  t.ok(server.verify(authority.publicKey));
  t.ok(server.checkPrivateKey(createPrivateKey(read('a/server.key'))));
  t.ok(server.checkHost('a.example'));
  t.notOk(server.checkHost('b.example'));
  for (const ip of hosts.slice(1)) t.ok(server.checkIP(ip), ip);
  const days = (Date.parse(server.validTo) - Date.now()) / DAY_MS;
  t.ok(days > 4.9 && days < 5.1, `${days} days`);
  const certificates = new Certificates(folder);
  t.match(certificates.warning(Date.now()), /server\.crt expires on/);
  t.equal(certificates.warning(Date.now() - 40 * DAY_MS), undefined, 'not 45 days before');
  if (process.platform !== 'win32') {
    for (const key of ['ca.key', 'a/server.key']) {
      t.equal(statSync(join(certs, key)).mode & 0o077, 0, `${key} is its owner's`);
    }
  }
});

test('cert: it replaces a server’s certificate, and never an authority', async (t) => {
  const certs = t.testdir();
  const folder = join(certs, 'a');
  const make = (hosts: readonly string[]) => {
    return makeServerCertificate(certs, folder, { hosts, days: 1 });
  };
  await t.rejects(make(['a']), { code: 'INPUT', message: /conclave cert ca/ });
  await makeAuthority(certs, 1);
  await t.rejects(makeAuthority(certs, 1), { code: 'USAGE', message: /ca\.crt already/ });
  await make(['a']);
  const before = readFileSync(join(folder, 'server.crt'), 'utf8');
  await make(['a']);
  t.not(readFileSync(join(folder, 'server.crt'), 'utf8'), before);
  await t.rejects(make(['a/b']), { code: 'USAGE' });
  await t.rejects(make(['https://a']), { code: 'USAGE' });
});
