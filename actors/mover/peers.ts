/**
 * The clients that a leader uses to reach other groups and the controller. They share the
 * replica's router, mailbox and timers, and use no sessions.
 */
import { Client } from '../client/client.js';
import type { Call, ClientHost } from '../client/host.js';
import type { Address, Input, Micros, RouterPort, TimersPort } from '../ports.js';

export type Peer = Client;

/** The mover's own timer. */
export const MAIN_TIMER = 'work';
/** The prefix of the clients' timers. It is followed by an index into `#timers`. */
const CLIENT_TIMER = 'work.client.';

const SETTINGS = {
  callTimeoutMicros: 500_000,
  pauseMicrosMin: 10_000,
  pauseMicrosMax: 200_000,
  /** No session is opened, because all requests are idempotent. */
  sessionTtlMicros: Number.MAX_SAFE_INTEGER,
} as const;

export class Peers {
  #router: RouterPort | undefined;
  #wake: () => void = () => {};
  #now: Micros = 0;
  /** The number of the actor's latest request. Other work of the same actor may share it. */
  readonly #correlations: { last: number };
  readonly #clients = new Map<string, Client>();
  readonly #calls = new Map<number, Call>();
  /** The callbacks of the running timers. A slot is reused after its timer has fired. */
  #timers: ((() => void) | undefined)[] = [];
  /** The delays of the timers that the next `flush` sets, by slot. */
  readonly #delays = new Map<number, Micros>();

  readonly #host: ClientHost = {
    now: () => this.#now,
    send: (call) => {
      const { to, kind, timeoutMicros } = call;
      const [correlation, payload] = [++this.#correlations.last, call.encode()];
      this.#calls.set(correlation, call);
      this.#router?.send({ to, kind, rpc: 'request', correlation, payload, timeoutMicros });
    },
    setTimer: (delayMicros, fire) => {
      const timers = this.#timers;
      const slot = timers.includes(fire)
        ? timers.indexOf(fire)
        : [...timers, undefined].indexOf(undefined);
      timers[slot] = fire;
      this.#delays.set(slot, delayMicros);
    },
    wantFlush: () => this.#wake(),
  };

  constructor(correlations = { last: 0 }) {
    this.#correlations = correlations;
  }

  begin(router: RouterPort, wake: () => void): void {
    this.#router = router;
    this.#wake = wake;
  }

  /** Returns the client with this name, creating it or updating its addresses as needed. */
  of(name: string, nodes: readonly Address[]): Peer {
    const client = this.#clients.get(name) ?? new Client({ nodes, ...SETTINGS }, this.#host);
    this.#clients.set(name, client);
    client.moveTo(nodes);
    return client;
  }

  /** Returns true if it consumed the input. */
  take(input: Input, now: Micros): boolean {
    this.#now = now;
    if (input.type === 'timer') return this.#fire(input.timer);
    if (input.type === 'noReply') this.#takeCall(input.correlation)?.noReply();
    else if (input.type === 'message' && input.envelope.kind === 'rsmResult') {
      const { correlation, from, payload } = input.envelope;
      this.#takeCall(correlation)?.answered(from, payload);
    } else return false;
    return true;
  }

  /** Sends the queued requests and sets the clients' timers. Called at the end of a turn. */
  flush(now: Micros, timers: TimersPort): void {
    this.#now = now;
    for (const client of this.#clients.values()) client.flush();
    for (const [slot, delayMicros] of this.#delays) timers.set(CLIENT_TIMER + slot, delayMicros);
    this.#delays.clear();
  }

  /** Closes all clients. Called when the replica steps down. */
  close(): void {
    const clients = [...this.#clients.values()];
    this.#clients.clear();
    this.#calls.clear();
    this.#timers = [];
    this.#delays.clear();
    for (const client of clients) client.close();
  }

  #takeCall(correlation: number): Call | undefined {
    const call = this.#calls.get(correlation);
    this.#calls.delete(correlation);
    return call;
  }

  #fire(timer: string): boolean {
    if (!timer.startsWith(CLIENT_TIMER)) return timer === MAIN_TIMER;
    const slot = Number(timer.slice(CLIENT_TIMER.length));
    const fire = this.#timers[slot];
    if (fire === undefined) return true;
    this.#timers[slot] = undefined;
    fire();
    return true;
  }
}
