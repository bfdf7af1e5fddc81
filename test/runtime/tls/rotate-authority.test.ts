import { X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { makeServerCertificate } from '../../../src/runtime/gateway/make-certificates.js';
import {
  finishRotation,
  reissueAll,
  startRotation,
} from '../../../src/runtime/gateway/rotate-authority.js';
import { readCertificates } from '../../../src/runtime/tls/tls-files.js';
import { makeCertificates } from './fixtures.js';

test('cert rotate: steps run in order, can be repeated, and keep every key', async (t) => {
  const root = t.testdir();
  const { server, client } = await makeCertificates(root);
  const keyPaths = () =>
    readdirSync(root, { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.key'))
      .map((path) => join(root, path));
  const keys = () => keyPaths().map((path) => readFileSync(path, 'utf8'));
  const trusted = () => readCertificates(join(client, 'ca.crt')).certificates;
  const issued = () =>
    [join(server, 'server.crt'), join(client, 'client.crt')].map((path) => {
      return new X509Certificate(readFileSync(path));
    });
  const described = () => issued().map((it) => [it.subject, it.subjectAltName, it.keyUsage]);
  const [keysBefore, before] = [keys(), described()];

  await t.rejects(reissueAll(root, 1), /rotate start/);
  await t.rejects(finishRotation(root), /rotate start/);
  for (const _ of [1, 2]) t.same(await startRotation(root, 1), [client, server]);
  const [old, next] = trusted();
  t.equal(trusted().length, 2);
  t.not(old.subject, next?.subject);
  await t.rejects(finishRotation(root), /rotate reissue/);
  // A crash between the two renames of the second step leaves no ca.key.
  renameSync(join(root, 'ca.key'), join(root, 'ca-retired-1.key'));
  for (const _ of [1, 2]) await reissueAll(root, 1);
  await t.rejects(startRotation(root, 1), /rotate finish/);
  await finishRotation(root);
  await t.rejects(finishRotation(root), /no rotation is in progress/);

  t.same(
    trusted().map(({ subject }) => subject),
    [next?.subject],
  );
  t.ok(issued().every((it) => it.checkIssued(trusted()[0]) && it.verify(trusted()[0].publicKey)));
  t.same(described(), before);
  await makeServerCertificate(root, server, { hosts: ['renewed'], days: 1 });
  t.same(keys().filter((key) => keysBefore.includes(key)).length, keysBefore.length);
  // Windows has no permission bits.
  const exposed = process.platform === 'win32' ? 0 : 0o077;
  t.same(
    keyPaths().filter((path) => statSync(path).mode & exposed),
    [],
    'keys are private',
  );
});
