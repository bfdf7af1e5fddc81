/**
 * Presents all servers of a store as one observable system. While a browser is connected, it polls
 * each server for events (`server-feed.ts`) and converts their times to this server's clock.
 */

import { randomUUID } from 'node:crypto';
import type { Micros } from '../../../actors/ports.js';
import type { Endpoint } from '../../runtime/host/endpoint.js';
import type { BatchListener } from '../../runtime/host/observation.js';
import { serverAddress } from '../../runtime/router/server-address.js';
import { clearInterval, setInterval } from '../../runtime/support/timers.js';
import type { ActorSystem } from '../../runtime/system/actor-system.js';
import {
  batchOf,
  firstMessageOf,
  type Interest,
  type UnplacedEvent,
} from '../../runtime/trace/event-ring.js';
import type { Peers } from '../../store/topology/peers.js';
import type { ServerReport } from '../../store/topology/server-report.js';
import type { SimAction } from '../sim/actions.js';
import { REAL_LINKS } from '../viz/live/protocol.js';
import {
  decodeFeed,
  encodeFeed,
  FEED,
  type FeedAnswer,
  type FeedRequest,
} from './feed-protocol.js';

const POLL_MS = 50;
/** The extra delay that polling and the network add to an event. */
export const LATE_MICROS = 150_000;
const ANSWER_MS = { events: 2_000, do: 30_000 } as const;
/**
 * Added to the best round-trip time after each reply. A newer sample therefore eventually replaces
 * the best one, so the estimated clock offset follows clock drift.
 */
const AGEING_MICROS = 5;

/** An uninterrupted stream of events from one server. */
interface Stream {
  readonly session: string;
  readonly firstMessage: number;
  isAsked: boolean;
  /** The offset of the server's clock, estimated from the fastest round trip (`tripMicros`). */
  aheadMicros: Micros;
  tripMicros: Micros;
}

interface Watch {
  readonly listener: BatchListener;
  readonly interest: Interest;
  readonly streams: Map<string, Stream>;
  /** For each server, the status last reported to the listener. */
  readonly reported: Map<string, string>;
}

export class AllServers {
  readonly #system: ActorSystem;
  readonly #peers: Peers;
  readonly #endpoint: Endpoint;
  #streamCount = 0;

  constructor(system: ActorSystem, peers: Peers) {
    this.#system = system;
    this.#peers = peers;
    this.#endpoint = system.endpoint('page');
  }

  /** Like `ActorSystem.tap`, but supports only one listener at a time. */
  tap(listener: BatchListener, interest: Interest): () => Promise<void> {
    const watch: Watch = { listener, interest, streams: new Map(), reported: new Map() };
    const timer = setInterval(() => this.#poll(watch), POLL_MS).unref();
    return async () => {
      clearInterval(timer);
      watch.streams.clear();
    };
  }

  /** Forwards an action to the server that hosts the replica. Rejects if that fails. */
  async do(action: SimAction): Promise<void> {
    if (!('actor' in action)) throw new RangeError(REAL_LINKS);
    const home = this.#peers.report().find(({ replicas }) => replicas.includes(action.actor));
    if (home === undefined) throw new RangeError(`there is no actor '${action.actor}'`);
    if (!home.isConnected) throw new RangeError(`Server ${home.server} is unreachable.`);
    await this.#ask(home.server, { type: 'do', action });
  }

  #poll(watch: Watch): void {
    const reports = this.#peers.report();
    for (const report of reports) {
      this.#report(watch, report);
      if (report.isConnected) void this.#fetch(watch, report.server);
      else watch.streams.delete(report.server);
    }
    for (const server of watch.reported.keys()) {
      const isRemoved = reports.every((it) => it.server !== server);
      if (isRemoved) this.#report(watch, { server, isConnected: false, replicas: [] });
    }
  }

  #report(
    { reported, listener }: Watch,
    report: Omit<ServerReport, 'place' | 'isLeaving' | 'isNeeded'>,
  ): void {
    const { server, isConnected: isReached, replicas: actors } = report;
    const news = `${isReached} ${actors}`;
    if (reported.get(server) === news) return;
    reported.set(server, news);
    const at = this.#system.now();
    listener(batchOf([{ at, actor: serverAddress(server), type: 'server', isReached, actors }]));
  }

  async #fetch({ streams, listener, interest }: Watch, server: string): Promise<void> {
    const stream = streams.get(server) ?? this.#newStream();
    streams.set(server, stream);
    if (stream.isAsked) return;
    stream.isAsked = true;
    const askedAt = this.#system.now();
    const { session } = stream;
    const answer = await this.#ask(server, { type: 'events', session }).catch(() => undefined);
    if (streams.get(server) !== stream) return;
    if (answer === undefined) {
      // Events may have been lost. Start a new stream, which begins with every actor's state.
      streams.delete(server);
      return;
    }
    stream.isAsked = false;
    const tripMicros = this.#system.now() - askedAt;
    stream.tripMicros += AGEING_MICROS;
    if (tripMicros < stream.tripMicros) {
      stream.tripMicros = tripMicros;
      stream.aheadMicros = Math.round(answer.now - askedAt - tripMicros / 2);
    }
    const events = answer.events.map((event) => toLocalEvent(event, stream, interest));
    if (events.length > 0) listener(batchOf(events));
  }

  #newStream(): Stream {
    const firstMessage = firstMessageOf(this.#streamCount++);
    const clock = { aheadMicros: 0, tripMicros: Number.POSITIVE_INFINITY };
    return { session: randomUUID(), firstMessage, isAsked: false, ...clock };
  }

  async #ask(server: string, request: FeedRequest): Promise<FeedAnswer> {
    const { payload } = await this.#endpoint.request({
      to: FEED + serverAddress(server),
      kind: 'custom',
      payload: encodeFeed(request),
      timeoutMs: ANSWER_MS[request.type],
    });
    const answer = decodeFeed<FeedAnswer>(payload);
    if (answer.error !== undefined) throw new RangeError(answer.error);
    return answer;
  }
}

/** Converts an event to this server's clock, and strips the payload if it may not be shown. */
function toLocalEvent(event: UnplacedEvent, stream: Stream, interest: Interest): UnplacedEvent {
  const { aheadMicros, firstMessage } = stream;
  const at = event.at - aheadMicros;
  switch (event.type) {
    case 'state':
      return { ...event, at, clockAheadMicros: aheadMicros };
    case 'timerSet':
      return { ...event, at, deadline: Math.max(0, event.deadline - aheadMicros) };
    case 'send': {
      const { payload: _, ...fields } = event;
      const shown = interest.payloadBytes > 0 ? event : fields;
      return { ...shown, at, message: event.message + firstMessage };
    }
    case 'deliver':
    case 'drop':
      return { ...event, at, message: event.message && event.message + firstMessage };
    default:
      return { ...event, at };
  }
}
