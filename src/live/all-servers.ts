/**
 * All servers of a store as one system that can be observed: while somebody looks, each is asked
 * for its events (`server-feed.ts`), which are put into the time of this one.
 */

import { randomUUID } from 'node:crypto';
import type { Micros } from '../../actors/ports.js';
import type { ActorSystem } from '../host/actor-system.js';
import type { Endpoint } from '../host/endpoint.js';
import type { BatchListener } from '../host/observation.js';
import { serverAddress } from '../router/server-address.js';
import type { Fleet, ServerReport } from '../shards/fleet.js';
import type { SimAction } from '../sim/actions.js';
import { clearInterval, setInterval } from '../timers.js';
import { batchOf, firstMessageOf, type Interest, type UnplacedEvent } from '../trace/event-ring.js';
import { REAL_LINKS } from '../viz/live/protocol.js';
import {
  decodeFeed,
  encodeFeed,
  FEED,
  type FeedAnswer,
  type FeedRequest,
} from './feed-protocol.js';

const ASK_MS = 50;
/** What asking, and the way, add to the age of an event. */
export const LATE_MICROS = 150_000;
const ANSWER_MS = { events: 2_000, do: 30_000 } as const;
/** An estimate of a clock gets so much worse between two answers: clocks drift. */
const AGEING_MICROS = 5;

/** What is heard of a server without a break. */
interface Stream {
  readonly session: string;
  readonly firstMessage: number;
  isAsked: boolean;
  /** Its clock, by the answer that came fastest. */
  aheadMicros: Micros;
  tripMicros: Micros;
}

interface Watch {
  readonly listener: BatchListener;
  readonly interest: Interest;
  readonly streams: Map<string, Stream>;
  /** By server, what the listener was told last. */
  readonly told: Map<string, string>;
}

export class AllServers {
  readonly #system: ActorSystem;
  readonly #fleet: Fleet;
  readonly #endpoint: Endpoint;
  #streamCount = 0;

  constructor(system: ActorSystem, fleet: Fleet) {
    this.#system = system;
    this.#fleet = fleet;
    this.#endpoint = system.endpoint('page');
  }

  /** As `ActorSystem.tap`, for one listener at a time. */
  tap(listener: BatchListener, interest: Interest): () => Promise<void> {
    const watch: Watch = { listener, interest, streams: new Map(), told: new Map() };
    const timer = setInterval(() => this.#look(watch), ASK_MS).unref();
    return async () => {
      clearInterval(timer);
      watch.streams.clear();
    };
  }

  /** Has the server of a replica do that to it. Rejects with why not. */
  async do(action: SimAction): Promise<void> {
    if (!('actor' in action)) throw new RangeError(REAL_LINKS);
    const home = this.#fleet.report().find(({ replicas }) => replicas.includes(action.actor));
    if (home === undefined) throw new RangeError(`there is no actor '${action.actor}'`);
    if (!home.isConnected) throw new RangeError(`Server ${home.server} is out of reach.`);
    await this.#ask(home.server, { type: 'do', action });
  }

  #look(watch: Watch): void {
    const reports = this.#fleet.report();
    for (const report of reports) {
      this.#tell(watch, report);
      if (report.isConnected) void this.#fetch(watch, report.server);
      else watch.streams.delete(report.server);
    }
    for (const server of watch.told.keys()) {
      const isRemoved = reports.every((it) => it.server !== server);
      if (isRemoved) this.#tell(watch, { server, isConnected: false, replicas: [] });
    }
  }

  #tell(
    { told, listener }: Watch,
    report: Omit<ServerReport, 'place' | 'isLeaving' | 'isNeeded'>,
  ): void {
    const { server, isConnected: isReached, replicas: actors } = report;
    const news = `${isReached} ${actors}`;
    if (told.get(server) === news) return;
    told.set(server, news);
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
      // Events may be lost: the next stream begins with what the actors are.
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
    const events = answer.events.map((event) => asHere(event, stream, interest));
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

/** In the time of this server, and with no more than its page may show. */
function asHere(event: UnplacedEvent, stream: Stream, interest: Interest): UnplacedEvent {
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
