/** Adapts a socket to the gateway's `Connection`, and describes socket errors for the operator. */
import type { Socket } from 'node:net';
import { codeOf, messageOf } from '../support/errors.js';
import { describeCertificateError } from './certificates.js';
import { type Connection, type ConnectionHandler, REFUSED } from './transport.js';

export class SocketConnection implements Connection {
  /** Must be set before the socket can emit an event. */
  handler: ConnectionHandler | undefined;
  #socket: Socket;
  #error: Error | undefined;

  constructor(socket: Socket, handler?: ConnectionHandler) {
    this.#socket = socket;
    this.handler = handler;
    this.use(socket);
  }

  /** Switches to `socket`, such as a TLS socket that wraps the previous one. */
  use(socket: Socket): void {
    this.#socket = socket;
    socket.on('data', (bytes: Buffer) => this.handler?.received(bytes));
    socket.on('drain', () => this.handler?.drained());
    socket.on('error', (error) => {
      this.#error = error;
    });
    socket.once('close', () => {
      if (socket !== this.#socket) return;
      const hasReason =
        this.#error !== undefined && !CLOSED_BY_PEER.includes(codeOf(this.#error) ?? '');
      this.handler?.closed(hasReason ? describeSocketError(this.#error as Error) : undefined);
    });
  }

  /**
   * Resets a socket that has connected to itself. This can happen when a socket dials a local port
   * that has no listener, and is assigned that same port as its source port. A normal close would
   * leave the port in TIME_WAIT, and the real server could not listen on it for a minute.
   */
  abortSelfConnection(): void {
    this.#error = Object.assign(new Error('connected to itself'), { code: 'ECONNREFUSED' });
    this.#socket.resetAndDestroy();
  }

  get waitingBytes(): number {
    return this.#socket.writableLength;
  }

  write(parts: readonly Uint8Array[]): void {
    if (this.#socket.destroyed) return;
    // Without a cork, a large write that the kernel accepts at once is not followed by 'drain'.
    const isCorked =
      parts.length > 1 || (parts[0]?.byteLength ?? 0) >= this.#socket.writableHighWaterMark;
    if (isCorked) this.#socket.cork();
    for (const part of parts) this.#socket.write(part);
    if (isCorked) this.#socket.uncork();
  }

  setPaused(isPaused: boolean): void {
    if (isPaused) this.#socket.pause();
    else this.#socket.resume();
  }

  end(last: Uint8Array): void {
    this.#socket.end(last);
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

/** Errors that only mean that the peer closed the connection. */
const CLOSED_BY_PEER = ['ECONNRESET', 'EPIPE'];
const NO_TLS = 'it does not use TLS and this server does: start both with --certs, or neither';
/** Explanations for the operator, by Node's error code. */
const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: REFUSED,
  ENOTFOUND: 'the host name does not resolve: correct it, or add it to DNS',
  EAI_AGAIN: 'the DNS lookup failed: check the host name and the DNS settings of this machine',
  ETIMEDOUT: 'connection timed out',
  EHOSTUNREACH: 'no route to host',
  ENETUNREACH: 'network is unreachable',
  EADDRINUSE: 'the port is in use',
  EADDRNOTAVAIL: 'this machine has no such address',
  EACCES: 'permission denied',
  ERR_SSL_WRONG_VERSION_NUMBER: NO_TLS,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: NO_TLS,
};
const CERTIFICATE_CODES = /CERT|SIGNATURE|INVALID_PURPOSE|INVALID_CA/;

/** Describes a socket error for the operator. */
export function describeSocketError(error: Error): string {
  // An `AggregateError` means that every address of the host failed. Report the first.
  const first = error instanceof AggregateError ? (error.errors[0] as Error) : error;
  const code = codeOf(first) ?? '';
  if (REASONS[code] !== undefined) return REASONS[code];
  return CERTIFICATE_CODES.test(code)
    ? describeCertificateError('its certificate', code)
    : messageOf(first);
}
