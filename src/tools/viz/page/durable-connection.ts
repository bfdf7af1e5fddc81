/** The WebSocket client for durable statecharts. It reconnects when a query needs it to. */
import type { QueryOf, QueryType, ResultOf } from '../live/durable-protocol.js';
import { type FromPage, LIVE_PATH, type ToPage } from '../live/protocol.js';

/** The close code for a wrong token; see `CLOSED_FOR`. */
const WRONG_TOKEN = 4401;
const STALE_ADDRESS = 'This address is out of date. Open the address that the application printed.';
const DISCONNECTED = 'Not connected to the application. Trying again…';

export class DurableConnection {
  readonly #token: string;
  readonly #waiting = new Map<number, (reply: { isError: boolean; text: string }) => void>();
  #socket: Promise<WebSocket> | undefined;
  #count = 0;

  constructor(token: string) {
    this.#token = token;
  }

  /** Rejects with a message for the user. */
  async ask<Type extends QueryType>(type: Type, query: QueryOf<Type>): Promise<ResultOf<Type>> {
    this.#socket ??= this.#connect();
    const socket = await this.#socket;
    const id = ++this.#count;
    const line = JSON.stringify({ type, ...query });
    send(socket, { type: 'do', id, deed: { type: 'command', line } });
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, ({ isError, text }) => {
        this.#waiting.delete(id);
        if (isError) reject(new Error(text));
        else resolve(JSON.parse(text));
      });
    });
  }

  #connect(): Promise<WebSocket> {
    const socket = new WebSocket(`ws://${location.host}${LIVE_PATH}`);
    socket.addEventListener('message', ({ data }) => {
      const message = JSON.parse(String(data)) as ToPage;
      if (message.type === 'answer') this.#waiting.get(message.id)?.(message);
    });
    return new Promise((resolve, reject) => {
      socket.addEventListener('open', () => {
        send(socket, { type: 'token', token: this.#token });
        resolve(socket);
      });
      socket.addEventListener('close', ({ code }) => {
        const text = code === WRONG_TOKEN ? STALE_ADDRESS : DISCONNECTED;
        this.#socket = undefined;
        reject(new Error(text));
        for (const settle of this.#waiting.values()) settle({ isError: true, text });
      });
    });
  }
}

function send(socket: WebSocket, message: FromPage): void {
  socket.send(JSON.stringify(message));
}
