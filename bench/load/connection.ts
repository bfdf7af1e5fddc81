/**
 * The client interface of the load generator. Both implementations write prebuilt bytes to a plain
 * socket, so that neither system pays for a client library on the cores that it shares.
 */

export type Done = (error?: Error) => void;

export interface Connection {
  /** Writes `value` to the key, or reads the key if `value` is undefined. Requests may overlap. */
  send(key: string, value: Buffer | undefined, done: Done): void;
  /** Closes the socket. Pending requests fail. */
  close(): void;
}

/** Opens a connection to a loopback port. A failure to connect fails the requests. */
export type Connect = (port: number) => Connection;

const PROBE_MS = 2000;

/** Writes one key on a new connection. Rejects if the write fails or takes too long. */
export function writeOnce(connect: Connect, port: number): Promise<void> {
  const connection = connect(port);
  const timer = setTimeout(() => connection.close(), PROBE_MS);
  return new Promise<void>((resolve, reject) => {
    connection.send('ready', Buffer.from('1'), (error) => (error ? reject(error) : resolve()));
  }).finally(() => {
    clearTimeout(timer);
    connection.close();
  });
}
