/**
 * Carries a client's connection from the gateway's thread, which owns the peer port, to the main
 * thread, which serves clients. Node.js cannot move a socket between threads, so the bytes cross a
 * message channel. Closing either end closes the other.
 */
import type { MessagePort } from 'node:worker_threads';
import { concatenate } from '../../../actors/codec/bytes.js';
import { UNSENT_BYTES_MAX } from './frames.js';
import type { Connection, ConnectionHandler } from './transport.js';

/** Takes a client's connection. The first bytes that the handler receives are the hello. */
export type ClientAcceptor = (connection: Connection) => ConnectionHandler;

/** The gateway stops reading from a client while the main thread is this far behind. */
const WINDOW_BYTES = 1024 * 1024;

/** A number acknowledges that many received bytes. */
type ToSocket = Uint8Array | number | { readonly last: Uint8Array };

/** The gateway's end. */
export function tunnelFrom(connection: Connection, port: MessagePort): ConnectionHandler {
  let unacknowledgedBytes = 0;
  const count = (bytes: number): void => {
    unacknowledgedBytes += bytes;
    connection.setPaused?.(unacknowledgedBytes > WINDOW_BYTES);
  };
  port.once('close', () => connection.destroy());
  port.on('message', (message: ToSocket) => {
    if (typeof message === 'number') count(-message);
    else if ('last' in message) connection.end(message.last);
    else if (connection.waitingBytes > UNSENT_BYTES_MAX) connection.destroy();
    else connection.write([message]);
  });
  return {
    received: (bytes) => {
      count(bytes.length);
      post(port, [bytes]);
    },
    drained: () => {},
    closed: () => port.close(),
  };
}

/** The main thread's end. */
export function acceptTunnel(port: MessagePort, accept: ClientAcceptor): void {
  const handler = accept({
    waitingBytes: 0,
    write: (parts) => post(port, parts),
    end: (last) => port.postMessage({ last }),
    destroy: () => port.close(),
  });
  let receivedBytes = 0;
  port.once('close', () => handler.closed(undefined));
  port.on('message', (bytes: Uint8Array) => {
    handler.received(Buffer.from(bytes.buffer));
    receivedBytes += bytes.length;
    if (receivedBytes < WINDOW_BYTES / 2) return;
    port.postMessage(receivedBytes);
    receivedBytes = 0;
  });
}

function post(port: MessagePort, parts: readonly Uint8Array[]): void {
  const bytes = concatenate(parts);
  port.postMessage(bytes, [bytes.buffer as ArrayBuffer]);
}
