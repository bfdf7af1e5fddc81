/**
 * The transport over TCP. With certificates, both ends authenticate with mutual TLS. Without them
 * the connections are plain TCP, and callers allow only loopback addresses.
 */
import { X509Certificate } from 'node:crypto';
import { createServer, isIP, connect as netConnect, type Socket } from 'node:net';
import {
  createServer as createTlsServer,
  type PeerCertificate,
  type TLSSocket,
  connect as tlsConnect,
} from 'node:tls';
import { ConnectionLimit } from '../platform/connection-limit.js';
import { ConclaveError } from '../support/errors.js';
import { clearTimeout, setTimeout } from '../support/timers.js';
import { type Certificates, certificateNames, describeCertificateError } from './certificates.js';
import { describeSocketError, SocketConnection } from './socket-connection.js';
import type {
  Accepted,
  Connection,
  ConnectionHandler,
  Listener,
  Place,
  Transport,
} from './transport.js';

/** The maximum number of incoming connections, authenticated or not. Each peer opens three. */
const CONNECTIONS_MAX = 256;
const HANDSHAKE_TIMEOUT_MS = 2_000;
/** Connect timeout per address of a host. Node's default of 250 ms is too short across regions. */
const ADDRESS_TIMEOUT_MS = 1_500;

const NEEDS_TLS =
  'it uses TLS certificates and this server does not: start both with --certs, or neither';
const NEEDS_CERTIFICATE = 'it requires a client certificate on every connection';

type Accept = (accepted: Accepted) => ConnectionHandler;
/** What the transport knows about the other end of an incoming connection. */
type Caller = Omit<Accepted, 'connection'>;

export class SocketTransport implements Transport {
  readonly #certificates: Certificates | undefined;
  #rejectedCount = 0;

  constructor(certificates: Certificates | undefined) {
    this.#certificates = certificates;
  }

  get strangerCount(): number {
    return this.#rejectedCount;
  }

  dial(place: Place, handler: ConnectionHandler & { opened(): void }): Connection {
    const { host, port } = place;
    const where = { host, port, noDelay: true, autoSelectFamilyAttemptTimeout: ADDRESS_TIMEOUT_MS };
    const socket = netConnect(where);
    const connection = new SocketConnection(socket, handler);
    socket.once('connect', () => {
      if (socket.localPort === port && socket.localAddress === socket.remoteAddress) {
        connection.abortSelfConnection();
      } else if (this.#certificates === undefined) handler.opened();
      else {
        const secure = tlsConnect({
          socket,
          host,
          // Server Name Indication allows host names only, not IP addresses.
          ...(isIP(host) === 0 && { servername: host }),
          ...this.#certificates.credentials,
          // Explicit, because NODE_TLS_REJECT_UNAUTHORIZED=0 changes the default.
          rejectUnauthorized: true,
          checkServerIdentity: (_, certificate) => hostMismatch(certificate, host),
        });
        secure.once('secureConnect', () => handler.opened());
        connection.use(secure);
      }
    });
    return connection;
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
      server.listen({ port, ...(host !== '' && { host }) }, resolve);
    });
    // A failed accept (out of file descriptors, for example) is not fatal: the peer dials again.
    server.on('error', () => {});
    const { port } = server.address() as { port: number };
    return { port, close: () => server.close() };
  }

  /**
   * Returns the handler for new TCP connections on a TLS port. It waits for the first bytes before
   * it starts TLS, so idle connections are cheap and a peer without TLS gets a readable refusal.
   */
  #tlsAcceptor(certificates: Certificates, limit: ConnectionLimit, accept: Accept) {
    let credentials = certificates.credentials;
    const tls = createTlsServer({
      ...credentials,
      requestCert: true,
      // `whyUntrusted` checks the certificate instead, so that the peer can be told why it was
      // refused.
      rejectUnauthorized: false,
      handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
    });
    /** The TCP socket under each TLS socket, by `endpointsOf`. */
    const tcpSockets = new Map<string, Socket>();
    tls.on('secureConnection', (socket) => {
      const tcp = tcpSockets.get(endpointsOf(socket));
      const caller = tlsCaller(socket);
      if (tcp !== undefined && caller.refusal === undefined) limit.markAuthenticated(tcp);
      take(socket, caller, accept);
    });
    tls.on('tlsClientError', (_, socket) => {
      this.#rejectedCount++;
      // Node reports a handshake timeout but leaves the socket open.
      socket.destroy();
    });
    const startTls = (socket: Socket): void => {
      const latest = certificates.credentials;
      if (latest !== credentials) tls.setSecureContext(latest);
      credentials = latest;
      const key = endpointsOf(socket);
      tcpSockets.set(key, socket);
      socket.once('close', () => tcpSockets.delete(key));
      tls.emit('connection', socket);
    };
    return (socket: Socket): void =>
      peek(socket, (bytes) => {
        if (bytes === undefined) this.#rejectedCount++;
        else if (isTlsHandshake(bytes)) startTls(socket);
        else take(socket.resume(), rejectedCaller(NEEDS_TLS), accept);
      });
  }
}

function acceptPlain(socket: Socket, limit: ConnectionLimit, accept: Accept): void {
  // Any reply that is not TLS makes the peer's handshake fail with a specific error code.
  socket.once('data', (bytes: Buffer) => {
    if (isTlsHandshake(bytes)) socket.write('this port does not use TLS\n');
  });
  const welcomed = (): void => limit.markAuthenticated(socket);
  take(socket, { refusal: undefined, checkHost: () => undefined, welcomed }, accept);
}

function take(socket: Socket, caller: Caller, accept: Accept): void {
  const connection = new SocketConnection(socket);
  connection.handler = accept({ ...caller, connection });
}

/**
 * Calls `done` once with the first bytes of a connection, and leaves them unread on the paused
 * socket. Passes undefined if the connection closes or times out first.
 */
function peek(socket: Socket, done: (bytes: Buffer | undefined) => void): void {
  const timer = setTimeout(() => socket.destroy(), HANDSHAKE_TIMEOUT_MS).unref();
  const onClose = (): void => {
    clearTimeout(timer);
    done(undefined);
  };
  socket.on('error', () => {}).once('close', onClose);
  socket.once('data', (bytes: Buffer) => {
    clearTimeout(timer);
    socket.off('close', onClose).pause().unshift(bytes);
    done(bytes);
  });
}

/**
 * A TLS handshake record starts with 0x16, 0x03 and a minor version from 1 up. Our first frame
 * starts with a little-endian length of at most 4 KiB, so its third byte is always 0.
 */
function isTlsHandshake([type, major = 3, minor = 1]: Buffer): boolean {
  return type === 0x16 && major === 3 && minor > 0;
}

function endpointsOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

function rejectedCaller(reason: string): Caller {
  return { refusal: reason, checkHost: () => reason };
}

function tlsCaller(socket: TLSSocket): Caller {
  const certificate = socket.getPeerCertificate();
  const untrusted = whyUntrusted(socket, certificate);
  if (untrusted !== undefined) return rejectedCaller(untrusted);
  return {
    refusal: undefined,
    checkHost: (host) => {
      if (hostMismatch(certificate, host) === undefined) return undefined;
      return `it knows this server at ${host}, which the certificate here does not name`;
    },
  };
}

/**
 * `authorized` alone is not enough: Node sets it for a resumed TLS 1.3 session even if the client
 * never had a certificate. Servers do not resume sessions, so every resumed session is refused.
 */
function whyUntrusted(socket: TLSSocket, certificate: PeerCertificate | null): string | undefined {
  if (certificate?.raw === undefined || socket.isSessionReused()) return NEEDS_CERTIFICATE;
  if (socket.authorized) return undefined;
  return describeCertificateError(
    "it says that this server's certificate",
    String(socket.authorizationError),
  );
}

function hostMismatch(certificate: PeerCertificate, host: string): Error | undefined {
  if (certificateNames(new X509Certificate(certificate.raw), host)) return undefined;
  const error = new Error(`the certificate does not name ${host}`);
  return Object.assign(error, { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
}
