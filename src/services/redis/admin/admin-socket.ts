/** Opens the connection of `conclave admin`, with or without TLS, and explains a failure. */
import { X509Certificate } from 'node:crypto';
import { isIP, connect as netConnect, type Socket } from 'node:net';
import { connect as tlsConnect } from 'node:tls';
import { hostAndPort, plainHost } from '../../../runtime/support/addresses.js';
import { ConclaveError, codeOf, messageOf, usage } from '../../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../../runtime/support/timers.js';
import { certificateNames, readCertificates, TlsFiles } from '../../../runtime/tls/tls-files.js';

const HANDSHAKE_MS = 10_000;

/** The names are those of the flags of `redis-cli`. */
interface AdminTls {
  /** The file of trusted certificate authorities. Undefined selects Node's default ones. */
  readonly cacert?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  /** The name that the server's certificate must have. Undefined selects the host. */
  readonly sni?: string | undefined;
}

export interface SocketAddress {
  readonly host: string;
  readonly port: number;
  readonly tls?: AdminTls | undefined;
}

/** Starts to connect. Throws `USAGE` or `INPUT` if the TLS files are unusable. */
export function dial({ host: given, port, tls }: SocketAddress): Socket {
  const host = plainHost(given);
  if (tls === undefined) return netConnect({ host, port });
  const { cacert, cert, key, sni: name = host } = tls;
  if ((cert === undefined) !== (key === undefined)) {
    throw usage('a client certificate needs its key: give both --cert and --key');
  }
  return tlsConnect({
    host,
    port,
    // Server Name Indication allows host names only, not IP addresses.
    ...(isIP(name) === 0 && { servername: name }),
    ...(cacert !== undefined && { ca: readCertificates(cacert).pem }),
    ...(cert && key && new TlsFiles({ cert, key, ca: undefined }).current.pem),
    minVersion: 'TLSv1.2',
    // Explicit, because NODE_TLS_REJECT_UNAUTHORIZED=0 changes the default.
    rejectUnauthorized: true,
    checkServerIdentity: (_, { raw, subjectaltname = 'no host' }) => {
      if (certificateNames(new X509Certificate(raw), name)) return undefined;
      const remedy = 'give one of its names as --host or --sni';
      return new Error(`its certificate names ${subjectaltname}, not ${name}: ${remedy}`);
    },
  });
}

/** Resolves once the socket is connected and the server is verified. Rejects with `UNREACHABLE`. */
export function connected(socket: Socket, { host, port, tls }: SocketAddress): Promise<void> {
  const where = hostAndPort(plainHost(host), port);
  const how =
    "start one with 'conclave serve', or check --host and --port; if the server is still " +
    'starting or waiting for its peers, its log says so';
  return new Promise((resolve, reject) => {
    let timer: NodeJS.Timeout | undefined;
    socket.once('connect', () => {
      if (tls === undefined) return resolve();
      const late = new Error('the handshake timed out: check that the server runs with --tls');
      timer = setTimeout(() => socket.destroy(late), HANDSHAKE_MS);
    });
    socket.once('secureConnect', () => {
      clearTimeout(timer);
      resolve();
    });
    socket.once('error', (cause) => {
      clearTimeout(timer);
      const message =
        timer === undefined
          ? `no server answers at ${where}: ${how}`
          : `cannot connect to ${where} with TLS: ${describeTlsError(cause)}`;
      reject(new ConclaveError('UNREACHABLE', message, { cause }));
    });
  });
}

function describeTlsError(error: Error): string {
  const code = codeOf(error) ?? '';
  if (/WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/.test(code)) {
    return 'that port does not use TLS: omit the TLS options, or start the server with --tls';
  }
  if (code === 'CERT_HAS_EXPIRED') return 'its certificate has expired: renew it';
  if (!/ISSUER|SELF_SIGNED|SIGNATURE/.test(code)) return messageOf(error);
  return `its certificate is from an unknown authority (${code}): pass that authority as --cacert`;
}
