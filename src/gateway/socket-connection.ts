/** A socket as a gateway uses it, and what an operator is told when it fails. */
import type { Socket } from 'node:net';
import { codeOf, messageOf } from '../errors.js';
import { troubleWith } from './certificates.js';
import type { Connection, ConnectionHandler } from './transport.js';

export class SocketConnection implements Connection {
  /** Set before anything can happen to the socket. */
  handler: ConnectionHandler | undefined;
  #socket: Socket;
  #error: Error | undefined;

  constructor(socket: Socket, handler?: ConnectionHandler) {
    this.#socket = socket;
    this.handler = handler;
    this.use(socket);
  }

  /** From now on all goes through that socket, which lies over the one before. */
  use(socket: Socket): void {
    this.#socket = socket;
    socket.on('data', (bytes) => this.handler?.received(bytes));
    socket.on('drain', () => this.handler?.drained());
    socket.on('error', (error) => {
      this.#error = error;
    });
    socket.once('close', () => {
      if (socket !== this.#socket) return;
      const isTold = this.#error !== undefined && !ENDINGS.includes(codeOf(this.#error) ?? '');
      this.handler?.closed(isTold ? whyNot(this.#error as Error) : undefined);
    });
  }

  /**
   * Where nobody listens, a socket may be given the very port that it dials, and reach itself. Any
   * end but a reset would keep that port from its server for a minute.
   */
  leaveItself(): void {
    this.#error = Object.assign(new Error('it has reached itself'), { code: 'ECONNREFUSED' });
    this.#socket.resetAndDestroy();
  }

  get waitingBytes(): number {
    return this.#socket.writableLength;
  }

  write(parts: readonly Uint8Array[]): void {
    if (this.#socket.destroyed) return;
    this.#socket.cork();
    for (const part of parts) this.#socket.write(part);
    this.#socket.uncork();
  }

  end(last: Uint8Array): void {
    this.#socket.end(last);
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

/** The other end has gone, and says no more than that. */
const ENDINGS = ['ECONNRESET', 'EPIPE'];
const NO_TLS = 'it does not use TLS and this server does: start both with --certs, or neither';
/** By the codes of Node.js. */
const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nobody listens there',
  ENOTFOUND: 'the name of the host means nothing: correct it, or give it an address in DNS',
  EAI_AGAIN: 'the name of the host could not be looked up: check it, and the DNS of this machine',
  ETIMEDOUT: 'the host does not answer',
  EHOSTUNREACH: 'there is no way to the host',
  ENETUNREACH: 'there is no way to the host',
  EADDRINUSE: 'the port is in use',
  EADDRNOTAVAIL: 'this machine has no such address',
  EACCES: 'the port is not ours to open',
  ERR_SSL_WRONG_VERSION_NUMBER: NO_TLS,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: NO_TLS,
};
const OF_CERTIFICATES = /CERT|SIGNATURE|INVALID_PURPOSE|INVALID_CA/;

/** Why a socket has failed, in words. */
export function whyNot(error: Error): string {
  // A host has several addresses, and each has failed.
  const first = error instanceof AggregateError ? (error.errors[0] as Error) : error;
  const code = codeOf(first) ?? '';
  if (REASONS[code] !== undefined) return REASONS[code];
  return OF_CERTIFICATES.test(code) ? troubleWith('its certificate', code) : messageOf(first);
}
