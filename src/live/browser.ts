/**
 * One browser that looks at a running system. It has to give the token before it hears anything,
 * and soon; it may ask for so much in a second. When it does not read as fast as things happen,
 * events are left out and counted: nobody waits for it, and it holds little memory.
 */

import { createHash, timingSafeEqual } from 'node:crypto';
import { WebSocket } from 'ws';
import type { HistoryOperation } from '../sim/history.js';
import { clearInterval, clearTimeout, performance, setInterval, setTimeout } from '../timers.js';
import type { TraceEvent } from '../trace/record.js';
import { type Deed, readFromPage, type ToPage } from '../viz/live/protocol.js';

const TOKEN_MS = 5_000;
const PING_MS = 15_000;
const MISSED_PINGS_MAX = 2;
/** Above this, events are left out until it has read. */
const UNREAD_BYTES_MAX = 1024 * 1024;
/** Who asks on and on and reads no answer is not heard any more. */
const UNREAD_ANSWERS_BYTES_MAX = 16 * UNREAD_BYTES_MAX;
const DEEDS_PER_SECOND_MAX = 50;
/** Codes of our own in the range that is for applications. */
export const CLOSED_FOR = { token: 4401, nonsense: 4400, late: 4408 } as const;

export interface BrowserOptions {
  readonly socket: WebSocket;
  readonly token: string;
  readonly onJoined: () => void;
  readonly onDeed: (id: number, deed: Deed) => void;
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
  #deeds = 0;
  /** Events that were left out since the last that was sent. */
  #omitted = 0;

  constructor(options: BrowserOptions) {
    this.#options = options;
    const { socket } = options;
    this.#late = setTimeout(() => socket.close(CLOSED_FOR.late, 'no token'), TOKEN_MS);
    this.#pinger = setInterval(() => this.#ping(), PING_MS);
    socket.on('message', (data: Buffer, isBinary: boolean) => {
      if (isBinary) socket.close(CLOSED_FOR.nonsense, 'not text');
      else this.#hear(data.toString());
    });
    socket.on('pong', () => {
      this.#missedPings = 0;
    });
    // What went wrong closes it, too.
    socket.on('error', () => socket.terminate());
    socket.on('close', () => {
      clearTimeout(this.#late);
      clearInterval(this.#pinger);
      if (this.#hasToken) options.onGone();
    });
  }

  /** It is told what is there already; from now on it hears what happens. */
  welcome(...known: readonly ToPage[]): void {
    this.#isWelcome = true;
    for (const message of known) this.send(message);
  }

  /** Clients of the page's own have done something. None is left out: it would look like a loss. */
  operations(operations: readonly HistoryOperation[]): void {
    if (this.#isWelcome) this.send({ type: 'operations', operations });
  }

  /** `text` is the message with all of these events. */
  events(now: number, events: readonly TraceEvent[], text: string): void {
    const { socket } = this.#options;
    if (!this.#isWelcome || socket.readyState !== WebSocket.OPEN) return;
    if (socket.bufferedAmount > UNREAD_BYTES_MAX) {
      this.#omitted += events.length;
      return;
    }
    if (this.#omitted > 0) this.#tellOmitted(now, events[0]);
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

  #tellOmitted(now: number, next: TraceEvent | undefined): void {
    if (next === undefined) return;
    // The place of the last one that was left out is free.
    const { at, seq } = next;
    const gap: TraceEvent = { at, seq: seq - 1, actor: '', type: 'gap', events: this.#omitted };
    this.#omitted = 0;
    this.send({ type: 'events', now, events: [gap] });
  }

  #hear(text: string): void {
    const { socket, token, onJoined, onDeed } = this.#options;
    const message = readFromPage(text);
    if (message === undefined) {
      socket.close(CLOSED_FOR.nonsense, 'no message of the page');
    } else if (!this.#hasToken) {
      const isRight = message.type === 'token' && isSame(message.token, token);
      if (!isRight) {
        socket.close(CLOSED_FOR.token, 'wrong token');
        return;
      }
      clearTimeout(this.#late);
      this.#hasToken = true;
      onJoined();
    } else if (message.type === 'do') {
      const { id, deed } = message;
      if (this.#isTooMuch()) {
        const text = `more than ${DEEDS_PER_SECOND_MAX} in a second are not done`;
        this.send({ type: 'answer', id, isError: true, text });
      } else onDeed(id, deed);
    }
  }

  #isTooMuch(): boolean {
    const second = Math.floor(performance.now() / 1000);
    if (second !== this.#second) {
      this.#second = second;
      this.#deeds = 0;
    }
    return ++this.#deeds > DEEDS_PER_SECOND_MAX;
  }

  #ping(): void {
    const { socket } = this.#options;
    if (this.#missedPings++ >= MISSED_PINGS_MAX) socket.terminate();
    else if (socket.readyState === WebSocket.OPEN) socket.ping();
  }
}

/** Takes as long for any wrong one. */
function isSame(given: string, token: string): boolean {
  const digest = (text: string) => createHash('sha256').update(text).digest();
  return timingSafeEqual(digest(given), digest(token));
}
