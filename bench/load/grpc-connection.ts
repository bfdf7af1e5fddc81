/**
 * A minimal gRPC client for etcd. The load generator uses its `Put` and linearizable `Range`. It
 * writes HTTP/2 frames (RFC 9113) directly. etcd's JSON gateway and `node:http2` both need much
 * more CPU per request than the Redis client, which would handicap etcd on shared cores.
 */
import { connect, type Socket } from 'node:net';
import type { Connection, Done } from './connection.js';

const FRAME = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, goAway: 7, window: 8 };
const FLAG = { endStream: 1, ack: 1, endHeaders: 4 };
const HEADER_BYTES = 9;
const PAYLOAD_BYTES_MAX = 16_384;
const INITIAL_WINDOW_SETTING = 4;
const DEFAULT_WINDOW = 65_535;
const RECEIVE_WINDOW = 2 ** 30;
const EMPTY: Buffer = Buffer.alloc(0);

function frame(type: number, flags: number, stream: number, payload: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + payload.length);
  bytes.writeUIntBE(payload.length, 0, 3);
  bytes[3] = type;
  bytes[4] = flags;
  bytes.writeUInt32BE(stream, 5);
  payload.copy(bytes, HEADER_BYTES);
  return bytes;
}

function uint32(value: number): Buffer {
  return Buffer.from([value >>> 24, value >>> 16, value >>> 8, value]);
}

/** Encodes the request headers as literals (RFC 7541), which need no shared table. */
export function headersOf(method: string): Buffer {
  const literal = (text: string): number[] => [text.length, ...Buffer.from(text)];
  const headers = Object.entries({
    ':method': 'POST',
    ':scheme': 'http',
    ':path': `/etcdserverpb.${method}`,
    ':authority': 'etcd',
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  return Buffer.from(headers.flatMap(([name, value]) => [0, ...literal(name), ...literal(value)]));
}

export const PUT = headersOf('KV/Put');
export const RANGE = headersOf('KV/Range');

/** Encodes a gRPC message whose protobuf has the key in field 1 and the value in field 2. */
function messageOf(key: string, value: Buffer | undefined): Buffer {
  const parts = [Buffer.from(`\0\0\0\0\0\x0a${String.fromCharCode(key.length)}${key}`, 'latin1')];
  if (value !== undefined) {
    const head = [0x12];
    let length = value.length;
    for (; length >= 0x80; length >>>= 7) head.push((length & 0x7f) | 0x80);
    parts.push(Buffer.from([...head, length]), value as Buffer<ArrayBuffer>);
  }
  const message = Buffer.concat(parts);
  message.writeUInt32BE(message.length - 5, 1);
  return message;
}

interface ReplyReader {
  onData(data: Buffer): void;
  /** True for a streaming call, whose request does not end the stream. */
  readonly staysOpen?: boolean;
}

interface Call {
  readonly reader: ReplyReader | undefined;
  readonly done: Done;
  /** The part of the request that flow control has held back. */
  unsent: Buffer;
  /** The stream's send window, relative to the initial window. */
  credit: number;
  /** A failed call gets only trailers, so any message means success. */
  hasReply: boolean;
}

export class GrpcConnection implements Connection {
  readonly #socket: Socket;
  readonly #calls = new Map<number, Call>();
  #nextStream = 1;
  #sendWindow = DEFAULT_WINDOW;
  #initialWindow = DEFAULT_WINDOW;
  /** The bytes received since the last window update. */
  #received = 0;
  #rest = EMPTY;
  #failure = new Error('the connection was closed');

  constructor(port: number) {
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true });
    this.#socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    this.#socket.on('error', (error) => {
      this.#failure = error;
    });
    this.#socket.on('close', () => {
      for (const stream of this.#calls.keys()) this.#finish(stream, this.#failure);
    });
    const window = uint32(RECEIVE_WINDOW);
    const settings = Buffer.from([0, INITIAL_WINDOW_SETTING, ...window]);
    this.#socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
    this.#socket.write(frame(FRAME.settings, 0, 0, settings));
    this.#socket.write(frame(FRAME.window, 0, 0, window));
  }

  send(key: string, value: Buffer | undefined, done: Done): void {
    this.call(value ? PUT : RANGE, messageOf(key, value), done);
  }

  call(headers: Buffer, request: Buffer, done: Done, reader?: ReplyReader): void {
    if (this.#socket.destroyed) {
      setImmediate(done, this.#failure);
      return;
    }
    const stream = this.#nextStream;
    this.#nextStream += 2;
    const call = { reader, done, unsent: request, credit: 0, hasReply: false };
    this.#calls.set(stream, call);
    this.#socket.cork();
    this.#socket.write(frame(FRAME.headers, FLAG.endHeaders, stream, headers));
    this.#sendBody(stream, call);
    this.#socket.uncork();
  }

  close(): void {
    this.#socket.destroy();
  }

  #sendBody(stream: number, call: Call): void {
    for (;;) {
      const window = Math.min(this.#sendWindow, this.#initialWindow + call.credit);
      const size = Math.min(call.unsent.length, window, PAYLOAD_BYTES_MAX);
      if (size <= 0) return;
      const flags = size === call.unsent.length && !call.reader?.staysOpen ? FLAG.endStream : 0;
      this.#socket.write(frame(FRAME.data, flags, stream, call.unsent.subarray(0, size)));
      call.unsent = call.unsent.subarray(size);
      call.credit -= size;
      this.#sendWindow -= size;
    }
  }

  #onData(chunk: Buffer): void {
    let bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    this.#socket.cork();
    while (bytes.length >= HEADER_BYTES) {
      const end = HEADER_BYTES + bytes.readUIntBE(0, 3);
      if (end > bytes.length) break;
      const payload = bytes.subarray(HEADER_BYTES, end);
      this.#onFrame(bytes[3] as number, bytes[4] as number, bytes.readUInt32BE(5), payload);
      bytes = bytes.subarray(end);
    }
    this.#socket.uncork();
    this.#rest = bytes;
  }

  #onFrame(type: number, flags: number, stream: number, payload: Buffer): void {
    const call = this.#calls.get(stream);
    if (type === FRAME.data) {
      if (call !== undefined) call.hasReply = true;
      call?.reader?.onData(payload);
      this.#received += payload.length;
      if (this.#received < RECEIVE_WINDOW / 2) return;
      this.#socket.write(frame(FRAME.window, 0, 0, uint32(this.#received)));
      this.#received = 0;
    } else if (type === FRAME.reset || (type === FRAME.headers && flags & FLAG.endStream)) {
      this.#finish(stream, call?.hasReply ? undefined : new Error('etcd rejected the request'));
    } else if (type === FRAME.ping && !(flags & FLAG.ack)) {
      this.#socket.write(frame(FRAME.ping, FLAG.ack, 0, payload));
    } else if (type === FRAME.settings && !(flags & FLAG.ack)) {
      for (let at = 0; at < payload.length; at += 6) {
        if (payload.readUInt16BE(at) !== INITIAL_WINDOW_SETTING) continue;
        this.#initialWindow = payload.readUInt32BE(at + 2);
      }
      this.#socket.write(frame(FRAME.settings, FLAG.ack, 0, EMPTY));
    } else if (type === FRAME.window) {
      if (stream === 0) this.#sendWindow += payload.readUInt32BE(0);
      else if (call !== undefined) call.credit += payload.readUInt32BE(0);
    } else if (type === FRAME.goAway) {
      this.close();
    }
    if (type !== FRAME.window && type !== FRAME.settings) return;
    for (const [id, waiting] of this.#calls) this.#sendBody(id, waiting);
  }

  #finish(stream: number, error: Error | undefined): void {
    const call = this.#calls.get(stream);
    this.#calls.delete(stream);
    call?.done(error);
  }
}

export function connectGrpc(port: number): Connection {
  return new GrpcConnection(port);
}
