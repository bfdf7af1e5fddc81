/**
 * The TLS files of the peer port, in one folder: `ca.crt` holds the trusted certificate
 * authorities, and `server.crt` and `server.key` identify this server. A remote client has
 * `app.crt` and `app.key` instead.
 */

import type { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { SecureContext } from 'node:tls';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { ConclaveError } from '../support/errors.js';
import { unixMs } from '../support/timers.js';
import { nodeTls } from '../tls/node-tls.js';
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

/**
 * The only extended key usage of an application's certificate, which is for remote clients. It
 * lacks `clientAuth`, so TLS itself rejects it on every Redis port. The arc 2.25 holds UUIDs, which
 * need no registration.
 */
export const APPLICATION_USAGE = '2.25.271737381819094160654955135714780444781';

/** @internal */
export class Certificates extends TlsFiles {
  readonly #contexts = new WeakMap<TlsContents, SecureContext>();

  /** Throws `INPUT` if a file is missing, is invalid or does not match the others. */
  constructor(directory: string, stem: 'server' | 'app' = 'server') {
    assertPath(directory);
    const path = (file: string): string => {
      if (existsSync(join(directory, file))) return join(directory, file);
      const needed =
        stem === 'server'
          ? 'a server needs ca.crt, server.crt and server.key'
          : "a client needs the folder from 'conclave cert app NAME'";
      throw new ConclaveError('INPUT', `${join(directory, file)} does not exist; ${needed}`);
    };
    super({ ca: path('ca.crt'), cert: path(`${stem}.crt`), key: path(`${stem}.key`) });
  }

  /** The options of `node:tls` for the next connection. */
  get credentials(): TlsContents['pem'] & typeof PEER_TLS {
    return { ...this.current.pem, ...PEER_TLS };
  }

  /** The context for dialling with this version of the files. Creating one parses all of them. */
  contextOf(contents: TlsContents): SecureContext {
    return getOrAdd(this.#contexts, contents, () =>
      nodeTls().createSecureContext({ ...contents.pem, ...PEER_TLS }),
    );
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

/**
 * Verifies an application's certificate. Returns the authorities that signed it, or the reason for
 * refusing it. The handshake has only proved that the client has the key. An authority must have
 * signed the certificate directly.
 */
export function verifyApplication(
  peer: X509Certificate,
  authorities: readonly X509Certificate[],
): { readonly issuers: readonly X509Certificate[] } | { readonly refusal: string } {
  const refusal = (problem: string) => ({
    refusal: `the client's certificate ${problem}: create one with 'conclave cert app NAME'`,
  });
  const isCurrent = ({ validFrom, validTo }: X509Certificate): boolean =>
    Date.parse(validFrom) <= unixMs() && unixMs() <= Date.parse(validTo);
  const issuers = authorities.filter(
    (it) => it.ca && peer.checkIssued(it) && peer.verify(it.publicKey),
  );
  if (issuers.length === 0) return refusal("is not from an authority in the server's ca.crt");
  if (!peer.keyUsage?.includes(APPLICATION_USAGE)) return refusal('is not for an application');
  if (isCurrent(peer) && issuers.some(isCurrent)) return { issuers };
  return refusal('or its authority has expired, or is not valid yet');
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
