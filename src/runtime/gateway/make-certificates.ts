/**
 * Creates a private certificate authority (CA), and the certificates that it signs for servers and
 * clients. No function here overwrites a private key.
 */
import { unixMs } from '../support/timers.js';
import 'reflect-metadata';
import {
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  webcrypto,
  X509Certificate,
} from 'node:crypto';
import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import { writeFileAtomic } from '../storage/files/atomic-file.js';
import { makeDirectories } from '../storage/files/make-directories.js';
import { ConclaveError, messageOf, usage } from '../support/errors.js';
import { readCertificates, readPrivateKey } from '../tls/tls-files.js';
import { APPLICATION_USAGE } from './certificates.js';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const DAY_MS = 86_400_000;
/** Certificates are backdated by this much, because another server's clock may be behind. */
const EARLIER_MS = 3_600_000;
/** Only the owner may read a private key. */
const PRIVATE = 0o600;
const HOST = /^[a-z0-9*]([a-z0-9.-]*[a-z0-9])?$/i;
const CLIENT_NAME = /^\w[\w.@-]{0,63}$/;
/** The object identifiers of the subject key identifier and the authority key identifier. */
const [SUBJECT_KEY_ID, AUTHORITY_KEY_ID] = ['2.5.29.14', '2.5.29.35'];

/** The subfolders of a CA's folder that hold the folders of Redis clients and of applications. */
export const CLIENT_FOLDERS = { client: 'clients', app: 'apps' } as const;

export interface Authority {
  /** All certificates in `ca.crt`. There are two during a rotation. */
  readonly bundle: readonly X509Certificate[];
  /** The certificate in the bundle that belongs to `ca.key`. */
  readonly certificate: X509Certificate;
  readonly signingKey: webcrypto.CryptoKey;
}

/** The parts of a certificate that describe its holder. */
interface Holder {
  readonly subject: string | x509.Name;
  readonly publicKey: KeyObject;
  readonly extensions: readonly x509.Extension[];
}

/**
 * Writes `ca.crt` and `ca.key`. Rejects with `USAGE` if either exists, because servers with
 * certificates from different authorities cannot connect.
 */
export async function makeAuthority(directory: string, days: number): Promise<void> {
  const known = ['ca.crt', 'ca.key'].map((file) => join(directory, file)).find(existsSync);
  if (known !== undefined) {
    const remedy = "to replace it, run 'conclave cert rotate'; for another cluster, use --dir";
    throw usage(`${known} already exists, and all servers must share one authority: ${remedy}`);
  }
  makeDirectories(directory);
  const key = readOrCreateKey(join(directory, 'ca.key'));
  writeCertificates(join(directory, 'ca.crt'), [await selfSigned(key, days)]);
}

/**
 * Writes a server's files to `folder`: `server.crt` for these hosts, a copy of `ca.crt`, and
 * `server.key` unless it exists. Rejects with `INPUT` if `directory` has no authority.
 */
export async function makeServerCertificate(
  directory: string,
  folder: string,
  { hosts, days }: { readonly hosts: readonly string[]; readonly days: number },
): Promise<void> {
  const wrong = hosts.find((host) => isIP(host) === 0 && !HOST.test(host));
  if (wrong !== undefined) throw usage(`'${wrong}' is not a valid host name`);
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const names = hosts.map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }) as const);
  const extensions = [
    new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
    new x509.SubjectAlternativeNameExtension(names),
  ];
  await issue(directory, folder, { stem: 'server', subject: `CN=${hosts[0]}`, extensions, days });
}

/**
 * Like `makeServerCertificate`, but writes `client.crt` and `client.key` for a Redis client. The
 * certificate does not allow `serverAuth`, so the peer port refuses it. With the stem `app`, the
 * certificate is for a remote client; see `APPLICATION_USAGE`.
 */
export async function makeClientCertificate(
  directory: string,
  folder: string,
  { name, days }: { readonly name: string; readonly days: number },
  stem: keyof typeof CLIENT_FOLDERS = 'client',
): Promise<void> {
  if (!CLIENT_NAME.test(name)) {
    throw usage(`invalid client name '${name}': use 1 to 64 letters, digits, '.', '@', '-' or '_'`);
  }
  const purpose = stem === 'app' ? APPLICATION_USAGE : x509.ExtendedKeyUsage.clientAuth;
  const extensions = [new x509.ExtendedKeyUsageExtension([purpose])];
  await issue(directory, folder, { stem, subject: `CN=${name}`, extensions, days });
}

async function issue(
  directory: string,
  folder: string,
  request: Omit<Holder, 'publicKey'> & { readonly stem: string; readonly days: number },
): Promise<void> {
  const { stem, subject, days } = request;
  const authority = await readAuthority(directory);
  makeDirectories(folder);
  const publicKey = createPublicKey(readOrCreateKey(join(folder, `${stem}.key`)));
  const extensions = [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
    ...request.extensions,
  ];
  const certificate = await sign(authority, { subject, publicKey, extensions }, days);
  writeCertificates(join(folder, 'ca.crt'), authority.bundle);
  writeCertificates(join(folder, `${stem}.crt`), [certificate]);
}

/** Returns a certificate from `authority` with the same key, names and usages as `old`. */
export function reissue(
  authority: Authority,
  old: X509Certificate,
  days: number,
): Promise<X509Certificate> {
  const parsed = new x509.X509Certificate(old.toString());
  const extensions = parsed.extensions.filter(({ type }) => {
    return type !== SUBJECT_KEY_ID && type !== AUTHORITY_KEY_ID;
  });
  const holder = { subject: parsed.subjectName, publicKey: old.publicKey, extensions };
  return sign(authority, holder, days);
}

/**
 * Creates the certificate of a CA. Its name is unique, because TLS libraries look up an issuer by
 * name and may try only the first match in a bundle.
 */
export async function selfSigned(key: KeyObject, days: number): Promise<X509Certificate> {
  const subject = `CN=Conclave authority ${randomBytes(6).toString('hex')}`;
  const { keyCertSign, cRLSign } = x509.KeyUsageFlags;
  const extensions = [
    new x509.BasicConstraintsExtension(true, 0, true),
    new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
  ];
  const holder = { subject, publicKey: createPublicKey(key), extensions };
  return sign({ signingKey: await signingKeyOf(key) }, holder, days);
}

/** Creates a certificate. It is self-signed if the signer has no certificate of its own. */
async function sign(
  signer: Pick<Authority, 'signingKey'> & Partial<Authority>,
  holder: Holder,
  days: number,
): Promise<X509Certificate> {
  x509.cryptoProvider.set(webcrypto);
  const issuer = signer.certificate && new x509.X509Certificate(signer.certificate.toString());
  const keyId = issuer?.extensions.find(({ type }) => type === SUBJECT_KEY_ID)?.keyId;
  const publicKey = Uint8Array.from(holder.publicKey.export({ type: 'spki', format: 'der' }));
  const now = unixMs();
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: `00${randomBytes(16).toString('hex')}`,
    signingAlgorithm: ALGORITHM,
    notBefore: new Date(now - EARLIER_MS),
    notAfter: new Date(now + days * DAY_MS),
    subject: holder.subject,
    issuer: issuer?.subjectName ?? holder.subject,
    publicKey,
    signingKey: signer.signingKey,
    extensions: [
      ...holder.extensions,
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      ...(keyId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(keyId)]),
    ],
  });
  return new X509Certificate(certificate.toString('pem'));
}

/** Reads `ca.crt` and `ca.key`. Rejects with `INPUT`. */
export async function readAuthority(directory: string): Promise<Authority> {
  try {
    const bundle = readCertificates(join(directory, 'ca.crt')).certificates;
    const { key } = readPrivateKey(join(directory, 'ca.key'));
    const certificate = bundle.find((it) => it.checkPrivateKey(key));
    if (certificate === undefined) throw new Error('ca.crt has no certificate for ca.key');
    return { bundle, certificate, signingKey: await signingKeyOf(key) };
  } catch (cause) {
    const message = `cannot read the certificate authority in ${directory}: ${messageOf(cause)}`;
    throw new ConclaveError('INPUT', `${message}; create one with 'conclave cert ca'`, { cause });
  }
}

/** Returns the private key in a file, and first creates the file if there is none. */
export function readOrCreateKey(path: string): KeyObject {
  if (existsSync(path)) return readPrivateKey(path).key;
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: ALGORITHM.namedCurve });
  const pem = privateKey.export({ type: 'pkcs8', format: 'pem' });
  writeFileAtomic(path, [Buffer.from(pem)], PRIVATE);
  return privateKey;
}

export function writeCertificates(path: string, certificates: readonly X509Certificate[]): void {
  writeFileAtomic(path, [Buffer.from(certificates.map((it) => it.toString()).join(''))]);
}

function signingKeyOf(key: KeyObject): Promise<webcrypto.CryptoKey> {
  const bytes = key.export({ type: 'pkcs8', format: 'der' });
  return webcrypto.subtle.importKey('pkcs8', bytes, ALGORITHM, false, ['sign']);
}
