/**
 * This server's subscriptions to channels, patterns and shard channels. Delivery is at most once:
 * messages are not stored, so a disconnected subscriber misses them.
 */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import type { ConnectedClient, Topic } from '../clients/client-state.js';
import { Subscribed } from '../clients/client-state.js';
import { type ProtocolVersion, ReplyWriter } from '../protocol/reply-writer.js';
import { matches } from '../store/glob.js';
import type { Publication, Reply } from '../store/reply.js';

export type Subscriber = Pick<ConnectedClient, 'state' | 'push'>;

/** The approximate overhead of one subscription. */
const SUBSCRIPTION_BYTES = 200;

const KINDS = { channel: 'message', pattern: 'pmessage', shard: 'smessage' } as const;

export class Subscriptions {
  readonly #subscribers: Readonly<Record<Topic, Map<string, Set<Subscriber>>>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  };
  /** The patterns as bytes, cached because every message is matched against all of them. */
  readonly #patterns = new Map<string, Uint8Array>();
  readonly #writer = new ReplyWriter();

  /** Adds a subscription, unless it already exists. */
  add(subscriber: Subscriber, topic: Topic, name: Uint8Array): void {
    const { state } = subscriber;
    state.subscribed ??= new Subscribed();
    const text = stringOf(name);
    const own = state.subscribed.names[topic];
    if (own.has(text)) return;
    own.add(text);
    state.subscribed.sizeBytes += SUBSCRIPTION_BYTES + text.length;
    const all = this.#subscribers[topic];
    const known = all.get(text);
    if (known !== undefined) known.add(subscriber);
    else {
      all.set(text, new Set([subscriber]));
      if (topic === 'pattern') this.#patterns.set(text, name.slice());
    }
  }

  remove(subscriber: Subscriber, topic: Topic, text: string): void {
    const { subscribed } = subscriber.state;
    if (subscribed?.names[topic].delete(text) !== true) return;
    subscribed.sizeBytes -= SUBSCRIPTION_BYTES + text.length;
    const all = this.#subscribers[topic];
    const known = all.get(text);
    known?.delete(subscriber);
    if (known?.size !== 0) return;
    all.delete(text);
    if (topic === 'pattern') this.#patterns.delete(text);
  }

  /** Removes all subscriptions of a client. */
  leave(subscriber: Subscriber): void {
    const { subscribed } = subscriber.state;
    if (subscribed === undefined) return;
    for (const topic of ['channel', 'pattern', 'shard'] as const) {
      for (const text of subscribed.names[topic]) this.remove(subscriber, topic, text);
    }
    subscriber.state.subscribed = undefined;
  }

  /** Delivers a message to local subscribers. Returns the number of matching subscriptions. */
  publish({ channel, message, isOfShard }: Publication): number {
    const topic = isOfShard ? 'shard' : 'channel';
    const listening = this.#subscribers[topic].get(stringOf(channel));
    let count = this.#deliver(listening, [bytesOf(KINDS[topic]), channel, message]);
    if (isOfShard) return count;
    for (const [text, subscribers] of this.#subscribers.pattern) {
      const pattern = this.#patterns.get(text) as Uint8Array;
      if (!matches(pattern, channel)) continue;
      count += this.#deliver(subscribers, [bytesOf(KINDS.pattern), pattern, channel, message]);
    }
    return count;
  }

  count(topic: Topic): number {
    return this.#subscribers[topic].size;
  }

  /** Returns the subscriber count of each of `names`, or else of all subscribed names. */
  counts(topic: Topic, names?: readonly string[]): Map<string, number> {
    const all = this.#subscribers[topic];
    const given = names ?? [...all.keys()];
    return new Map(given.map((name) => [name, all.get(name)?.size ?? 0]));
  }

  /** Encodes the message once per protocol version and shares the bytes among subscribers. */
  #deliver(subscribers: ReadonlySet<Subscriber> | undefined, parts: readonly Reply[]): number {
    if (subscribers === undefined) return 0;
    const encoded: Partial<Record<ProtocolVersion, Uint8Array>> = {};
    for (const subscriber of subscribers) {
      const { version } = subscriber.state;
      encoded[version] ??= this.#encode(parts, version);
      subscriber.push(encoded[version]);
    }
    return subscribers.size;
  }

  #encode(parts: readonly Reply[], version: ProtocolVersion): Uint8Array {
    this.#writer.write({ pushes: [parts] }, version);
    return this.#writer.take();
  }
}
