/**
 * The transport over TCP. With certificates, both ends authenticate with mutual TLS. Without them
 * the connections are plain TCP, and callers allow only loopback addresses.
 *
 * A peer needs a server certificate, because the same CA may sign Redis clients. The port starts
 * one TLS handshake in each turn of the event loop, so that hundreds of arriving clients do not
 * delay Raft's messages. It skips a client that has left while it waited.
 */
import { constants, X509Certificate } from 'node:crypto';
import { createServer, isIP, connect as netConnect, type Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { ConnectionLimit } from '../platform/connection-limit.js';
import { ConclaveError } from '../support/errors.js';
import { nodeTls } from '../tls/node-tls.js';
import { isTlsHandshake, TlsAcceptor } from '../tls/tls-acceptor.js';
import { certificateNames, type TlsContents } from '../tls/tls-files.js';
import { peerCertificate, TrustWatch } from '../tls/trust-watch.js';
import {
  type Certificates,
  describeCertificateError,
  isServerCertificate,
  PEER_TLS,
  verifyApplication,
} from './certificates.js';
import { describeSocketError, SocketConnection } from './socket-connection.js';
import type {
  Accepted,
  Connection,
  ConnectionHandler,
  DialHandler,
  Listener,
  Place,
  Transport,
} from './transport.js';

/**
 * The maximum number of incoming connections, apart from admitted clients. Each peer opens three,
 * and a failed server's clients all wait for their handshakes at once. A full port evicts the
 * oldest connection. This many TLS handshakes take about as long as a client waits for one.
 */
export const CONNECTIONS_MAX = 1_024;
/** The port refuses resumed sessions, so encrypting session tickets would only cost CPU time. */
const ACCEPTOR_TLS = { ...PEER_TLS, secureOptions: constants.SSL_OP_NO_TICKET };
const HANDSHAKE_TIMEOUT_MS = 2_000;
/** Connect timeout per address of a host. Node's default of 250 ms is too short across regions. */
const ADDRESS_TIMEOUT_MS = 1_500;

const NEEDS_TLS =
  'it uses TLS certificates and this server does not: start both with --certs, or neither';
const NEEDS_CERTIFICATE = 'it requires a client certificate on every connection';
const NOT_A_SERVER =
  "it accepts only server certificates on this port: create one with 'conclave cert server HOST'";

type Accept = (accepted: Accepted) => ConnectionHandler;
/** What the transport knows about the other end of an incoming connection. */
type Caller = Omit<Accepted, 'connection'>;

export class SocketTransport implements Transport {
  readonly #certificates: Certificates | undefined;
  readonly #trust: TrustWatch | undefined;
  /** The hosts that this server has dialled: its peers, or the `--join` list during bootstrap. */
  readonly #knownHosts = new Set<string>();
  rejectedCount = 0;

  constructor(certificates: Certificates | undefined) {
    this.#certificates = certificates;
    this.#trust = certificates && new TrustWatch(certificates);
  }

  dial(place: Place, handler: DialHandler): Connection {
    const { host, port } = place;
    this.#knownHosts.add(host);
    const where = { host, port, noDelay: true, autoSelectFamilyAttemptTimeout: ADDRESS_TIMEOUT_MS };
    const socket = netConnect(where);
    const connection = new SocketConnection(socket, handler);
    socket.once('connect', () => {
      if (socket.localPort === port && socket.localAddress === socket.remoteAddress) {
        connection.abortSelfConnection();
        return;
      }
      handler.reached?.({ host: socket.remoteAddress ?? host, port });
      if (socket.destroyed) return;
      if (this.#certificates === undefined) handler.opened();
      else connection.use(this.#startTls(socket, host, this.#certificates, handler));
    });
    return connection;
  }

  #startTls(socket: Socket, host: string, files: Certificates, handler: DialHandler): TLSSocket {
    const contents = files.current;
    let peer: X509Certificate | undefined;
    const secure = nodeTls().connect({
      socket,
      host,
      // Server Name Indication allows host names only, not IP addresses.
      ...(isIP(host) === 0 && { servername: host }),
      secureContext: files.contextOf(contents),
      // Node.js takes these from the context. Other runtimes may not.
      ...contents.pem,
      ...PEER_TLS,
      // Explicit, because NODE_TLS_REJECT_UNAUTHORIZED=0 changes the default.
      rejectUnauthorized: true,
      checkServerIdentity: (_, { raw }) => {
        peer = new X509Certificate(raw);
        return hostMismatch(peer, host);
      },
    });
    return secure.once('secureConnect', () => {
      this.#trust?.add(secure, contents, peer);
      handler.opened();
    });
  }

  async listen(place: Place, accept: Accept): Promise<Listener> {
    const limit = new ConnectionLimit(CONNECTIONS_MAX);
    const certificates = this.#certificates;
    const serve =
      certificates === undefined
        ? (socket: Socket) => acceptPlain(socket, limit, accept)
        : this.#tlsAcceptor(certificates, limit, accept);
    const server = createServer({ noDelay: true }, (socket) => {
      limit.add(socket);
      serve(socket);
    });
    await new Promise<void>((resolve, reject) => {
      server.once('error', (cause) => {
        const where = place.host === '' ? `port ${place.port}` : `${place.host}:${place.port}`;
        const why = describeSocketError(cause);
        const message = `cannot listen for other servers at ${where}: ${why}`;
        reject(new ConclaveError('LISTEN', message, { cause }));
      });
      const { host, port } = place;
      // Without `exclusive`, the workers of `node:cluster` would share one port.
      server.listen({ port, exclusive: true, ...(host !== '' && { host }) }, resolve);
    });
    // A failed accept (out of file descriptors, for example) is not fatal: the peer dials again.
    server.on('error', () => {});
    const { port } = server.address() as { port: number };
    return { port, close: () => server.close() };
  }

  /** Returns the handler for new TCP connections on a TLS port. */
  #tlsAcceptor(certificates: Certificates, limit: ConnectionLimit, accept: Accept) {
    const acceptor = new TlsAcceptor(certificates, ACCEPTOR_TLS, HANDSHAKE_TIMEOUT_MS);
    return (tcp: Socket): void =>
      acceptor.accept(tcp, {
        secured: (socket, contents) => {
          // Node.js sets `authorized` for a resumed TLS 1.3 session even if the client never had a
          // certificate. Servers and clients do not resume sessions, so all of those are refused.
          const peer = socket.isSessionReused() ? undefined : peerCertificate(socket);
          if (peer === undefined) {
            take(socket, rejectedCaller(NEEDS_CERTIFICATE), accept);
            return;
          }
          const caller = tlsCaller(socket, peer, contents, this.#knownHosts);
          if (caller.refusal === undefined) {
            limit.markAuthenticated(tcp);
            this.#trust?.add(socket, contents, peer);
          }
          const admitClient = (): string | undefined => {
            const result = verifyApplication(peer, contents.authorities);
            if ('refusal' in result) return result.refusal;
            limit.handOver(tcp);
            this.#trust?.add(socket, contents, peer, result.issuers);
            return undefined;
          };
          take(socket, { ...caller, admitClient }, accept);
        },
        plain: () => take(tcp.resume(), rejectedCaller(NEEDS_TLS), accept),
        failed: () => this.rejectedCount++,
      });
  }
}

function acceptPlain(socket: Socket, limit: ConnectionLimit, accept: Accept): void {
  // Any reply that is not TLS makes the peer's handshake fail with a specific error code.
  socket.once('data', (bytes: Buffer) => {
    if (isTlsHandshake(bytes)) socket.write('this port does not use TLS\n');
  });
  const welcomed = (): void => limit.markAuthenticated(socket);
  const admitClient = (): undefined => void limit.handOver(socket);
  take(socket, { refusal: undefined, checkHost: () => undefined, welcomed, admitClient }, accept);
}

function take(socket: Socket, caller: Caller, accept: Accept): void {
  const connection = new SocketConnection(socket);
  connection.handler = accept({ ...caller, connection });
}

function rejectedCaller(reason: string): Caller {
  return { refusal: reason, checkHost: () => reason };
}

function tlsCaller(
  socket: TLSSocket,
  peer: X509Certificate,
  contents: TlsContents,
  knownHosts: Iterable<string>,
): Caller {
  if (!socket.authorized) {
    const subject = "it says that this server's certificate";
    return rejectedCaller(describeCertificateError(subject, String(socket.authorizationError)));
  }
  if (!isServerCertificate(peer, contents.certificate, knownHosts)) {
    return rejectedCaller(NOT_A_SERVER);
  }
  return {
    refusal: undefined,
    checkHost: (host) => {
      if (certificateNames(peer, host)) return undefined;
      return `it knows this server at ${host}, which the certificate here does not name`;
    },
  };
}

function hostMismatch(certificate: X509Certificate, host: string): Error | undefined {
  if (certificateNames(certificate, host)) return undefined;
  const error = new Error(`the certificate does not name ${host}`);
  return Object.assign(error, { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
}
