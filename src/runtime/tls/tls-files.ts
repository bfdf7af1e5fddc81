/**
 * Loads a TLS certificate, its private key and the trusted certificate authorities (CAs) from PEM
 * files. The files are reloaded when they change, so replacing them needs no restart.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { isIP } from 'node:net';
import { basename } from 'node:path';
import { ConclaveError, codeOf, messageOf } from '../support/errors.js';
import { decodeLeniently } from '../text/text-encoding.js';
import { nodeTls } from './node-tls.js';

const PEM = /-----BEGIN (TRUSTED )?CERTIFICATE-----[^-]+-----END \1CERTIFICATE-----/g;
const PEM_START = /-----BEGIN (TRUSTED )?CERTIFICATE-----/g;
const PEM_BYTES_MAX = 64 * 2 ** 20;
const WARNING_MS = 30 * 86_400_000;

/** Plain data, so that it can be passed to another thread. */
export interface TlsPaths {
  /** The certificate, followed by any intermediate certificates. */
  readonly cert: string;
  readonly key: string;
  /** The CAs that may sign the other end's certificate. Undefined if it needs no certificate. */
  readonly ca: string | undefined;
}

/** One consistent version of the files. */
export interface TlsContents {
  /** Options for `node:tls`. */
  readonly pem: { readonly cert: Buffer; readonly key: Buffer; readonly ca?: Buffer };
  readonly certificate: X509Certificate;
  /** `certificate`, followed by the intermediate certificates. */
  readonly chain: readonly X509Certificate[];
  readonly authorities: readonly X509Certificate[];
}

/**
 * When a certificate that a server uses or trusts expires.
 *
 * @example
 * for (const { file, expiresMs } of server.certificates()) console.log(file, new Date(expiresMs));
 */
export interface CertificateExpiry {
  /** The port that uses the certificate: the peer port or the Redis port. */
  readonly port: 'peer' | 'redis';
  /** `own` is the server's certificate or an intermediate one, and `ca` is a trusted CA. */
  readonly kind: 'own' | 'ca';
  readonly file: string;
  readonly subject: string;
  /** Hexadecimal. It distinguishes certificates with the same subject. */
  readonly serialNumber: string;
  /** Unix time in milliseconds. */
  readonly expiresMs: number;
}

/** @internal */
export class TlsFiles {
  readonly paths: TlsPaths;
  /** Why the last read of `current` could not use the changed files. */
  problem: string | undefined;
  /** The timestamps and sizes of the files when they were last read successfully. */
  #version: string;
  #contents: TlsContents;

  /** Throws `INPUT` if a file is missing, is invalid or does not match the others. */
  constructor(paths: TlsPaths) {
    this.paths = paths;
    this.#version = versionOf(paths);
    this.#contents = readContents(paths);
  }

  /** The current files, or else the last valid set. It is the same object until they change. */
  get current(): TlsContents {
    const version = versionOf(this.paths);
    this.problem = undefined;
    if (version === this.#version) return this.#contents;
    try {
      this.#contents = readContents(this.paths);
      this.#version = version;
    } catch (error) {
      // The files are probably being replaced one at a time, so keep the previous set.
      this.problem = messageOf(error);
    }
    return this.#contents;
  }

  /** The expiry of each certificate in use. */
  expiries(port: CertificateExpiry['port']): readonly CertificateExpiry[] {
    const { chain, authorities } = this.current;
    const describe = (kind: 'own' | 'ca', file: string, it: X509Certificate) => {
      const subject = (it.subject ?? '').replaceAll('\n', ', ');
      const { serialNumber, validTo } = it;
      return { port, kind, file, subject, serialNumber, expiresMs: Date.parse(validTo) };
    };
    return [
      ...chain.map((it) => describe('own', this.paths.cert, it)),
      ...authorities.map((it) => describe('ca', this.paths.ca ?? '', it)),
    ];
  }
}

/** Returns a warning if a certificate expires within 30 days of `nowMs` (Unix time). */
export function expiryWarning(
  expiries: readonly CertificateExpiry[],
  nowMs: number,
): string | undefined {
  const found = expiries.find(({ expiresMs }) => expiresMs - nowMs <= WARNING_MS);
  if (found === undefined) return undefined;
  const end = new Date(found.expiresMs).toISOString();
  const remedy = found.kind === 'own' ? 'renew it' : `replace the CA '${found.subject}'`;
  return found.expiresMs < nowMs
    ? `${found.file} has expired on ${end}: ${remedy}`
    : `${found.file} expires on ${end}: ${remedy} before then`;
}

/**
 * Whether a certificate is valid for a host name or IP address. Addresses go through `checkIP`,
 * because `checkServerIdentity` fails to match IPv6 addresses in some versions of Node.
 */
export function certificateNames(certificate: X509Certificate, host: string): boolean {
  if (isIP(host) === 0)
    return nodeTls().checkServerIdentity(host, certificate.toLegacyObject()) === undefined;
  const withoutZone = host.replace(/%.*$/, '');
  return certificate.checkIP(withoutZone) !== undefined;
}

/** Reads a PEM file of one or more certificates. Throws `INPUT`. */
export function readCertificates(path: string): {
  readonly pem: Buffer;
  readonly certificates: readonly [X509Certificate, ...X509Certificate[]];
} {
  const pem = readPem(path);
  const text = String(pem);
  const blocks = text.match(PEM) ?? [];
  if (blocks.length < (text.match(PEM_START)?.length ?? 0)) {
    throw invalid(`${path} has an incomplete certificate: copy the file again`);
  }
  let certificates: X509Certificate[];
  try {
    certificates = blocks.map((block) => new X509Certificate(block));
  } catch (cause) {
    throw invalid(`${path} has a corrupt certificate: copy the file again`, cause);
  }
  const [first, ...rest] = certificates;
  if (first === undefined) throw invalid(`${path} has no certificate: give a file in PEM format`);
  return { pem, certificates: [first, ...rest] };
}

/** Reads a PEM file with a private key. Throws `INPUT`. */
export function readPrivateKey(path: string): { readonly pem: Buffer; readonly key: KeyObject } {
  const pem = readPem(path);
  if (/BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/.test(String(pem))) {
    throw invalid(`${path} has a passphrase: remove the passphrase with 'openssl pkey'`);
  }
  try {
    return { pem, key: createPrivateKey(pem) };
  } catch (cause) {
    throw invalid(`${path} has no private key: give a file in PEM format`, cause);
  }
}

function readContents(paths: TlsPaths): TlsContents {
  const ca = paths.ca === undefined ? undefined : readCertificates(paths.ca);
  const { pem: cert, certificates: chain } = readCertificates(paths.cert);
  const key = readPrivateKey(paths.key);
  const [certificate] = chain;
  if (!certificate.checkPrivateKey(key.key)) {
    const remedy = chain.some((it) => it.checkPrivateKey(key.key))
      ? 'put the certificate of this key first, followed by the intermediate certificates'
      : 'copy the two files that were created together';
    throw invalid(`${paths.key} does not match ${basename(paths.cert)}: ${remedy}`);
  }
  const pem = { cert, key: key.pem, ...(ca && { ca: ca.pem }) };
  try {
    nodeTls().createSecureContext(pem);
  } catch (cause) {
    throw invalid(`${paths.cert} cannot be used for TLS: ${messageOf(cause)}`, cause);
  }
  return { pem, certificate, chain, authorities: ca?.certificates ?? [] };
}

/** Throws `INPUT` if PEM text was given instead of a path. Other errors would print that text. */
export function assertPath(path: string): void {
  if (path.includes('-----BEGIN ')) throw invalid('give the path of a PEM file, not its contents');
}

function readPem(path: string): Buffer {
  assertPath(path);
  try {
    // The comments around a PEM block may be in any encoding.
    const text = decodeLeniently(readFileSync(path), PEM_BYTES_MAX);
    // OpenSSL needs line feeds, and a bundle may join files with different line endings.
    return Buffer.from(text.replaceAll(/\r+\n?/g, '\n'));
  } catch (cause) {
    const isMissing = codeOf(cause) === 'ENOENT';
    const why = isMissing ? 'does not exist' : `cannot be read (${messageOf(cause)})`;
    throw invalid(`${path} ${why}: check the path and its permissions`, cause);
  }
}

function versionOf({ cert, key, ca }: TlsPaths): string {
  try {
    const files = [cert, key, ca].flatMap((path) => (path === undefined ? [] : [statSync(path)]));
    return files.map((it) => `${it.mtimeMs} ${it.ctimeMs} ${it.size} ${it.ino}`).join();
  } catch {
    // Reading the files reports the problem.
    return '';
  }
}

function invalid(message: string, cause?: unknown): ConclaveError {
  return new ConclaveError('INPUT', message, { cause });
}
