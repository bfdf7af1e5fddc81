/**
 * Creates the certificates for mutual TLS between servers: a private certificate authority for the
 * cluster, and a certificate signed by it for each server.
 */
import { unixMs } from '../support/timers.js';
import 'reflect-metadata';
import { createPrivateKey, randomBytes, webcrypto } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import { writeFileAtomic } from '../storage/atomic-file.js';
import { makeDirectories } from '../storage/make-directories.js';
import { ConclaveError, messageOf } from '../support/errors.js';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const SIGNS = ['sign', 'verify'] as const;
const DAY_MS = 86_400_000;
/** Certificates are backdated by this much, because another server's clock may be behind. */
const EARLIER_MS = 3_600_000;
/** Only the owner may read a private key. */
const PRIVATE = 0o600;
const HOST = /^[a-z0-9*]([a-z0-9.-]*[a-z0-9])?$/i;

/**
 * Writes `ca.crt` and `ca.key`. Rejects with `USAGE` if either exists, because servers with
 * certificates from different authorities cannot connect.
 */
export async function makeAuthority(directory: string, days: number): Promise<void> {
  const known = ['ca.crt', 'ca.key'].map((file) => join(directory, file)).find(existsSync);
  if (known !== undefined) {
    const remedy = 'all servers must share one authority; to create a new one, use another folder';
    throw new ConclaveError('USAGE', `${known} already exists: ${remedy}`);
  }
  const keys = await makeKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    ...common(days),
    name: 'CN=Conclave authority',
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(
        x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign,
        true,
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  makeDirectories(directory);
  await writeKey(join(directory, 'ca.key'), keys.privateKey);
  write(join(directory, 'ca.crt'), certificate.toString('pem'));
}

/**
 * Writes a server's files to `folder`: `server.crt` for these hosts, `server.key`, and a copy of
 * `ca.crt`. Replaces existing files. Rejects with `INPUT` if `directory` has no authority.
 */
export async function makeServerCertificate(
  directory: string,
  folder: string,
  { hosts, days }: { readonly hosts: readonly string[]; readonly days: number },
): Promise<void> {
  const wrong = hosts.find((host) => isIP(host) === 0 && !HOST.test(host));
  if (wrong !== undefined) throw new ConclaveError('USAGE', `'${wrong}' is not a valid host name`);
  const { pem, signingKey } = await readAuthority(directory);
  const keys = await makeKeys();
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const names = hosts.map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }) as const);
  const certificate = await x509.X509CertificateGenerator.create({
    ...common(days),
    subject: `CN=${hosts[0]}`,
    issuer: new x509.X509Certificate(pem).subject,
    publicKey: keys.publicKey,
    signingKey,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
      new x509.SubjectAlternativeNameExtension(names),
    ],
  });
  makeDirectories(folder);
  write(join(folder, 'ca.crt'), pem);
  await writeKey(join(folder, 'server.key'), keys.privateKey);
  write(join(folder, 'server.crt'), certificate.toString('pem'));
}

function common(days: number) {
  x509.cryptoProvider.set(webcrypto);
  const now = unixMs();
  return {
    serialNumber: `00${randomBytes(16).toString('hex')}`,
    signingAlgorithm: ALGORITHM,
    notBefore: new Date(now - EARLIER_MS),
    notAfter: new Date(now + days * DAY_MS),
  };
}

function makeKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, SIGNS);
}

async function readAuthority(directory: string) {
  try {
    const pem = readFileSync(join(directory, 'ca.crt'), 'utf8');
    const key = createPrivateKey(readFileSync(join(directory, 'ca.key')));
    const bytes = key.export({ type: 'pkcs8', format: 'der' });
    const signingKey = await webcrypto.subtle.importKey('pkcs8', bytes, ALGORITHM, false, ['sign']);
    return { pem, signingKey };
  } catch (cause) {
    const message = `cannot read the certificate authority in ${directory}: ${messageOf(cause)}`;
    throw new ConclaveError('INPUT', `${message}; create one with 'conclave cert ca'`, { cause });
  }
}

async function writeKey(path: string, key: webcrypto.CryptoKey): Promise<void> {
  const bytes = Buffer.from(await webcrypto.subtle.exportKey('pkcs8', key));
  const lines = bytes.toString('base64').replace(/.{64}(?=.)/g, '$&\n');
  write(path, `-----BEGIN PRIVATE KEY-----\n${lines}\n-----END PRIVATE KEY-----\n`, PRIVATE);
}

function write(path: string, text: string, mode?: number): void {
  writeFileAtomic(path, [Buffer.from(text)], mode);
}
