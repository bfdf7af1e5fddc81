/**
 * Pub/sub and health probes between servers. A published message is sent to every other server
 * without waiting for an acknowledgement, so an unreachable server misses it. Only subscriber
 * counts and probes wait for an answer.
 */

import { MalformedMessage } from '../../../../actors/codec/fields.js';
import {
  appended,
  blob,
  decode,
  encode,
  flag,
  oneOf,
  pair,
  remaining,
  struct,
  text,
  u32,
  view,
} from '../../../../actors/codec/schema.js';
import type { Address, Envelope } from '../../../../actors/ports.js';
import type { Endpoint } from '../../../runtime/host/endpoint.js';
import type { Topic } from '../clients/client-state.js';
import type { Subscriptions } from '../pubsub/subscriptions.js';
import type { Publication } from '../store/reply.js';
import type { PeerStatus } from './sentinel.js';

const ANSWER_MS_MAX = 1_000;

const STATUS = struct({
  address: struct({ port: u32, host: text }),
  isServing: appended(flag, true),
});
const QUESTION = struct({
  topic: oneOf<Topic>('channel', 'pattern', 'shard'),
  isForAll: flag,
  names: remaining(blob),
});
const PUBLICATION = struct({ isOfShard: flag, channel: view, message: view });
const COUNTS = remaining(pair(blob, u32));

/** The number of subscribers for each channel or pattern. */
export type SubscriberCounts = ReadonlyMap<string, number>;

export interface OtherPortsOptions {
  readonly endpoint: Pick<Endpoint, 'name' | 'send' | 'request' | 'reply'>;
  /** See `EndpointContext.servers`. */
  readonly servers: () => readonly Address[];
  readonly subscriptions: Subscriptions;
  /** This server's status, which it sends in its probes and in its answers to probes. */
  readonly status: () => PeerStatus;
  /** Called for each probe from another server, with that server's status if the probe has it. */
  readonly onProbe: (from: Address, status: PeerStatus | undefined) => void;
}

export class OtherPorts {
  readonly #options: OtherPortsOptions;

  constructor(options: OtherPortsOptions) {
    this.#options = options;
  }

  get addresses(): readonly Address[] {
    const { endpoint, servers } = this.#options;
    return servers().map((server) => endpoint.name + server);
  }

  publish(publication: Publication): void {
    const { addresses } = this;
    if (addresses.length === 0) return;
    const payload = encode(PUBLICATION, publication);
    for (const to of addresses) this.#options.endpoint.send({ to, kind: 'publish', payload });
  }

  /** Counts subscribers on all servers that answer, for `names` or else for all names. */
  countSubscribers(
    topic: Topic,
    names?: readonly string[],
  ): SubscriberCounts | Promise<SubscriberCounts> {
    const { subscriptions } = this.#options;
    const { addresses } = this;
    const counts = subscriptions.counts(topic, names);
    if (addresses.length === 0) return counts;
    const payload = encode(QUESTION, { topic, isForAll: names === undefined, names: names ?? [] });
    const add = async (to: Address): Promise<void> => {
      const request = { to, kind: 'subscribers', payload, timeoutMs: ANSWER_MS_MAX } as const;
      const answer = await this.#options.endpoint.request(request);
      for (const [name, count] of decode(COUNTS, answer.payload)) {
        counts.set(name, count + (counts.get(name) ?? 0));
      }
    };
    return Promise.allSettled(addresses.map(add)).then(() => counts);
  }

  /** Handles a message from another server. Returns false if it is of a different kind. */
  take(envelope: Envelope): boolean {
    const { endpoint, subscriptions } = this.#options;
    const { kind, payload } = envelope;
    if (kind === 'portAddress') {
      this.#options.onProbe(envelope.from, decodeStatus(payload));
      const answer = encode(STATUS, this.#options.status());
      endpoint.reply(envelope, { kind: 'portAddressResult', payload: answer });
      return true;
    }
    if (kind !== 'publish' && kind !== 'subscribers') return false;
    try {
      if (kind === 'publish') subscriptions.publish(decode(PUBLICATION, payload));
      else {
        const { topic, isForAll, names } = decode(QUESTION, payload);
        const counts = subscriptions.counts(topic, isForAll ? undefined : names);
        const answer = encode(COUNTS, [...counts]);
        endpoint.reply(envelope, { kind: 'subscribersResult', payload: answer });
      }
    } catch (error) {
      if (!(error instanceof MalformedMessage)) throw error;
    }
    return true;
  }

  /** See `SentinelOptions.probe`. */
  async probe(to: Address): Promise<PeerStatus | undefined> {
    const request = {
      to,
      kind: 'portAddress',
      payload: encode(STATUS, this.#options.status()),
      timeoutMs: ANSWER_MS_MAX,
    } as const;
    try {
      return decodeStatus((await this.#options.endpoint.request(request)).payload);
    } catch {
      // The server is unreachable.
      return undefined;
    }
  }
}

/** Returns undefined for an empty or malformed payload. */
function decodeStatus(bytes: Uint8Array): PeerStatus | undefined {
  try {
    return decode(STATUS, bytes);
  } catch {
    return undefined;
  }
}
