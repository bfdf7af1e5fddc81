/**
 * The connection to one browser. The browser must send the token promptly, and receives nothing
 * until it does. Its requests are rate-limited. If the browser reads too slowly, events are dropped
 * and counted, so the browser never slows down the server and the send buffer stays bounded.
 */

import { type ServerOptions, WebSocket } from 'ws';
import { isSameSecret } from '../../runtime/platform/same-secret.js';
import {
  clearInterval,
  clearTimeout,
  performance,
  setInterval,
  setTimeout,
} from '../../runtime/support/timers.js';
import type { TraceEvent } from '../../runtime/trace/record.js';
import {
  type BrowserRequest,
  MESSAGE_BYTES_MAX,
  readFromPage,
  type ToPage,
} from '../viz/live/protocol.js';

const TOKEN_MS = 5_000;
const PING_MS = 15_000;
const MISSED_PINGS_MAX = 2;
/** Events are dropped while the socket has more than this many bytes buffered. */
const UNREAD_BYTES_MAX = 1024 * 1024;
/**
 * A browser that keeps sending requests without reading the replies is disconnected when this many
 * bytes are buffered.
 */
const UNREAD_ANSWERS_BYTES_MAX = 16 * UNREAD_BYTES_MAX;
const REQUESTS_PER_SECOND_MAX = 50;
/** WebSocket close codes, from the range reserved for applications. */
export const CLOSED_FOR = { token: 4401, nonsense: 4400, late: 4408 } as const;

/** The limits of a server that accepts the WebSockets of browsers. */
export const SOCKET_OPTIONS: ServerOptions = {
  noServer: true,
  maxPayload: MESSAGE_BYTES_MAX,
  maxFragments: 16,
  maxBufferedChunks: 1024,
  perMessageDeflate: false,
  clientTracking: false,
};

export interface BrowserOptions {
  readonly socket: WebSocket;
  readonly token: string;
  readonly onJoined: () => void;
  readonly onRequest: (id: number, deed: BrowserRequest) => void;
  readonly onGone: () => void;
}

export class Browser {
  readonly #options: BrowserOptions;
  readonly #late: NodeJS.Timeout;
  readonly #pinger: NodeJS.Timeout;
  #hasToken = false;
  #isWelcome = false;
  #missedPings = 0;
  #second = 0;
  #requestCount = 0;
  /** The number of events dropped since the last one sent. */
  #omitted = 0;

  constructor(options: BrowserOptions) {
    this.#options = options;
    const { socket } = options;
    this.#late = setTimeout(() => socket.close(CLOSED_FOR.late, 'no token'), TOKEN_MS);
    this.#pinger = setInterval(() => this.#ping(), PING_MS);
    socket.on('message', (data: Buffer, isBinary: boolean) => {
      if (isBinary) socket.close(CLOSED_FOR.nonsense, 'not text');
      else this.#receive(data.toString());
    });
    socket.on('pong', () => {
      this.#missedPings = 0;
    });
    // Close the connection on any error.
    socket.on('error', () => socket.terminate());
    socket.on('close', () => {
      clearTimeout(this.#late);
      clearInterval(this.#pinger);
      if (this.#hasToken) options.onGone();
    });
  }

  /** Sends the current state and starts forwarding new events. */
  welcome(...known: readonly ToPage[]): void {
    this.#isWelcome = true;
    for (const message of known) this.send(message);
  }

  /**
   * Sends the operations of the test clients. They are never dropped, because a missing operation
   * could make the checker report a false violation.
   */
  operations(message: Extract<ToPage, { type: 'operations' }>): void {
    if (this.#isWelcome) this.send(message);
  }

  /** Sends a batch of events. `text` is the batch already serialized as a message. */
  events(now: number, events: readonly TraceEvent[], text: string): void {
    const { socket } = this.#options;
    if (!this.#isWelcome || socket.readyState !== WebSocket.OPEN) return;
    if (socket.bufferedAmount > UNREAD_BYTES_MAX) {
      this.#omitted += events.length;
      return;
    }
    if (this.#omitted > 0) this.#sendGap(now, events[0]);
    socket.send(text);
  }

  send(message: ToPage): void {
    const { socket } = this.#options;
    if (socket.bufferedAmount > UNREAD_ANSWERS_BYTES_MAX) socket.terminate();
    else if (socket.readyState === WebSocket.OPEN) socket.send(JSON.stringify(message));
  }

  close(): void {
    this.#options.socket.terminate();
  }

  #sendGap(now: number, next: TraceEvent | undefined): void {
    if (next === undefined) return;
    // Reuse the sequence number of the last dropped event.
    const { at, seq } = next;
    const gap: TraceEvent = { at, seq: seq - 1, actor: '', type: 'gap', events: this.#omitted };
    this.#omitted = 0;
    this.send({ type: 'events', now, events: [gap] });
  }

  #receive(text: string): void {
    const { socket, token, onJoined, onRequest } = this.#options;
    const message = readFromPage(text);
    if (message === undefined) {
      socket.close(CLOSED_FOR.nonsense, 'invalid message');
    } else if (!this.#hasToken) {
      const isRight = message.type === 'token' && isSameSecret(message.token, token);
      if (!isRight) {
        socket.close(CLOSED_FOR.token, 'wrong token');
        return;
      }
      clearTimeout(this.#late);
      this.#hasToken = true;
      onJoined();
    } else if (message.type === 'do') {
      const { id, deed } = message;
      if (this.#isRateLimited()) {
        const text = `rate limit exceeded: at most ${REQUESTS_PER_SECOND_MAX} requests per second`;
        this.send({ type: 'answer', id, isError: true, text });
      } else onRequest(id, deed);
    }
  }

  #isRateLimited(): boolean {
    const second = Math.floor(performance.now() / 1000);
    if (second !== this.#second) {
      this.#second = second;
      this.#requestCount = 0;
    }
    return ++this.#requestCount > REQUESTS_PER_SECOND_MAX;
  }

  #ping(): void {
    const { socket } = this.#options;
    if (this.#missedPings++ >= MISSED_PINGS_MAX) socket.terminate();
    else if (socket.readyState === WebSocket.OPEN) socket.ping();
  }
}
