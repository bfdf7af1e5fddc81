/**
 * Connects the watchers of one process to the store. They share one subscription for each shard, so
 * a change reaches the process once. The other end is `actors/kv/watch-publisher.ts`.
 */
import { briefBytes } from '../../../../actors/codec/bytes.js';
import { decode } from '../../../../actors/codec/schema.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import {
  type ChangesQuery,
  KEY_RECORDS,
  type KeyRecord,
  type Page,
  TRANSACTION_KEY,
} from '../../../../actors/kv/entry-commands.js';
import { isCovered } from '../../../../actors/kv/key-order.js';
import { PrefixCover } from '../../../../actors/kv/prefix-cover.js';
import {
  CREDIT_BYTES,
  filterOf,
  HEARTBEAT_MS,
  PUSH_MARK,
  PUSHES,
  type Push,
} from '../../../../actors/kv/watch-publisher.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import type { EventLoop, Timer } from '../../../runtime/support/event-loop.js';
import type { Notifications } from '../../../store/store-access.js';
import type { KeyRouter } from '../key-router.js';
import { keyTextOf } from './keys.js';
import { queryPage } from './query.js';

/** After this many heartbeat intervals without a push, the hub subscribes again. */
const SILENT_TICKS = 3;

/** A record with its text, which is decoded once for all watchers. */
export interface TextRecord extends KeyRecord {
  readonly keyText: string;
  /** The revision of the first change of its transaction; see `transactionMark`. */
  readonly start: number;
  /** Set by the first watcher that needs the value as text. */
  valueText: string | undefined;
}

export interface TextPage extends Omit<Page, 'records'> {
  readonly records: readonly TextRecord[];
}

type ChangesCallback = (result: TextPage | ConclaveError) => void;

/** One watcher's interest in one shard. */
export interface Subscriber {
  readonly shard: number;
  readonly prefix: string;
  /** The shard's index among those of the watch. Metrics count a watch at index 0. */
  readonly index: number;
  /** `page` has every change of the prefix that is above `after`, and may have others. */
  pushed(after: number, page: TextPage): void;
}

interface Subscription {
  readonly shard: number;
  readonly subscribers: Set<Subscriber>;
  /** The prefixes of the last request. They cover all subscribers if `filter` is defined. */
  prefixes: readonly string[];
  filter: number | undefined;
  /** Set while a request is scheduled or in flight. */
  cancel: (() => void) | undefined;
  silentTicks: number;
  /** The ticks since the last push or successful reply. A failed request does not reset it. */
  ticksSinceContact: number;
  /** The number of subscribers with index 0, now and in the last request. */
  watcherCount: number;
  reportedCount: number;
  /** The bytes that were pushed since the last request. */
  pushedBytes: number;
  /** The revision of the last push. A heartbeat that repeats it is of no use to watchers. */
  revision: number;
}

export class WatchHub {
  readonly router: KeyRouter;
  readonly loop: EventLoop;
  readonly #address: string;
  readonly #subscriptions = new Map<number, Subscription>();
  readonly #queries = new Map<unknown, { waiters: Set<ChangesCallback>; cancel?: () => void }>();
  /** It runs only while there are subscriptions. */
  #timer: Timer | undefined;

  constructor(router: KeyRouter, notifications: Pick<Notifications, 'listen'>, loop: EventLoop) {
    this.router = router;
    this.loop = loop;
    const notified = (text: string): void => {
      if (text.charCodeAt(0) !== PUSH_MARK) return;
      const bytes = briefBytes(text.length - 1);
      for (let at = 0; at < bytes.length; at++) bytes[at] = text.charCodeAt(at + 1);
      for (const push of decode(PUSHES, bytes)) this.#receive(push);
    };
    this.#address = notifications.listen('watchers', notified, () => {
      for (const subscription of this.#subscriptions.values()) this.#renew(subscription);
    });
  }

  add(subscriber: Subscriber): void {
    const { shard, prefix } = subscriber;
    this.#timer ??= this.loop.every(HEARTBEAT_MS, () => this.#tick());
    const subscription = getOrAdd(this.#subscriptions, shard, () => ({
      shard,
      subscribers: new Set<Subscriber>(),
      prefixes: [],
      filter: undefined,
      cancel: undefined,
      silentTicks: 0,
      ticksSinceContact: 0,
      watcherCount: 0,
      reportedCount: 0,
      pushedBytes: 0,
      revision: 0,
    }));
    subscription.subscribers.add(subscriber);
    if (subscriber.index === 0) subscription.watcherCount++;
    if (isCovered(prefix, subscription.prefixes)) return;
    subscription.filter = undefined;
    this.#renew(subscription);
  }

  /** The leader is not notified. Its subscription ends when the hub does not renew it. */
  remove(subscriber: Subscriber): void {
    const subscription = this.#subscriptions.get(subscriber.shard);
    if (!subscription?.subscribers.delete(subscriber)) return;
    if (subscriber.index === 0) subscription.watcherCount--;
    if (subscription.subscribers.size > 0) return;
    subscription.cancel?.();
    this.#subscriptions.delete(subscriber.shard);
    if (this.#subscriptions.size > 0) return;
    this.loop.cancel(this.#timer);
    this.#timer = undefined;
  }

  /** The shard's leader has been silent for at least this long. */
  silentMs(shard: number): number {
    const ticks = this.#subscriptions.get(shard)?.ticksSinceContact ?? 0;
    return HEARTBEAT_MS * Math.max(0, ticks - 1);
  }

  /**
   * Reads changes, and returns a function that cancels. Watchers that have missed the same push,
   * whose revision is `hint`, share a query. Other queries must see the latest state, and cannot.
   */
  fetch(shard: number, query: ChangesQuery, hint: number, done: ChangesCallback): () => void {
    const key = hint === 0 ? query : JSON.stringify([shard, hint, query]);
    const shared = getOrAdd(this.#queries, key, () => ({ waiters: new Set<ChangesCallback>() }));
    shared.waiters.add(done);
    shared.cancel ??= queryPage(this, shard, query, (page) => {
      this.#queries.delete(key);
      const result = page instanceof ConclaveError ? page : withText(page);
      for (const waiter of shared.waiters) waiter(result);
    });
    return () => {
      shared.waiters.delete(done);
      if (shared.waiters.size > 0 || this.#queries.get(key) !== shared) return;
      this.#queries.delete(key);
      shared.cancel?.();
    };
  }

  #receive({ shard, filter, history, after, revision, isLast, records }: Push): void {
    const subscription = this.#subscriptions.get(shard);
    if (subscription === undefined) return;
    if (subscription.filter !== filter) {
      // A server that was frozen may have forwarded an old request, which replaced the current one.
      this.#renew(subscription);
      return;
    }
    subscription.silentTicks = 0;
    subscription.ticksSinceContact = 0;
    subscription.pushedBytes += isLast ? CREDIT_BYTES() : records.length;
    this.#renewIfNeeded(subscription);
    if (after === revision && revision === subscription.revision) return;
    subscription.revision = revision;
    const page = { history, revision, isComplete: true, records: decode(KEY_RECORDS, records) };
    deliver(subscription, after, page);
  }

  #tick(): void {
    for (const subscription of this.#subscriptions.values()) {
      subscription.ticksSinceContact++;
      const isMiscounted = subscription.watcherCount !== subscription.reportedCount;
      if (++subscription.silentTicks >= SILENT_TICKS || isMiscounted) this.#renew(subscription);
    }
  }

  #renewIfNeeded(subscription: Subscription): void {
    const { filter, pushedBytes } = subscription;
    if (filter === undefined || 2 * pushedBytes >= CREDIT_BYTES()) this.#renew(subscription);
  }

  /** Watchers that start together share one request. */
  #renew(subscription: Subscription): void {
    if (subscription.cancel !== undefined) return;
    subscription.cancel = () => {};
    this.loop.gather(() => {
      if (subscription.subscribers.size > 0) this.#subscribe(subscription);
    });
  }

  #subscribe(subscription: Subscription): void {
    const cover = new PrefixCover();
    for (const { prefix } of subscription.subscribers) cover.add(prefix);
    const { prefixes } = cover;
    subscription.prefixes = prefixes;
    subscription.filter = filterOf(prefixes);
    subscription.pushedBytes = 0;
    const { watcherCount } = subscription;
    subscription.reportedCount = watcherCount;
    const query = { type: 'subscribe', address: this.#address, prefixes, watcherCount } as const;
    subscription.cancel = queryPage(this, subscription.shard, query, (page) => {
      subscription.cancel = undefined;
      subscription.silentTicks = 0;
      if (page instanceof ConclaveError) return;
      subscription.ticksSinceContact = 0;
      this.#renewIfNeeded(subscription);
      // Watchers that are behind this revision have missed pushes.
      deliver(subscription, page.revision, page);
    });
  }
}

function deliver({ subscribers }: Subscription, after: number, page: Page): void {
  const decoded = withText(page);
  // A callback may add a subscriber whose prefix this page does not cover.
  for (const subscriber of [...subscribers]) subscriber.pushed(after, decoded);
}

function withText(page: Page): TextPage {
  const records: TextRecord[] = [];
  let marked: number | undefined;
  for (const { type, key, revision, value } of page.records) {
    const start = marked ?? revision;
    marked = key === TRANSACTION_KEY ? revision : undefined;
    if (marked !== undefined) continue;
    const keyText = keyTextOf(key);
    records.push({ type, key, revision, value, start, keyText, valueText: undefined });
  }
  return { ...page, records };
}
