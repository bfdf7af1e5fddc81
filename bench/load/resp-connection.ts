/** A minimal Redis client for the load generator: `SET` and `GET`. */
import { connect } from 'node:net';
import type { Connection, Done } from './connection.js';

const [BULK, ERROR, NEWLINE] = Buffer.from('$-\n') as unknown as [number, number, number];
const CRLF = Buffer.from('\r\n');
const EMPTY: Buffer = Buffer.alloc(0);

export function connectResp(port: number): Connection {
  const socket = connect({ port, host: '127.0.0.1', noDelay: true });
  const pending: Done[] = [];
  let rest = EMPTY;
  let failure = new Error('the connection was closed');
  socket.on('data', (chunk: Buffer) => {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    let start = 0;
    // Requests that the callbacks send leave in one system call.
    socket.cork();
    for (let end = bytes.indexOf(NEWLINE); end >= 0; end = bytes.indexOf(NEWLINE, start)) {
      let error: Error | undefined;
      if (bytes[start] === ERROR) error = new Error(bytes.toString('latin1', start + 1, end - 1));
      if (bytes[start] === BULK) {
        const length = Number(bytes.toString('latin1', start + 1, end - 1));
        if (length < 0) error = new Error('a key that was written is missing');
        else end += length + CRLF.length;
        if (end >= bytes.length) break;
      }
      start = end + 1;
      pending.shift()?.(error);
    }
    socket.uncork();
    rest = start === bytes.length ? EMPTY : bytes.subarray(start);
  });
  socket.on('error', (error) => {
    failure = error;
  });
  socket.on('close', () => {
    for (const done of pending.splice(0)) done(failure);
  });
  return {
    send(key, value, done) {
      if (socket.destroyed) return void setImmediate(done, failure);
      pending.push(done);
      const name = `$${key.length}\r\n${key}\r\n`;
      if (value === undefined) return void socket.write(`*2\r\n$3\r\nGET\r\n${name}`, 'latin1');
      const head = Buffer.from(`*3\r\n$3\r\nSET\r\n${name}$${value.length}\r\n`, 'latin1');
      socket.write(Buffer.concat([head, value, CRLF]));
    },
    close: () => void socket.destroy(),
  };
}
