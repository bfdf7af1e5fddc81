/**
 * The TLS files of the peer port, in one folder: `ca.crt` holds the trusted certificate
 * authorities, and `server.crt` and `server.key` identify this server.
 */
import type { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ConclaveError } from '../support/errors.js';
import {
  assertPath,
  certificateNames,
  expiryWarning,
  type TlsContents,
  TlsFiles,
} from '../tls/tls-files.js';

/** Options for `node:tls`. All are explicit, so that `NODE_OPTIONS` cannot weaken them. */
export const PEER_TLS = {
  minVersion: 'TLSv1.3',
  maxVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256',
} as const;

/** The object identifier of the extended key usage `serverAuth`. */
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';

export class Certificates extends TlsFiles {
  /** Throws `INPUT` if a file is missing, is invalid or does not match the others. */
  constructor(directory: string) {
    assertPath(directory);
    const path = (file: string): string => {
      if (existsSync(join(directory, file))) return join(directory, file);
      const needed = 'a server needs ca.crt, server.crt and server.key';
      throw new ConclaveError('INPUT', `${join(directory, file)} does not exist; ${needed}`);
    };
    super({ ca: path('ca.crt'), cert: path('server.crt'), key: path('server.key') });
  }

  /** The options of `node:tls` for the next connection. */
  get credentials(): TlsContents['pem'] & typeof PEER_TLS {
    return { ...this.current.pem, ...PEER_TLS };
  }

  /** Returns a warning if a certificate expires within 30 days of `now` (Unix milliseconds). */
  warning(now: number): string | undefined {
    return expiryWarning(this.expiries('peer'), now);
  }
}

/**
 * Whether a peer's certificate is a server certificate. One CA may sign both servers and Redis
 * clients, and a client must not be able to act as a server.
 *
 * A certificate without an extended key usage must list a host as a subject alternative name, or
 * have one of the `knownHosts` as its common name. Any common name passes in a cluster that names
 * its hosts only in that way, as `own` shows.
 */
export function isServerCertificate(
  peer: X509Certificate,
  own: X509Certificate,
  knownHosts: Iterable<string>,
): boolean {
  // Despite its name, `keyUsage` lists the extended key usages.
  if (peer.keyUsage !== undefined) return peer.keyUsage.includes(SERVER_AUTH);
  if (listsHost(peer) || !listsHost(own)) return true;
  return [...knownHosts].some((host) => certificateNames(peer, host));
}

function listsHost({ subjectAltName = '' }: X509Certificate): boolean {
  return /(^|, )(DNS|IP Address):/.test(subjectAltName);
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
