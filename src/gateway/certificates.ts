/**
 * Loads a server's TLS files from a directory: `ca.crt` is the trusted certificate authority, and
 * `server.crt` and `server.key` identify this server. The files are reloaded when they change, so
 * replacing them needs no restart.
 */
import { X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { checkServerIdentity, createSecureContext } from 'node:tls';
import { ConclaveError, messageOf } from '../support/errors.js';

const FILES = ['ca.crt', 'server.crt', 'server.key'] as const;

const WARNING_MS = 30 * 86_400_000;

/** Node's default TLS 1.3 suites. */
const CIPHERS = 'TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256';

/** Options for `node:tls`. All are explicit, so that `NODE_OPTIONS` cannot weaken them. */
export interface Credentials {
  readonly ca: Buffer;
  readonly cert: Buffer;
  readonly key: Buffer;
  readonly minVersion: 'TLSv1.3';
  readonly maxVersion: 'TLSv1.3';
  readonly ciphers: string;
}

export class Certificates {
  readonly #directory: string;
  #version = '';
  #credentials: Credentials;

  /** Throws `INPUT` if a file is missing or does not match the others. */
  constructor(directory: string) {
    this.#directory = directory;
    try {
      this.#version = this.#readVersion();
      this.#credentials = this.#read();
    } catch (cause) {
      const message = `certificates in ${directory}: ${reasonOf(cause)}`;
      throw new ConclaveError('INPUT', message, { cause });
    }
  }

  /** The credentials for the next connection: the current files, or else the last valid set. */
  get credentials(): Credentials {
    try {
      const version = this.#readVersion();
      if (version === this.#version) return this.#credentials;
      this.#credentials = this.#read();
      this.#version = version;
    } catch {
      // The files are probably being replaced one at a time, so keep the previous set.
    }
    return this.#credentials;
  }

  /** Returns a warning if a certificate expires within 30 days of `now` (Unix milliseconds). */
  warning(now: number): string | undefined {
    const { ca, cert } = this.credentials;
    const ends = { 'server.crt': cert, 'ca.crt': ca };
    for (const [file, pem] of Object.entries(ends)) {
      const end = new X509Certificate(pem).validTo;
      if (Date.parse(end) - now > WARNING_MS) continue;
      return `${join(this.#directory, file)} expires on ${end}: renew it before then`;
    }
    return undefined;
  }

  #readVersion(): string {
    const files = FILES.map((file) => statSync(join(this.#directory, file)));
    return files.map(({ mtimeMs, size, ino }) => `${mtimeMs} ${size} ${ino}`).join();
  }

  #read(): Credentials {
    const read = (file: (typeof FILES)[number]) => readFileSync(join(this.#directory, file));
    const credentials = {
      ca: read('ca.crt'),
      cert: read('server.crt'),
      key: read('server.key'),
      minVersion: 'TLSv1.3',
      maxVersion: 'TLSv1.3',
      ciphers: CIPHERS,
    } as const;
    createSecureContext(credentials);
    return credentials;
  }
}

/**
 * Whether a certificate is valid for a host name or IP address. Addresses go through `checkIP`,
 * because `checkServerIdentity` fails to match IPv6 addresses in some versions of Node.
 */
export function certificateNames(certificate: X509Certificate, host: string): boolean {
  if (isIP(host) === 0)
    return checkServerIdentity(host, certificate.toLegacyObject()) === undefined;
  const withoutZone = host.replace(/%.*$/, '');
  return certificate.checkIP(withoutZone) !== undefined;
}

function reasonOf(error: unknown): string {
  const { code, path } = error as NodeJS.ErrnoException;
  if (code === 'ENOENT') return `${path} does not exist; a server needs ${FILES.join(', ')}`;
  if (code === 'ERR_OSSL_X509_KEY_VALUES_MISMATCH') {
    return 'server.key does not match server.crt: copy the two files that were created together';
  }
  return messageOf(error);
}

/** Explanations for the operator, by verification error code. */
const CERTIFICATE_ERRORS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'has expired: renew it',
  CERT_NOT_YET_VALID: 'is not valid yet: check the clocks of both servers',
  INVALID_PURPOSE: 'must allow both serverAuth and clientAuth: issue one that does',
  ERR_TLS_CERT_ALTNAME_INVALID: 'is not valid for this host: issue one that names it',
};

/**
 * Explains why verification failed. `certificate` is the phrase that the message uses to refer to
 * the certificate.
 */
export function describeCertificateError(certificate: string, code: string): string {
  const other = `was issued by another authority than ca.crt (${code}): use one for all servers`;
  return `${certificate} ${CERTIFICATE_ERRORS[code] ?? other}`;
}
