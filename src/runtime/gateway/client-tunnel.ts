/**
 * Carries the clients' connections from the gateway's thread, which owns the peer port, to the main
 * thread, which serves clients. Node.js cannot move a socket between threads, so the bytes cross a
 * message channel. All clients share that channel, so a change for 1,000 watchers crosses it in a
 * few messages. Closing either end of a connection closes the other.
 */
import type { MessagePort } from 'node:worker_threads';
import { count, decode, encode } from '../../../actors/codec/schema.js';
import { queueMicrotask, setImmediate } from '../support/timers.js';
import { compacted, UNSENT_BYTES_MAX } from './frames.js';
import type { Connection, ConnectionHandler } from './transport.js';
import { readTunnel, TunnelWriter } from './tunnel-batch.js';

/** Takes a client's connection. The first bytes that the handler receives are the hello. */
export type ClientAcceptor = (connection: Connection) => ConnectionHandler;

/** The gateway stops reading from a client while the main thread is this far behind. */
const WINDOW_BYTES = 1024 * 1024;

/** The gateway's end. One message carries the bytes of all sockets that are readable together. */
export function tunnelFrom(port: MessagePort): ClientAcceptor {
  const sockets = new Map<number, { connection: Connection; unhandledBytes: number }>();
  const events = new TunnelWriter(port, setImmediate);
  let lastId = 0;
  // In the backlog of a slow client, each view would keep its whole batch in memory. The receivers
  // of a broadcast get the same view, and share its copy.
  const copies = new WeakMap<Uint8Array, Uint8Array>();
  const forBacklog = (bytes: Uint8Array): Uint8Array => {
    const copy = copies.get(bytes) ?? compacted(bytes);
    copies.set(bytes, copy);
    return copy;
  };
  readTunnel(port, (id, kind, bytes) => {
    const socket = sockets.get(id);
    if (socket === undefined) return;
    const { connection } = socket;
    if (kind === 'handled') {
      socket.unhandledBytes -= decode(count, bytes);
      connection.setPaused?.(socket.unhandledBytes > WINDOW_BYTES);
    } else if (kind === 'end') connection.end(bytes);
    else if (kind === 'close' || connection.waitingBytes > UNSENT_BYTES_MAX) connection.destroy();
    else connection.write([connection.waitingBytes > 0 ? forBacklog(bytes) : bytes]);
  });
  return (connection) => {
    const id = ++lastId;
    const socket = { connection, unhandledBytes: 0 };
    sockets.set(id, socket);
    events.add(id, 'open');
    return {
      received: (bytes) => {
        socket.unhandledBytes += bytes.length;
        if (socket.unhandledBytes > WINDOW_BYTES) connection.setPaused?.(true);
        events.add(id, 'data', [bytes]);
      },
      drained: () => {},
      closed: () => {
        sockets.delete(id);
        events.add(id, 'close');
      },
    };
  };
}

/** The main thread's end. A connection for which `accept` returns no handler is closed. */
export function acceptTunnel(
  port: MessagePort,
  accept: (connection: Connection) => ConnectionHandler | undefined,
): void {
  const clients = new Map<number, { handler: ConnectionHandler; receivedBytes: number }>();
  const commands = new TunnelWriter(port, queueMicrotask);
  const open = (id: number): void => {
    const handler = accept({
      waitingBytes: 0,
      write: (parts) => commands.add(id, 'data', parts),
      end: (last) => commands.add(id, 'end', [last]),
      destroy: () => commands.add(id, 'close'),
    });
    if (handler === undefined) commands.add(id, 'close');
    else clients.set(id, { handler, receivedBytes: 0 });
  };
  const receive = (id: number, bytes: Buffer): void => {
    const client = clients.get(id);
    if (client === undefined) return;
    client.receivedBytes += bytes.length;
    client.handler.received(bytes);
    if (client.receivedBytes < WINDOW_BYTES / 2) return;
    commands.add(id, 'handled', [encode(count, client.receivedBytes)]);
    client.receivedBytes = 0;
  };
  const close = (id: number): void => {
    clients.get(id)?.handler.closed(undefined);
    clients.delete(id);
  };
  readTunnel(port, (id, kind, bytes) => {
    if (kind === 'open') open(id);
    else if (kind === 'close') close(id);
    else receive(id, bytes);
  });
  port.once('close', () => {
    for (const id of clients.keys()) close(id);
  });
}
