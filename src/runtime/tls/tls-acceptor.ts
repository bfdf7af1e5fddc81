/**
 * Runs the server side of the TLS handshake on accepted TCP connections, always with the current
 * certificate files. It waits for the first bytes before it starts TLS, so idle connections are
 * cheap and a client without TLS can be sent a readable error.
 *
 * A handshake takes milliseconds of CPU time, and a failed server's clients all arrive at once.
 * The acceptor starts one handshake in each turn of the event loop, so that they do not delay the
 * thread's open connections, which include those of Raft.
 */
import type { Socket } from 'node:net';
import type { Server, TLSSocket, TlsOptions } from 'node:tls';
import { clearTimeout, setImmediate, setTimeout } from '../support/timers.js';
import { nodeTls } from './node-tls.js';
import type { TlsContents, TlsFiles } from './tls-files.js';

/** Exactly one of these is called for each connection. */
export interface HandshakeHandler {
  /**
   * The handshake has finished, with this version of the files. The handler must check the client's
   * certificate. The acceptor does not, so that the handler can tell the client why it is refused.
   */
  secured(socket: TLSSocket, contents: TlsContents): void;
  /** The client does not use TLS. Its first bytes are still unread on the paused socket. */
  plain(): void;
  /** The connection closed or timed out first. `hasStarted` is false if it sent nothing. */
  failed(hasStarted: boolean): void;
}

export class TlsAcceptor {
  readonly #files: TlsFiles;
  readonly #options: TlsOptions;
  readonly #timeoutMs: number;
  readonly #server: Server;
  #contents: TlsContents;
  /** The callbacks of the handshakes in flight, by `endpointsOf`. */
  readonly #pending = new Map<string, (socket: TLSSocket) => void>();
  /** Each function starts a handshake. Oldest first. The port's connection limit bounds the set. */
  readonly #queued = new Set<() => void>();
  #isScheduled = false;

  /** A client has `timeoutMs` to start its handshake, and then as long again to finish it. */
  constructor(files: TlsFiles, options: TlsOptions, timeoutMs: number) {
    this.#files = files;
    this.#timeoutMs = timeoutMs;
    const requestCert = files.paths.ca !== undefined;
    this.#options = { ...options, requestCert, rejectUnauthorized: false };
    this.#contents = files.current;
    this.#server = nodeTls().createServer({ ...this.#options, ...this.#contents.pem });
    this.#server.on('secureConnection', (socket) => {
      const secured = this.#pending.get(endpointsOf(socket));
      if (secured === undefined) socket.destroy();
      else secured(socket);
    });
    this.#server.on('tlsClientError', (_, socket) => socket.destroy());
  }

  accept(tcp: Socket, handler: HandshakeHandler): void {
    const key = endpointsOf(tcp);
    const destroy = (): void => void tcp.destroy();
    // This is a deadline. Node's `handshakeTimeout` restarts whenever a byte arrives.
    let timer = setTimeout(destroy, this.#timeoutMs).unref();
    let start = (): void => {};
    let hasStarted = false;
    const finish = (): void => {
      clearTimeout(timer);
      this.#queued.delete(start);
      this.#pending.delete(key);
      tcp.off('close', fail).off('end', destroy);
    };
    const fail = (): void => {
      finish();
      handler.failed(hasStarted);
    };
    tcp.on('error', () => {}).once('close', fail);
    tcp.once('end', destroy).once('data', (bytes: Buffer) => {
      tcp.pause();
      if (!isTlsHandshake(bytes)) {
        tcp.unshift(bytes);
        finish();
        handler.plain();
        return;
      }
      clearTimeout(timer);
      hasStarted = true;
      start = (): void => {
        if (tcp.destroyed) return;
        timer = setTimeout(destroy, this.#timeoutMs).unref();
        const contents = this.#reload();
        this.#pending.set(key, (socket) => {
          finish();
          handler.secured(socket, contents);
        });
        // Until now the socket had no unread bytes, so it could report that its client has left.
        tcp.unshift(bytes);
        this.#server.emit('connection', tcp);
      };
      this.#queued.add(start);
      this.#scheduleStart();
    });
  }

  #scheduleStart(): void {
    if (this.#isScheduled || this.#queued.size === 0) return;
    this.#isScheduled = true;
    setImmediate(() => {
      const [start] = this.#queued;
      if (start !== undefined) this.#queued.delete(start);
      this.#isScheduled = false;
      this.#scheduleStart();
      start?.();
    });
  }

  #reload(): TlsContents {
    const { current } = this.#files;
    if (current !== this.#contents) {
      this.#server.setSecureContext({ ...this.#options, ...current.pem });
      this.#contents = current;
    }
    return current;
  }
}

/**
 * A TLS handshake record starts with 0x16, 0x03 and a minor version from 1 up. No Redis command
 * starts like that. The first frame from a peer starts with a little-endian length of at most
 * 4 KiB, so its third byte is always 0.
 */
export function isTlsHandshake([type, major = 3, minor = 1]: Buffer): boolean {
  return type === 0x16 && major === 3 && minor > 0;
}

function endpointsOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
}
