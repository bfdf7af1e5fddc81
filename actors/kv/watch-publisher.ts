/**
 * Pushes a leader's changes to the processes that watch them, and wakes the waiters of locks.
 *
 * Subscriptions are not replicated, and pushes may be lost, repeated or late. Each push is a
 * statement about committed changes that is true whenever it arrives, and a client that finds a gap
 * queries the change log. Empty pushes serve as heartbeats. They do not involve Raft, so an idle
 * group sleeps, and a client that misses them subscribes again.
 */
import { limit } from '../../machines/limits.js';
import { CLIENTS, isClientAddress } from '../client-address.js';
import { bytesOf } from '../codec/byte-strings.js';
import { ByteWriter, briefBytes } from '../codec/bytes.js';
import { blob, encode, list, remaining } from '../codec/schema.js';
import { sha1 } from '../codec/sha1.js';
import { getOrAdd } from '../get-or-add.js';
import type { Address, Input, RouterPort, TimersPort } from '../ports.js';
import {
  KEY_RECORD,
  type KeyRecord,
  NO_VALUE,
  type OperationOf,
  recordBytes,
  transactionMark,
} from './entry-commands.js';
import { isCovered } from './key-order.js';
import { LockNotifier } from './lock-notifier.js';

export const HEARTBEAT_MS = 500;
/** All subscriptions end this often, which removes dead clients and wakes the group only once. */
const SUBSCRIPTION_MS = 60_000;
/** A subscription also ends after this many bytes, which bounds the backlog of a stalled client. */
export const CREDIT_BYTES = limit('kv.pushCreditBytes', 1024 * 1024, [1, 1024]);
const TIMER = 'watchers';

/** The first byte of a notification with pushes. No ticket of a lock starts with it. */
export const PUSH_MARK = 0;

/** `records` are all changes above `after`, up to `revision`, that match the filter. */
export interface Push {
  readonly shard: number;
  readonly filter: number;
  readonly history: number;
  readonly after: number;
  readonly revision: number;
  /** The subscription has ended. */
  readonly isLast: boolean;
  readonly records: Uint8Array;
}

/** Each client decodes a heartbeat for every shard, so this avoids the overhead of `struct`. */
export const PUSHES = remaining<Push>({
  write: (writer, { shard, filter, history, after, revision, isLast, records }) => {
    writer.u32(shard).number(filter).number(history).number(after).number(revision);
    writer.u8(Number(isLast)).bytes(records);
  },
  read: (reader) => ({
    shard: reader.u32(),
    filter: reader.number(),
    history: reader.number(),
    after: reader.number(),
    revision: reader.number(),
    isLast: reader.u8() !== 0,
    records: reader.bytes(),
  }),
});

/** Identifies a list of prefixes. */
export function filterOf(prefixes: readonly string[]): number {
  return Number.parseInt(sha1(encode(list(blob), prefixes)).slice(0, 13), 16);
}

type Progress = Pick<Push, 'history' | 'revision'>;

/** Receives the events of one shard's state machine. It must not change the state. */
export interface ShardObserver {
  /** The value is valid only during the call. For `start`, see `transactionMark`. */
  changed(change: KeyRecord, start: number): void;
  subscribe(subscription: OperationOf<'subscribe'>, progress: Progress): void;
}

/** The messages that reach a set of subscribers. `id` is the same for equal sets. */
interface Audience {
  readonly id: string;
  readonly messages: readonly { readonly to: Address; readonly head: Uint8Array }[];
}

/** The subscribers of one shard that have the same prefixes, and thus get the same pushes. */
interface Topic extends Pick<Push, 'shard' | 'filter' | 'history'> {
  readonly prefixes: readonly string[];
  /** A subscriber's credit ends when `sentBytes` reaches `endBytes`. The earliest is first. */
  readonly credits: Map<Address, { readonly endBytes: number; readonly watcherCount: number }>;
  sentBytes: number;
  /** Cached until the subscribers change. */
  audience?: Audience | undefined;
  /** The range of the next push, and its changes. `records` is undefined if no push is due. */
  after: number;
  revision: number;
  records: ByteWriter | undefined;
}

export class WatchPublisher extends LockNotifier {
  /** The host of a sharded group replaces this function. */
  servesShard = (_shard: number): boolean => true;
  /** By shard and filter. */
  readonly #topics = new Map<number, Map<number, Topic>>();
  #wake = (): void => {};
  #timer: 'off' | 'set' | 'fired' = 'off';
  #heartbeatCount = 0;

  /** The watches that the subscribers have reported. */
  get watcherCount(): number {
    let count = 0;
    for (const topics of this.#topics.values()) {
      for (const { credits } of topics.values()) {
        for (const { watcherCount } of credits.values()) count += watcherCount;
      }
    }
    return count;
  }

  /** For `KvMachineOptions.observer`. */
  observerOf(shard: number): ShardObserver {
    return {
      changed: (change, start) => {
        const topics = this.#topics.get(shard);
        if (topics === undefined) return;
        for (const topic of topics.values()) collect(topic, change, start);
      },
      subscribe: (subscription, progress) => this.#subscribe(shard, subscription, progress),
    };
  }

  override begin(router: RouterPort, wake: () => void = () => {}): void {
    super.begin(router);
    this.#wake = wake;
  }

  override stopPublishing(): void {
    this.#publish('last');
    super.stopPublishing();
  }

  override take(input?: Input): boolean {
    if (input?.type !== 'timer' || input.timer !== TIMER) return false;
    this.#timer = 'fired';
    return true;
  }

  /** Called in each turn of the leader, to send the heartbeats. */
  drive(timers: TimersPort): void {
    if (this.#timer === 'set') return;
    if (this.#timer === 'fired') {
      const isLast = (++this.#heartbeatCount * HEARTBEAT_MS) % SUBSCRIPTION_MS === 0;
      this.#publish(isLast ? 'last' : 'heartbeat');
    }
    this.#timer = this.#topics.size > 0 ? 'set' : 'off';
    if (this.#timer === 'set') timers.set(TIMER, 1000 * HEARTBEAT_MS);
  }

  override flush(): void {
    super.flush();
    if (this.#topics.size > 0) this.#publish('changes');
  }

  /** Replaces the client's subscription to the shard. */
  #subscribe(shard: number, request: OperationOf<'subscribe'>, progress: Progress): void {
    const { address, prefixes, watcherCount } = request;
    if (!this.isEnabled) return;
    const topics = getOrAdd(this.#topics, shard, () => new Map());
    const filter = filterOf(prefixes);
    for (const other of topics.values()) {
      if (other.credits.delete(address)) other.audience = undefined;
      if (other.credits.size === 0 && other.filter !== filter) topics.delete(other.filter);
    }
    const topic = getOrAdd(topics, filter, () => {
      const next = { ...progress, after: progress.revision, records: undefined };
      return { shard, filter, prefixes, credits: new Map(), sentBytes: 0, ...next };
    });
    topic.credits.set(address, { endBytes: topic.sentBytes + CREDIT_BYTES(), watcherCount });
    topic.audience = undefined;
    if (this.#timer !== 'set') this.#wake();
  }

  #publish(reason: 'changes' | 'heartbeat' | 'last'): void {
    // The empty pushes for the same subscribers share a message.
    const heartbeats = new Map<string, { to: Audience; pushes: Push[] }>();
    for (const [shard, topics] of this.#topics) {
      const isLast = reason === 'last' || !this.servesShard(shard);
      for (const topic of topics.values()) {
        if (reason === 'changes' && !isLast && topic.records === undefined) continue;
        topic.audience ??= audienceOf([...topic.credits.keys()]);
        const to = topic.audience;
        const push = takePush(topic, { isLast });
        if (push.records.length > 0) this.#send(to, [push]);
        else getOrAdd(heartbeats, to.id, () => ({ to, pushes: [] })).pushes.push(push);
        if (topic.credits.size === 0) topics.delete(topic.filter);
      }
      if (isLast || topics.size === 0) this.#topics.delete(shard);
    }
    for (const { to, pushes } of heartbeats.values()) this.#send(to, pushes);
  }

  #send({ messages }: Audience, pushes: readonly Push[]): void {
    for (const { to, head } of messages) {
      const writer = new ByteWriter(briefBytes(head.length + 1024)).raw(head);
      PUSHES.write(writer.u8(PUSH_MARK), pushes);
      this.router?.send({ to, kind: 'lockWake', payload: writer.finishInPlace() });
    }
  }
}

/** One message serves all remote clients. Each server passes it on to its own. */
function audienceOf(addresses: readonly Address[]): Audience {
  const local = addresses.filter((address) => !isClientAddress(address));
  const remote = addresses.filter(isClientAddress);
  const messages = local.map((to) => ({ to, head: NO_VALUE }));
  if (remote.length > 0) messages.push({ to: CLIENTS, head: bytesOf(`${remote.join()} `) });
  return { id: addresses.toSorted().join(), messages };
}

function collect(topic: Topic, change: KeyRecord, start: number): void {
  const isNext = change.revision === topic.revision + 1;
  topic.revision = change.revision;
  if (isNext && !isCovered(change.key, topic.prefixes)) return;
  topic.records ??= new ByteWriter(briefBytes(256));
  if (isNext && topic.records.sizeBytes + recordBytes(change) <= CREDIT_BYTES()) {
    if (start < change.revision) KEY_RECORD.write(topic.records, transactionMark(start));
    KEY_RECORD.write(topic.records, change);
    return;
  }
  // The next push leaves a gap, so the clients read these changes from the log.
  topic.after = change.revision;
  topic.records = new ByteWriter(0);
}

/** Returns the topic's next push, and charges the subscribers for it. */
function takePush(topic: Topic, { isLast }: Pick<Push, 'isLast'>): Push {
  const { shard, filter, history, after, revision, credits } = topic;
  const records = topic.records?.finishInPlace() ?? NO_VALUE;
  topic.after = revision;
  topic.records = undefined;
  topic.sentBytes += records.length;
  for (const [address, { endBytes }] of credits) {
    if (endBytes > topic.sentBytes) break;
    credits.delete(address);
    topic.audience = undefined;
  }
  return { shard, filter, history, after, revision, isLast, records };
}
