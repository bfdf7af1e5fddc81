/**
 * Connects the watchers of one process to the store. They share one subscription for each shard, so
 * a change reaches the process once. The other end is `actors/kv/watch-publisher.ts`.
 */
import { briefBytes } from '../../../../actors/codec/bytes.js';
import { decode } from '../../../../actors/codec/schema.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { KEY_RECORDS } from '../../../../actors/kv/entry-commands.js';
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
import { queryPage } from './query.js';
import { type Feed, ShardFeeds } from './shard-feeds.js';

/** After this many heartbeat intervals without a push, the hub subscribes again. */
const SILENT_TICKS = 3;

interface Subscription {
  readonly source: ShardFeeds;
  readonly feeds: Set<Feed>;
  /** The prefixes of the last request. They cover all feeds if `filter` is defined. */
  prefixes: readonly string[];
  filter: number | undefined;
  /** Set while a request is scheduled or in flight. */
  cancel: (() => void) | undefined;
  silentTicks: number;
  /** The ticks since the last push or successful reply. A failed request does not reset it. */
  ticksSinceContact: number;
  /** The number of watchers whose first shard this is, now and in the last request. */
  watcherCount: number;
  reportedCount: number;
  /** The bytes that were pushed since the last request. */
  pushedBytes: number;
}

export class WatchHub {
  readonly router: KeyRouter;
  readonly loop: EventLoop;
  readonly #address: string;
  readonly #subscriptions = new Map<number, Subscription>();
  /** It runs only while there are subscriptions. */
  #timer: Timer | undefined;

  constructor(router: KeyRouter, notifications: Notifications, loop: EventLoop) {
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

  /** The source for a new feed, which the caller must then pass to `add`. */
  feedsOf(shard: number): ShardFeeds {
    return this.#subscriptionOf(shard).source;
  }

  /** Adds the feeds of one watcher. */
  add(feeds: readonly Feed[]): void {
    this.#timer ??= this.loop.every(HEARTBEAT_MS, () => this.#tick());
    for (const feed of feeds) {
      const subscription = this.#subscriptionOf(feed.source.shard);
      subscription.feeds.add(feed);
      if (feed === feeds[0]) subscription.watcherCount++;
      if (isCovered(feed.prefix, subscription.prefixes)) continue;
      subscription.filter = undefined;
      this.#renew(subscription);
    }
  }

  /** The leader is not notified. Its subscription ends when the hub does not renew it. */
  remove(feeds: readonly Feed[]): void {
    for (const feed of feeds) {
      const { source } = feed;
      source.remove(feed);
      const subscription = this.#subscriptions.get(source.shard);
      if (!subscription?.feeds.delete(feed)) continue;
      if (feed === feeds[0]) subscription.watcherCount--;
      if (subscription.feeds.size > 0) continue;
      subscription.cancel?.();
      source.close();
      this.#subscriptions.delete(source.shard);
    }
    if (this.#subscriptions.size > 0) return;
    this.loop.cancel(this.#timer);
    this.#timer = undefined;
  }

  /** The shard's leader has been silent for at least this long. */
  silentMs(shard: number): number {
    const ticks = this.#subscriptions.get(shard)?.ticksSinceContact ?? 0;
    return HEARTBEAT_MS * Math.max(0, ticks - 1);
  }

  /** The simulator overrides this to inject bugs. */
  protected newFeeds(shard: number): ShardFeeds {
    return new ShardFeeds(this, shard);
  }

  #subscriptionOf(shard: number): Subscription {
    return getOrAdd(this.#subscriptions, shard, () => ({
      source: this.newFeeds(shard),
      feeds: new Set<Feed>(),
      prefixes: [],
      filter: undefined,
      cancel: undefined,
      silentTicks: 0,
      ticksSinceContact: 0,
      watcherCount: 0,
      reportedCount: 0,
      pushedBytes: 0,
    }));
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
    const page = { history, revision, isComplete: true, records: decode(KEY_RECORDS, records) };
    subscription.source.pushed(after, page, subscription.prefixes);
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
      if (subscription.feeds.size > 0) this.#subscribe(subscription);
    });
  }

  #subscribe(subscription: Subscription): void {
    const cover = new PrefixCover();
    for (const { prefix } of subscription.feeds) cover.add(prefix);
    const { prefixes } = cover;
    subscription.prefixes = prefixes;
    subscription.filter = filterOf(prefixes);
    subscription.pushedBytes = 0;
    const { watcherCount } = subscription;
    subscription.reportedCount = watcherCount;
    const query = { type: 'subscribe', address: this.#address, prefixes, watcherCount } as const;
    subscription.cancel = queryPage(this, subscription.source.shard, query, (page) => {
      subscription.cancel = undefined;
      subscription.silentTicks = 0;
      if (page instanceof ConclaveError) return;
      subscription.ticksSinceContact = 0;
      this.#renewIfNeeded(subscription);
      // Watchers that are behind this revision have missed pushes.
      subscription.source.pushed(page.revision, page, prefixes);
    });
  }
}
