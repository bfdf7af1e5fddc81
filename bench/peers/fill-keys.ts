/** Writes many distinct keys to a Redis-protocol server. */
import { connect } from 'node:net';

export interface Fill {
  readonly port: number;
  readonly keys: number;
  readonly sizeBytes: number;
  readonly signal: AbortSignal;
}

const CONNECTIONS = 20;
/** The number of requests that a connection pipelines. */
const PIPELINE = 50;

export async function fillKeys(fill: Fill): Promise<void> {
  const numbers = Array(fill.keys).keys();
  await Promise.all(Array.from({ length: CONNECTIONS }, () => fillBy(fill, numbers)));
}

function fillBy({ port, sizeBytes, signal }: Fill, numbers: Iterator<number>): Promise<void> {
  const value = 'x'.repeat(sizeBytes);
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1');
    let left = 0;
    const send = (): void => {
      const requests: string[] = [];
      while (requests.length < PIPELINE) {
        const { value: number, done } = numbers.next();
        if (done === true) break;
        const key = `key:${String(number).padStart(12, '0')}`;
        requests.push(`*3\r\n$3\r\nSET\r\n$16\r\n${key}\r\n$${sizeBytes}\r\n${value}\r\n`);
      }
      left = requests.length;
      if (signal.aborted) socket.destroy(signal.reason);
      else if (left === 0) socket.end();
      else socket.write(requests.join(''));
    };
    socket.on('connect', send);
    socket.on('error', reject);
    socket.on('close', () => resolve());
    socket.on('data', (bytes) => {
      const text = bytes.toString('latin1');
      if (text.includes('-')) socket.destroy(new Error(`a write was refused: ${text}`));
      left -= text.split('\n').length - 1;
      if (left === 0) send();
    });
  });
}
