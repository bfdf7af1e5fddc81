/**
 * A peer for `bench servers` on its own socket, with length-prefixed messages. With `isCorked`, one
 * turn's messages are sent in a single write; otherwise each is written separately.
 */
import { connect, createServer, type Socket } from 'node:net';
import { createServer as createTlsServer, connect as tlsConnect } from 'node:tls';
import { parentPort } from 'node:worker_threads';
import { FrameReader, LENGTH_BYTES } from '../../src/runtime/gateway/frames.js';
import { type LoadSpec, MailboxLoad } from './mailbox-load.js';

export interface SocketPeerSetUp {
  /** The port to connect to. If undefined, the peer listens and reports its port. */
  readonly port: number | undefined;
  readonly isCorked: boolean;
  /** Undefined disables TLS. */
  readonly certificate: { readonly cert: string; readonly key: string } | undefined;
}

/** Messages from the benchmark. */
export type ToSocketPeer = SocketPeerSetUp | { readonly load: LoadSpec };
/** Messages to the benchmark: the listening port, `connected`, or `done` after a load. */
export type FromSocketPeer = number | 'connected' | 'done';

const tell = (message: FromSocketPeer): void => parentPort?.postMessage(message);
let socket: Socket | undefined;
let isCorked = false;

const load = new MailboxLoad(
  (_, message) => {
    if (isCorked && socket?.writableCorked === 0) {
      socket.cork();
      queueMicrotask(() => socket?.uncork());
    }
    const length = Buffer.allocUnsafe(LENGTH_BYTES);
    length.writeUInt32LE(message.byteLength);
    // Use one buffer, so that an uncorked message is also a single write.
    socket?.write(Buffer.concat([length, message]));
  },
  () => tell('done'),
);

function use(opened: Socket): void {
  socket = opened.setNoDelay();
  const reader = new FrameReader((message) => load.receive('', message));
  reader.limitBytes = 2 ** 30;
  socket.on('data', (bytes) => reader.read(bytes as Buffer));
}

function setUp({ port, certificate, ...more }: SocketPeerSetUp): void {
  isCorked = more.isCorked;
  if (port !== undefined) {
    const host = '127.0.0.1';
    const opened = certificate
      ? tlsConnect({ port, host, ca: certificate.cert }, () => tell('connected'))
      : connect(port, host, () => tell('connected'));
    use(opened);
    return;
  }
  const server = certificate ? createTlsServer(certificate, use) : createServer(use);
  server.listen(0, '127.0.0.1', () => tell((server.address() as { port: number }).port));
}

parentPort?.on('message', (message: ToSocketPeer) => {
  if ('load' in message) load.start(message.load);
  else setUp(message);
});
