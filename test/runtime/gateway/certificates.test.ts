import { copyFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { Certificates } from '../../../src/runtime/gateway/certificates.js';
import {
  makeAuthority,
  makeServerCertificate,
} from '../../../src/runtime/gateway/make-certificates.js';
import { describeSocketError } from '../../../src/runtime/gateway/socket-connection.js';

test('certificates: mismatched files are refused, and the old ones stay in use during replacement', async (t) => {
  const folder = t.testdir();
  const [a, b] = [join(folder, 'a'), join(folder, 'b')];
  await makeAuthority(folder, 1);
  for (const it of [a, b]) await makeServerCertificate(folder, it, { hosts: ['a'], days: 1 });
  const certificates = new Certificates(a);
  const { cert } = certificates.credentials;

  copyFileSync(join(b, 'server.key'), join(a, 'server.key'));
  t.throws(() => new Certificates(a), { code: 'INPUT', message: /server\.key does not match/ });
  t.equal(certificates.credentials.cert, cert);
  copyFileSync(join(b, 'server.crt'), join(a, 'server.crt'));
  t.not(Buffer.compare(certificates.credentials.cert, cert), 0, 'then the new ones');
  rmSync(join(a, 'ca.crt'));
  t.throws(() => new Certificates(a), { code: 'INPUT', message: /ca\.crt does not exist/ });
  t.ok(certificates.credentials);
});

test('gateway: socket errors get readable descriptions', (t) => {
  const failed = (code: string): Error => Object.assign(new Error('as it was'), { code });
  t.match(describeSocketError(failed('ENOTFOUND')), /host name does not resolve/);
  t.match(describeSocketError(failed('EADDRINUSE')), /port is in use/);
  t.match(describeSocketError(failed('CERT_HAS_EXPIRED')), /its certificate has expired: renew it/);
  t.match(describeSocketError(failed('CERT_SIGNATURE_FAILURE')), /another authority than ca\.crt/);
  t.match(describeSocketError(failed('ERR_TLS_CERT_ALTNAME_INVALID')), /not valid for this host/);
  t.equal(describeSocketError(failed('EOTHER')), 'as it was');
  const each = new AggregateError([failed('ECONNREFUSED'), failed('ETIMEDOUT')]);
  t.equal(describeSocketError(each), 'connection refused', 'of several addresses the first');
  t.end();
});
