import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { checkJoinOptions } from '../../../src/store/bootstrap/join-check.js';
import { Authority, NO_OPENSSL } from '../../runtime/gateway/certificates.js';

test("an authority may be in OpenSSL's trusted form", { skip: NO_OPENSSL }, async (t) => {
  const directory = t.testdir();
  const certs = new Authority(join(directory, 'ca')).issue(join(directory, 'a'));
  const ca = join(certs, 'ca.crt');
  const trusted = execFileSync('openssl', ['x509', '-in', ca, '-trustout'], { encoding: 'utf8' });
  t.match(trusted, 'BEGIN TRUSTED CERTIFICATE');
  writeFileSync(ca, trusted);
  t.doesNotThrow(() => checkJoinOptions({ join: ['127.0.0.1'], certs }));
});
