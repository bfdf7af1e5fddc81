/**
 * Streams over TCP: with certificates, each end proves by TLS that it belongs to the cluster;
 * without, only processes of one machine can reach each other.
 */
import { createServer, isIP, connect as netConnect, type Server, type Socket } from 'node:net';
import {
  checkServerIdentity,
  createServer as createTlsServer,
  type TLSSocket,
  connect as tlsConnect,
} from 'node:tls';
import { ConclaveError } from '../errors.js';
import { type Certificates, troubleWith } from './certificates.js';
import { SocketConnection, whyNot } from './socket-connection.js';
import type {
  Accepted,
  Connection,
  ConnectionHandler,
  Listener,
  Place,
  Transport,
} from './transport.js';

/** All that come, strangers included. A server has three of each other one. */
const CONNECTIONS_MAX = 256;
const HANDSHAKE_TIMEOUT_MS = 2_000;
/** For each address of a host: Node.js gives one 250 ms, which a far one may need. */
const ADDRESS_TIMEOUT_MS = 1_500;

type Accept = (accepted: Accepted) => ConnectionHandler;

export class SocketTransport implements Transport {
  readonly #certificates: Certificates | undefined;
  #strangerCount = 0;

  constructor(certificates: Certificates | undefined) {
    this.#certificates = certificates;
  }

  get strangerCount(): number {
    return this.#strangerCount;
  }

  dial(place: Place, handler: ConnectionHandler & { opened(): void }): Connection {
    const { host, port } = place;
    const where = { host, port, noDelay: true, autoSelectFamilyAttemptTimeout: ADDRESS_TIMEOUT_MS };
    const socket = netConnect(where);
    const connection = new SocketConnection(socket, handler);
    socket.once('connect', () => {
      if (socket.localPort === port && socket.localAddress === socket.remoteAddress) {
        connection.leaveItself();
      } else if (this.#certificates === undefined) handler.opened();
      else {
        // A number is no name that a certificate could be chosen by.
        const servername = isIP(host) === 0 ? { servername: host } : {};
        const secure = tlsConnect({
          socket,
          host,
          ...servername,
          ...this.#certificates.credentials,
        });
        secure.once('secureConnect', () => handler.opened());
        connection.use(secure);
      }
    });
    return connection;
  }

  async listen(place: Place, accept: Accept): Promise<Listener> {
    const server = this.#makeServer(accept);
    server.maxConnections = CONNECTIONS_MAX;
    await new Promise<void>((resolve, reject) => {
      server.once('error', (cause) => {
        const where = place.host === '' ? `port ${place.port}` : `${place.host}:${place.port}`;
        const message = `cannot listen for other servers at ${where}: ${whyNot(cause)}`;
        reject(new ConclaveError('LISTEN', message, { cause }));
      });
      const { host, port } = place;
      server.listen({ port, ...(host !== '' && { host }) }, resolve);
    });
    // A connection that cannot be taken, for want of file descriptors say, did not come.
    server.on('error', () => {});
    const { port } = server.address() as { port: number };
    return { port, close: () => server.close() };
  }

  #makeServer(accept: Accept): Server {
    const certificates = this.#certificates;
    if (certificates === undefined) {
      const neighbour = { stranger: undefined, whyNotFrom: () => undefined };
      return createServer({ noDelay: true }, (socket) => take(socket, neighbour, accept));
    }
    const server = createTlsServer({
      ...certificates.credentials,
      requestCert: true,
      // `accept` tells him why before he has to go.
      rejectUnauthorized: false,
      noDelay: true,
      handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
    });
    server.prependListener('connection', () => server.setSecureContext(certificates.credentials));
    server.on('secureConnection', (socket) => take(socket, credentialsOf(socket), accept));
    server.on('tlsClientError', (_, socket) => {
      this.#strangerCount++;
      // Node.js only tells of a handshake that takes too long: silent ones would take all places.
      socket.destroy();
    });
    return server;
  }
}

function take(socket: Socket, who: Omit<Accepted, 'connection'>, accept: Accept): void {
  const connection = new SocketConnection(socket);
  connection.handler = accept({ ...who, connection });
}

/** What the certificate of a dialler says. Nothing else that he says counts before. */
function credentialsOf(socket: TLSSocket): Omit<Accepted, 'connection'> {
  const certificate = socket.getPeerCertificate();
  const hasNone = Object.keys(certificate ?? {}).length === 0;
  const error = String(socket.authorizationError);
  const trouble = hasNone
    ? 'it wants a certificate: start both with theirs'
    : troubleWith("it says that this server's certificate", error);
  return {
    stranger: socket.authorized ? undefined : trouble,
    whyNotFrom: (host) => {
      if (checkServerIdentity(host, certificate) === undefined) return undefined;
      return `it knows this server at ${host}, which the certificate here does not name`;
    },
  };
}
