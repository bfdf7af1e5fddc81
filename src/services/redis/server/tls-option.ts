/** Validates the `tls` option of `startServer`. */
import { join, resolve } from 'node:path';
import { ConclaveError, usage } from '../../../runtime/support/errors.js';
import { checkOptions, STRING } from '../../../runtime/support/misspelt.js';
import { unixMs } from '../../../runtime/support/timers.js';
import { TlsFiles } from '../../../runtime/tls/tls-files.js';

/**
 * The PEM files for TLS on the Redis port. The server reloads them when they change.
 *
 * @example
 * await startServer({ dataDir: 'data', tls: { certFile: 'fullchain.pem', keyFile: 'key.pem' } });
 */
export interface RedisTlsOptions {
  /** The server's certificate, then any intermediate ones; default: `server.crt` in `certs`. */
  readonly certFile?: string;
  /** The private key of that certificate; default: `server.key` in `certs`. */
  readonly keyFile?: string;
  /**
   * Requires a client certificate, signed by a certificate authority in this file; default: clients
   * need no certificate.
   */
  readonly clientCaFile?: string;
}

const OPTIONS = { certFile: STRING, keyFile: STRING, clientCaFile: STRING };

/** Returns undefined if TLS is off. Throws `USAGE`, or `INPUT` for an unusable file. */
export function openTlsFiles(
  tls: boolean | RedisTlsOptions | undefined,
  certs: string | undefined,
): TlsFiles | undefined {
  if (tls === undefined || tls === false) return undefined;
  const given = tls === true ? {} : tls;
  if (typeof given !== 'object' || given === null) {
    throw usage('tls must be true, or an object with the paths certFile, keyFile and clientCaFile');
  }
  checkOptions('tls', given, OPTIONS);
  if ((given.certFile === undefined) !== (given.keyFile === undefined)) {
    throw usage('TLS needs a certificate and its key: give both --tls-cert and --tls-key');
  }
  const inCerts = (file: string): string => {
    if (certs !== undefined) return join(certs, file);
    const remedy =
      "give --certs, a folder from 'conclave cert server', or --tls-cert and --tls-key";
    throw usage(`TLS needs a certificate: ${remedy}`);
  };
  const { certFile = inCerts('server.crt'), keyFile = inCerts('server.key'), clientCaFile } = given;
  const ca = clientCaFile === undefined ? undefined : resolve(clientCaFile);
  const files = new TlsFiles({ cert: resolve(certFile), key: resolve(keyFile), ca });
  const { validTo } = files.current.certificate;
  if (Date.parse(validTo) < unixMs()) {
    throw new ConclaveError('INPUT', `${certFile} has expired on ${validTo}: renew it`);
  }
  return files;
}
