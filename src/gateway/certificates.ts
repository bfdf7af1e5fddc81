/**
 * The folder with a server's certificate: `ca.crt` is whose signature is believed, `server.crt` and
 * `server.key` say who this server is. The files are read anew when they have changed: whoever
 * replaces them need not start anything again.
 */
import { X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { checkServerIdentity, createSecureContext } from 'node:tls';
import { ConclaveError, messageOf } from '../errors.js';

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

  /** Throws `INPUT` when a file is missing or does not fit the others. */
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

  /** For the next connection: the files as they are, or as they last fitted together. */
  get credentials(): Credentials {
    try {
      const version = this.#readVersion();
      if (version === this.#version) return this.#credentials;
      this.#credentials = this.#read();
      this.#version = version;
    } catch {
      // Somebody is replacing them, one after the other.
    }
    return this.#credentials;
  }

  /** Says so when a certificate of the folder ends within 30 days of that Unix time. */
  warning(now: number): string | undefined {
    const { ca, cert } = this.credentials;
    const ends = { 'server.crt': cert, 'ca.crt': ca };
    for (const [file, pem] of Object.entries(ends)) {
      const end = new X509Certificate(pem).validTo;
      if (Date.parse(end) - now > WARNING_MS) continue;
      return `${join(this.#directory, file)} is good until ${end}: make a new one in time`;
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
  if (code === 'ENOENT') return `there is no ${path}; a server needs ${FILES.join(', ')}`;
  if (code === 'ERR_OSSL_X509_KEY_VALUES_MISMATCH') {
    return 'server.key does not fit server.crt: copy the two that were made together';
  }
  return messageOf(error);
}

/** What an operator can do, by the codes of OpenSSL. */
const TROUBLES: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'has expired: make a new one',
  CERT_NOT_YET_VALID: 'is not valid yet: look at the clocks of both',
  INVALID_PURPOSE: 'is not for clients and servers both: make one that is',
  ERR_TLS_CERT_ALTNAME_INVALID: 'is not for this host: make one that names it',
};

/** Why that certificate is not believed. */
export function troubleWith(certificate: string, code: string): string {
  const strange = `is of another authority than ca.crt (${code}): make all with the same one`;
  return `${certificate} ${TROUBLES[code] ?? strange}`;
}
