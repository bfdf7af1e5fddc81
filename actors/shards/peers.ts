/**
 * The clients that a group's leader uses to reach other groups and the controller. They share the
 * replica's router and mailbox, and use no sessions.
 */
import { firstCorrelation } from '../../machines/correlation.js';
import type { Address, Input, Micros, RouterPort, TimersPort } from '../ports.js';
import { AdaptiveTimeout } from '../rsm/adaptive-timeout.js';
import { RsmClient } from '../rsm/client.js';

export type Peer = RsmClient;

/** The mover's own timer. Each client also has a backoff timer. */
export const MAIN_TIMER = 'work';
const PAUSE_TIMER = 'work.pause.';

const REQUEST_MICROS = 500_000;
const PAUSES = { pauseMicrosMin: 10_000, pauseMicrosMax: 200_000 } as const;
/** No session is needed, because all requests are idempotent. */
const NO_SESSIONS = Number.MAX_SAFE_INTEGER;

interface Sent {
  readonly client: RsmClient;
  readonly request: number;
  readonly at: Micros;
}

interface Known {
  readonly client: RsmClient;
  nodes: readonly Address[];
}

export class Peers {
  #router: RouterPort | undefined;
  #wake: () => void = () => {};
  #now: Micros = 0;
  readonly #clients = new Map<string, Known>();
  readonly #sent = new Map<number, Sent>();
  readonly #pauses = new Map<string, Micros>();
  readonly #patience = new AdaptiveTimeout(REQUEST_MICROS);
  readonly #waiting = new Set<RsmClient>();
  #count = 0;

  /** `incarnation` is the replica's, starting at 1. It keeps correlation ids unique. */
  begin(incarnation: number, router: RouterPort, wake: () => void): void {
    this.#count = firstCorrelation(incarnation);
    this.#router = router;
    this.#wake = wake;
  }

  /** Returns the client with this name, creating it or updating its addresses as needed. */
  of(name: string, nodes: readonly Address[]): Peer {
    const known = this.#clients.get(name);
    if (known !== undefined) {
      if (known.nodes.join() !== nodes.join()) {
        known.nodes = nodes;
        known.client.moveTo(nodes);
      }
      return known.client;
    }
    const client: RsmClient = new RsmClient(
      { nodes, ...PAUSES, sessionTtlMicros: NO_SESSIONS },
      {
        now: () => this.#now,
        request: (to, kind, request, payload) => {
          const correlation = ++this.#count;
          this.#sent.set(correlation, { client, request, at: this.#now });
          const timeoutMicros = this.#patience.micros;
          this.#router?.send({ to, kind, rpc: 'request', correlation, payload, timeoutMicros });
        },
        pause: (delayMicros) => this.#pauses.set(name, delayMicros),
        wantFlush: () => {
          this.#waiting.add(client);
          this.#wake();
        },
      },
    );
    this.#clients.set(name, { client, nodes });
    return client;
  }

  take(input: Input, now: Micros): boolean {
    this.#now = now;
    if (input.type === 'timer') return this.#timer(input.timer);
    if (input.type === 'noReply') {
      const sent = this.#sent.get(input.correlation);
      this.#sent.delete(input.correlation);
      if (sent !== undefined) this.#patience.missed(now - sent.at);
      sent?.client.noReply(sent.request);
      return true;
    }
    if (input.type !== 'message' || input.envelope.kind !== 'rsmResult') return false;
    const { correlation, from, payload } = input.envelope;
    const sent = this.#sent.get(correlation);
    this.#sent.delete(correlation);
    this.#patience.answered();
    // The receiver may keep parts of the payload after this turn.
    sent?.client.answered(sent.request, from, payload);
    return true;
  }

  /** Sends the queued requests and sets backoff timers. Called at the end of a turn. */
  flush(now: Micros, timers: TimersPort): void {
    this.#now = now;
    for (const client of this.#waiting) client.flush();
    this.#waiting.clear();
    for (const [name, delay] of this.#pauses) timers.set(PAUSE_TIMER + name, delay);
    this.#pauses.clear();
  }

  /** Closes all clients. Called when the replica steps down. */
  close(): void {
    const clients = [...this.#clients.values()];
    this.#clients.clear();
    this.#sent.clear();
    this.#pauses.clear();
    this.#waiting.clear();
    for (const { client } of clients) client.close();
  }

  #timer(timer: string): boolean {
    if (timer === MAIN_TIMER) return true;
    if (!timer.startsWith(PAUSE_TIMER)) return false;
    this.#clients.get(timer.slice(PAUSE_TIMER.length))?.client.pauseOver();
    return true;
  }
}
