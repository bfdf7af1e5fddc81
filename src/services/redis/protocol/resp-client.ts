/** A minimal Redis client for the admin command, the visualizer, benchmarks and tests. */
import type { Duplex } from 'node:stream';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { ReplyReader } from './reply-reader.js';

const CR_LF = Buffer.from('\r\n');

/** Encodes a command as an array of bulk strings. Strings are encoded as UTF-8. */
export function commandBytes(words: readonly (string | Uint8Array)[]): Buffer {
  const bulks = words.flatMap((word) => {
    const bytes = typeof word === 'string' ? Buffer.from(word) : word;
    return [Buffer.from(`$${bytes.length}\r\n`), bytes, CR_LF];
  });
  return Buffer.concat([Buffer.from(`*${words.length}\r\n`), ...bulks]);
}

/** Matches replies to requests, which may be pipelined. The caller opens and closes the socket. */
export class RespClient {
  readonly #socket: Duplex;
  readonly #closedMessage: string;
  readonly #replies = new ReplyReader();
  readonly #pending: { resolve(reply: Buffer): void; reject(error: Error): void }[] = [];
  #isClosed = false;

  constructor(socket: Duplex, closedMessage = 'the server closed the connection') {
    this.#socket = socket;
    this.#closedMessage = closedMessage;
    let failure: Error | undefined;
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('error', (error) => {
      failure ??= error;
    });
    socket.on('close', () => {
      this.#isClosed = true;
      failure ??= new ConclaveError('CLOSED', closedMessage);
      for (const { reject } of this.#pending.splice(0)) reject(failure);
    });
  }

  /**
   * Sends one encoded command and resolves with the raw bytes of its reply, even an error reply.
   * Rejects with the socket's error, with `INPUT` if the server does not speak RESP, or with
   * `CLOSED`.
   */
  send(command: string | Uint8Array): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw new ConclaveError('CLOSED', this.#closedMessage);
      this.#pending.push({ resolve, reject });
      this.#socket.write(command);
    });
  }

  #receive(chunk: Buffer): void {
    try {
      this.#replies.push(chunk);
      for (let reply = this.#replies.next(); reply !== undefined; reply = this.#replies.next()) {
        this.#pending.shift()?.resolve(Buffer.from(reply));
      }
    } catch (error) {
      this.#socket.destroy(error as Error);
    }
  }
}
