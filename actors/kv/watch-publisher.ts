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
import { ByteWriter, briefBytes } from '../codec/bytes.js';
import {
  blob,
  count,
  encode,
  flag,
  list,
  remaining,
  struct,
  u32,
  type ValueOf,
  view,
} from '../codec/schema.js';
import { sha1 } from '../codec/sha1.js';
import { getOrAdd } from '../get-or-add.js';
import type { Address, Input, RouterPort, TimersPort } from '../ports.js';
import {
  KEY_RECORD,
  type KeyRecord,
  NO_VALUE,
  type OperationOf,
  recordBytes,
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
const PUSH = struct({
  shard: u32,
  filter: blob,
  history: count,
  after: count,
  revision: count,
  /** The subscription has ended. */
  isLast: flag,
  records: view,
});
export const PUSHES = remaining(PUSH);
export type Push = ValueOf<typeof PUSH>;

/** Identifies a list of prefixes. */
export function filterOf(prefixes: readonly string[]): string {
  return sha1(encode(list(blob), prefixes)).slice(0, 16);
}

type Progress = Pick<Push, 'history' | 'revision'>;

/** Receives the events of one shard's state machine. It must not change the state. */
export interface ShardObserver {
  /** The value is valid only during the call. */
  changed(change: KeyRecord): void;
  subscribe(subscription: OperationOf<'subscribe'>, progress: Progress): void;
}

/** The subscribers of one shard that have the same prefixes, and thus get the same pushes. */
interface Topic extends Pick<Push, 'shard' | 'filter' | 'history'> {
  readonly prefixes: readonly string[];
  /** The bytes that each subscriber may still receive. */
  readonly credits: Map<Address, number>;
  /** The range of the next push, and its changes. `records` is undefined if no push is due. */
  after: number;
  revision: number;
  records: ByteWriter | undefined;
}

export class WatchPublisher extends LockNotifier {
  /** The host of a sharded group replaces this function. */
  servesShard = (_shard: number): boolean => true;
  /** By shard and filter. */
  readonly #topics = new Map<number, Map<string, Topic>>();
  #wake = (): void => {};
  #timer: 'off' | 'set' | 'fired' = 'off';
  #heartbeatCount = 0;

  /** For `KvMachineOptions.observer`. */
  observerOf(shard: number): ShardObserver {
    return {
      changed: (change) => {
        const topics = this.#topics.get(shard);
        if (topics !== undefined) for (const topic of topics.values()) collect(topic, change);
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
    const { address, prefixes } = request;
    if (!this.isEnabled) return;
    const topics = getOrAdd(this.#topics, shard, () => new Map());
    const filter = filterOf(prefixes);
    for (const other of topics.values()) {
      other.credits.delete(address);
      if (other.credits.size === 0 && other.filter !== filter) topics.delete(other.filter);
    }
    const topic = getOrAdd(topics, filter, () => {
      const next = { ...progress, after: progress.revision, records: undefined };
      return { shard, filter, prefixes, credits: new Map(), ...next };
    });
    topic.credits.set(address, CREDIT_BYTES());
    if (this.#timer !== 'set') this.#wake();
  }

  #publish(reason: 'changes' | 'heartbeat' | 'last'): void {
    // The empty pushes for the same subscribers share a message.
    const heartbeats = new Map<string, { to: Address[]; pushes: Push[] }>();
    for (const [shard, topics] of this.#topics) {
      const isLast = reason === 'last' || !this.servesShard(shard);
      for (const topic of topics.values()) {
        if (reason === 'changes' && !isLast && topic.records === undefined) continue;
        const to = [...topic.credits.keys()];
        const push = takePush(topic, { isLast });
        if (push.records.length > 0) this.#send(to, [push]);
        else getOrAdd(heartbeats, to.sort().join(), () => ({ to, pushes: [] })).pushes.push(push);
        if (topic.credits.size === 0) topics.delete(topic.filter);
      }
      if (isLast || topics.size === 0) this.#topics.delete(shard);
    }
    for (const { to, pushes } of heartbeats.values()) this.#send(to, pushes);
  }

  /** One message serves all remote clients. Each server passes it on to its own. */
  #send(addresses: readonly Address[], pushes: readonly Push[]): void {
    const send = (to: Address, head: string): void => {
      const writer = new ByteWriter(briefBytes(512));
      for (let at = 0; at < head.length; at++) writer.u8(head.charCodeAt(at));
      PUSHES.write(writer.u8(PUSH_MARK), pushes);
      this.router?.send({ to, kind: 'lockWake', payload: writer.finishInPlace() });
    };
    const remote = addresses.filter(isClientAddress);
    if (remote.length > 0) send(CLIENTS, `${remote.join()} `);
    for (const address of addresses) if (!isClientAddress(address)) send(address, '');
  }
}

function collect(topic: Topic, change: KeyRecord): void {
  const isNext = change.revision === topic.revision + 1;
  topic.revision = change.revision;
  if (isNext && !isCovered(change.key, topic.prefixes)) return;
  topic.records ??= new ByteWriter(briefBytes(256));
  if (isNext && topic.records.sizeBytes + recordBytes(change) <= CREDIT_BYTES()) {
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
  for (const [address, bytes] of credits) {
    if (bytes > records.length) credits.set(address, bytes - records.length);
    else credits.delete(address);
  }
  return { shard, filter, history, after, revision, isLast, records };
}
