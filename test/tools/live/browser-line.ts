/** A raw client for the live visualizer's server, without a browser. */
import { request } from 'node:http';
import { WebSocket } from 'ws';
import type { TraceEvent } from '../../../src/runtime/trace/record.js';
import { LIVE_PATH, type ToPage } from '../../../src/tools/viz/live/protocol.js';

export interface Answer {
  readonly status: number | undefined;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly text: string;
}

/** Sends the path without normalizing it. */
export function ask(address: URL, path: string, more: object = {}): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const { hostname, port } = address;
    const asked = request({ hostname, port, path, ...more }, (response) => {
      let text = '';
      response.setEncoding('utf8').on('data', (piece: string) => {
        text += piece;
      });
      response.on('end', () => {
        resolve({ status: response.statusCode, headers: response.headers, text });
      });
    });
    asked.on('error', reject).end();
  });
}

export class BrowserLine {
  readonly socket: WebSocket;
  readonly received: ToPage[] = [];
  /** The code with which it was closed. */
  readonly closed: Promise<number>;
  readonly #waiting = new Set<() => void>();

  constructor(address: URL, headers: Record<string, string> = { origin: address.origin }) {
    this.socket = new WebSocket(`ws://${address.host}${LIVE_PATH}`, { headers });
    this.socket.on('message', (data: Buffer) => {
      this.received.push(JSON.parse(data.toString()) as ToPage);
      for (const look of this.#waiting) look();
    });
    this.closed = new Promise((resolve) => {
      this.socket.on('close', (code: number) => resolve(code));
      this.socket.on('error', () => {});
    });
  }

  /** Opens, and says the token of the address. */
  static async join(address: URL): Promise<BrowserLine> {
    const line = new BrowserLine(address);
    await line.opened();
    line.say({ type: 'token', token: address.hash.slice('#t='.length) });
    return line;
  }

  opened(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.socket.on('open', () => resolve());
      this.socket.on('close', () => reject(new Error('it was refused')));
    });
  }

  say(message: unknown): void {
    this.socket.send(JSON.stringify(message));
  }

  get events(): TraceEvent[] {
    return this.received.flatMap((it) => (it.type === 'events' ? it.events : []));
  }

  /** Waits for the first match among past and future messages. */
  until<T>(find: (line: this) => T | undefined): Promise<T> {
    return new Promise((resolve) => {
      const look = (): void => {
        const found = find(this);
        if (found === undefined) return;
        this.#waiting.delete(look);
        resolve(found);
      };
      this.#waiting.add(look);
      look();
    });
  }

  /** Sends an action and returns its result. */
  async do(id: number, deed: unknown): Promise<Extract<ToPage, { type: 'answer' }>> {
    this.say({ type: 'do', id, deed });
    return this.until(({ received }) => {
      return received.find((it) => it.type === 'answer' && it.id === id) as never;
    });
  }
}
