/** Real connections that split and merge the bytes written to them at arbitrary points. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Test } from 'tap';
import { stream } from '../src/runtime/random/prng.js';
import { inPieces } from './pieces.js';

const HOST = '127.0.0.1';

/** Mostly a few bytes, at times thousands. */
function* lengths(name: string): Generator<number, never, void> {
  const random = stream(1, name);
  for (;;) yield random.below(random.bernoulli(1, 8) ? 20_000 : 40);
}

/** Writes it in pieces, each in a turn of its own, and waits where the other end does not read. */
export async function writeCut(socket: Socket, bytes: Uint8Array, name: string): Promise<void> {
  for (const piece of inPieces(bytes, lengths(name))) {
    if (!socket.write(Buffer.from(piece)) && !socket.destroyed) {
      await Promise.race([once(socket, 'drain'), once(socket, 'close')]);
    }
    await nextTurn();
  }
}

/** Hands out what the socket delivers, until either end has gone. */
export async function eachChunk(
  socket: Socket,
  take: (chunk: Buffer) => Promise<void>,
): Promise<void> {
  try {
    for await (const chunk of socket) await take(chunk as Buffer);
  } catch {
    // It was closed in the middle of something.
  }
}

/** Listens until the test is over; resolves with the port. */
export async function listening(t: Test, server: Server): Promise<number> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => {
    sockets.add(socket);
    socket.setNoDelay().on('error', () => {});
  });
  server.listen(0, HOST);
  await once(server, 'listening');
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return (server.address() as AddressInfo).port;
}

/** Starts a proxy to `port` that splits the data into new chunks, in both directions. */
export function cutting(t: Test, port: number): Promise<number> {
  const pass = async (from: Socket, to: Socket, name: string): Promise<void> => {
    await eachChunk(from, (chunk) => writeCut(to, chunk, name));
    to.end();
  };
  const server = createServer((near) => {
    const far = connect({ port, host: HOST, noDelay: true });
    far.on('error', () => near.destroy());
    void pass(near, far, 'there');
    void pass(far, near, 'back');
  });
  return listening(t, server);
}
