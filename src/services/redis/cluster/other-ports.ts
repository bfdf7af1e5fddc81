/**
 * Pub/sub and health probes between servers. A published message is sent to every other server
 * without waiting for an acknowledgement, so an unreachable server misses it. Only subscriber
 * counts and probes wait for an answer.
 */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { ByteReader, ByteWriter } from '../../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../../actors/codec/fields.js';
import type { Address, Envelope } from '../../../../actors/ports.js';
import type { Endpoint } from '../../../runtime/host/endpoint.js';
import type { Topic } from '../clients/client-state.js';
import type { Subscriptions } from '../pubsub/subscriptions.js';
import type { Publication } from '../store/reply.js';
import type { PeerStatus } from './sentinel.js';

const TOPICS: readonly Topic[] = ['channel', 'pattern', 'shard'];
const ANSWER_MS_MAX = 1_000;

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
    const payload = encodePublication(publication);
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
    return addresses.length === 0 ? counts : this.#countAll(addresses, counts, topic, names);
  }

  /** Handles a message from another server. Returns false if it is of a different kind. */
  take(envelope: Envelope): boolean {
    const { endpoint, subscriptions } = this.#options;
    const { kind, payload } = envelope;
    if (kind === 'portAddress') {
      this.#options.onProbe(envelope.from, decodeStatus(payload));
      const answer = encodeStatus(this.#options.status());
      endpoint.reply(envelope, { kind: 'portAddressResult', payload: answer });
      return true;
    }
    if (kind !== 'publish' && kind !== 'subscribers') return false;
    try {
      if (kind === 'publish') subscriptions.publish(decodePublication(payload));
      else {
        const { topic, names } = decodeQuestion(payload);
        const answer = encodeCounts(subscriptions.counts(topic, names));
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
      payload: encodeStatus(this.#options.status()),
      timeoutMs: ANSWER_MS_MAX,
    } as const;
    try {
      return decodeStatus((await this.#options.endpoint.request(request)).payload);
    } catch {
      // The server is unreachable.
      return undefined;
    }
  }

  async #countAll(
    addresses: readonly Address[],
    own: SubscriberCounts,
    topic: Topic,
    names: readonly string[] | undefined,
  ): Promise<SubscriberCounts> {
    const payload = encodeQuestion(topic, names);
    const sums = new Map(own);
    const add = async (to: Address): Promise<void> => {
      const request = { to, kind: 'subscribers', payload, timeoutMs: ANSWER_MS_MAX } as const;
      const answer = await this.#options.endpoint.request(request);
      for (const [name, count] of decodeCounts(answer.payload)) {
        sums.set(name, count + (sums.get(name) ?? 0));
      }
    };
    await Promise.allSettled(addresses.map(add));
    return sums;
  }
}

function encodeStatus({ address, isServing }: PeerStatus): Uint8Array {
  const writer = new ByteWriter().u32(address.port).text(address.host);
  return writer.u8(isServing ? 1 : 0).finish();
}

/** Returns undefined for an empty or malformed payload. */
function decodeStatus(bytes: Uint8Array): PeerStatus | undefined {
  if (bytes.length === 0) return undefined;
  try {
    const reader = new ByteReader(bytes);
    const [port, host] = [reader.u32(), reader.text()];
    // Older servers send the address only.
    return { address: { host, port }, isServing: reader.isAtEnd || reader.u8() === 1 };
  } catch {
    return undefined;
  }
}

function encodePublication({ channel, message, isOfShard }: Publication): Uint8Array {
  const writer = new ByteWriter(9 + channel.byteLength + message.byteLength);
  return writer
    .u8(isOfShard ? 1 : 0)
    .bytes(channel)
    .bytes(message)
    .finish();
}

function decodePublication(bytes: Uint8Array): Publication {
  const reader = new ByteReader(bytes);
  const isOfShard = reader.u8() === 1;
  return { isOfShard, channel: reader.bytes(), message: reader.bytes() };
}

function encodeQuestion(topic: Topic, names: readonly string[] | undefined): Uint8Array {
  const writer = new ByteWriter().u8(TOPICS.indexOf(topic)).u8(names === undefined ? 1 : 0);
  for (const name of names ?? []) writer.byteString(name);
  return writer.finish();
}

function decodeQuestion(bytes: Uint8Array) {
  const reader = new ByteReader(bytes);
  const topic = TOPICS[reader.u8()];
  if (topic === undefined) throw new MalformedMessage('a subscriber query has an unknown topic');
  if (reader.u8() === 1) return { topic, names: undefined };
  const names: string[] = [];
  while (!reader.isAtEnd) names.push(stringOf(reader.bytes()));
  return { topic, names };
}

function encodeCounts(counts: SubscriberCounts): Uint8Array {
  const writer = new ByteWriter();
  for (const [name, count] of counts) writer.byteString(name).u32(count);
  return writer.finish();
}

function decodeCounts(bytes: Uint8Array): SubscriberCounts {
  const reader = new ByteReader(bytes);
  const counts = new Map<string, number>();
  while (!reader.isAtEnd) counts.set(stringOf(reader.bytes()), reader.u32());
  return counts;
}
