/**
 * Keeps the watchers of one process up to date with one shard. Each watcher has a feed here, which
 * queries pages until it has caught up, and then follows the pushes. The feeds that follow share
 * one position, so a push costs nothing for the feeds whose prefixes it does not match.
 */
import type { ChangesQuery, Page } from '../../../../actors/kv/entry-commands.js';
import { isCovered } from '../../../../actors/kv/key-order.js';
import { limit } from '../../../../machines/limits.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { NO_HISTORY, type Position, positionAt } from './cursor.js';
import { FeedQueue } from './feed-queue.js';
import { PrefixIndex } from './prefix-index.js';
import { type PageCallback, type QueryPorts, queryPage } from './query.js';
import { type TextPage, type TextRecord, withText } from './text-page.js';

/** The most queries for changes in flight. Further feeds wait in a queue. */
const QUERIES_MAX = limit('kv.watchQueries', 128, [1, 2]);
/** With this many prefixes, one query first finds out which of them a missed push concerns. */
const PROBED_PREFIXES_MIN = limit('kv.probedPrefixes', 8, [1, 2]);

/** One watcher's interest in one shard. */
export interface Feed {
  readonly consumer: FeedConsumer;
  readonly source: ShardFeeds;
  readonly prefix: string;
  /** `behind`: the feed needs a query, and waits until its consumer calls `catchUp`. */
  stage: 'behind' | 'queued' | 'fetching' | 'following' | 'closed';
  /** The position after the consumer's last record; see also `ShardFeeds.positionOf`. */
  position: Position;
  /** Whether the feed has ever caught up. */
  isSynced: boolean;
  /** Set in the stage `fetching`. */
  query: SharedQuery | undefined;
}

export interface FeedConsumer {
  readonly queryType: ChangesQuery['type'];
  /** A full consumer gets no pushes. Their changes remain in the store's change log. */
  readonly isFull: boolean;
  /** Takes the page's new records, and updates the feed's `position` and `isSynced`. */
  accept(feed: Feed, page: TextPage, records: readonly TextRecord[]): void;
  /** Called after `accept`, once the feed's stage is up to date. It may close any watcher. */
  notify(): void;
  fail(error: ConclaveError): void;
}

interface SharedQuery {
  readonly key: unknown;
  readonly feeds: Set<Feed>;
  /** The shared revision when the query was sent. */
  readonly knownRevision: number;
  cancel: () => void;
}

export class ShardFeeds {
  readonly shard: number;
  readonly #ports: QueryPorts;
  /** Every feed in `#following` has all its changes up to this position. */
  #shared = positionAt(NO_HISTORY);
  readonly #following = new PrefixIndex<Feed>();
  readonly #queries = new Map<unknown, SharedQuery>();
  readonly #queued = new FeedQueue<Feed>();
  /** A closed client fails each query at once, which must not nest a call for every queued feed. */
  #isSending = false;
  /** Set while a query for the changed keys is in flight; see `#probe`. */
  #probing: { missedRevision: number; cancel: () => void } | undefined;

  constructor(ports: QueryPorts, shard: number) {
    this.#ports = ports;
    this.shard = shard;
  }

  /** The position up to which the feed's consumer has all changes. */
  positionOf({ stage, position }: Feed): Position {
    const isShared = stage === 'following' && this.#shared.revision >= position.revision;
    return isShared ? this.#shared : position;
  }

  /** Schedules the next query of a feed that is behind, unless its consumer is full. */
  catchUp(feed: Feed): void {
    if (feed.stage !== 'behind' || feed.consumer.isFull) return;
    feed.stage = 'queued';
    this.#queued.push(feed);
    this.#sendQueries();
  }

  remove(feed: Feed): void {
    const { query } = feed;
    feed.stage = 'closed';
    feed.query = undefined;
    this.#following.delete(feed);
    query?.feeds.delete(feed);
    if (query?.feeds.size !== 0 || this.#queries.get(query.key) !== query) return;
    this.#queries.delete(query.key);
    query.cancel();
    this.#sendQueries();
  }

  /** Call this after the last feed was removed. */
  close(): void {
    this.#stopProbing();
  }

  /** `push` has all changes above `after` whose keys have one of these prefixes. */
  pushed(after: number, push: Page, prefixes: readonly string[]): void {
    const { history, revision } = push;
    if (history !== this.#shared.history) this.#restartAt(push);
    if (revision <= this.#shared.revision) return;
    if (this.#probing !== undefined) {
      this.#probing.missedRevision = Math.max(this.#probing.missedRevision, revision);
      return;
    }
    if (after > this.#shared.revision) {
      if (this.#shouldProbe) {
        this.#probe(revision, prefixes);
        return;
      }
      this.#detachIf(({ position }) => position.revision < after);
    }
    const page = withText(push);
    for (const [feeds, records] of this.#following.match(page.records)) {
      for (const feed of feeds) this.#deliver(feed, page, records);
    }
    this.#shared = positionAt(push);
  }

  /** Sends a query. The simulator overrides this to inject bugs. */
  protected fetch(query: ChangesQuery, done: PageCallback): () => void {
    return queryPage(this.#ports, this.shard, query, done);
  }

  #deliver(feed: Feed, page: TextPage, matching: readonly TextRecord[]): void {
    const { revision } = this.positionOf(feed);
    const records = matching.filter((record) => record.revision > revision);
    if (records.length === 0) return;
    if (feed.consumer.isFull) {
      this.#detach(feed);
      return;
    }
    feed.consumer.accept(feed, page, records);
    feed.consumer.notify();
  }

  // ---- missed pushes

  get #shouldProbe(): boolean {
    return this.#following.prefixCount >= PROBED_PREFIXES_MIN();
  }

  /**
   * Asks which keys have changed since the shared position. Only their feeds then need queries, so
   * an election does not cost a query for every watcher. Pushes are ignored in the meantime.
   */
  #probe(missedRevision: number, prefixes: readonly string[]): void {
    const { history, revision } = this.#shared;
    const probing = { missedRevision, cancel: (): void => {} };
    this.#probing = probing;
    const query = { type: 'changedKeys', prefixes, history, revision } as const;
    probing.cancel = queryPage(this.#ports, this.shard, query, (page) => {
      this.#probing = undefined;
      if (page instanceof ConclaveError) {
        return this.#restartAt({ history, revision: probing.missedRevision });
      }
      // The store has checked only the shared position for lost writes, and only these prefixes.
      this.#detachIf((it) => it.position.revision > revision || !isCovered(it.prefix, prefixes));
      for (const feeds of this.#following.match(page.records).keys()) {
        for (const feed of feeds) this.#detach(feed);
      }
      this.#shared = positionAt(page);
      if (page.revision >= probing.missedRevision) return;
      // A complete page is behind a push that preceded its query only if the store lost writes.
      if (page.isComplete && page.revision < missedRevision) return;
      this.#probe(probing.missedRevision, prefixes);
    });
  }

  #stopProbing(): void {
    this.#probing?.cancel();
    this.#probing = undefined;
  }

  /** Makes every following feed query the store, which checks that feed's position. */
  #restartAt(position: Pick<Page, 'history' | 'revision'>): void {
    this.#stopProbing();
    this.#detachIf(() => true);
    this.#shared = positionAt(position);
  }

  #detachIf(isBehind: (feed: Feed) => boolean): void {
    for (const feed of this.#following.all()) if (isBehind(feed)) this.#detach(feed);
  }

  #detach(feed: Feed): void {
    feed.position = this.positionOf(feed);
    feed.stage = 'behind';
    this.#following.delete(feed);
    this.catchUp(feed);
  }

  // ---- queries

  #sendQueries(): void {
    if (this.#isSending) return;
    this.#isSending = true;
    while (this.#queries.size < QUERIES_MAX()) {
      const feed = this.#queued.take();
      if (feed === undefined) break;
      if (feed.stage === 'queued') this.#query(feed);
    }
    this.#isSending = false;
  }

  /**
   * Feeds that have missed the same changes share a query. A feed that has never caught up needs
   * its own query, because `synced` must include every write that preceded the watch.
   */
  #query(feed: Feed): void {
    const { prefix, position, consumer } = feed;
    const type = consumer.queryType;
    const key = feed.isSynced ? `${type} ${position.history} ${position.revision} ${prefix}` : feed;
    const existing = this.#queries.get(key);
    const knownRevision = this.#shared.revision;
    const query = existing ?? { key, knownRevision, feeds: new Set<Feed>(), cancel: () => {} };
    query.feeds.add(feed);
    feed.query = query;
    feed.stage = 'fetching';
    if (existing !== undefined) return;
    this.#queries.set(key, query);
    query.cancel = this.fetch({ type, prefix, position }, (page) => {
      this.#queries.delete(key);
      if (page instanceof ConclaveError) for (const it of query.feeds) it.consumer.fail(page);
      else this.#fetched(query, withText(page));
      this.#sendQueries();
    });
  }

  #fetched({ feeds, knownRevision }: SharedQuery, page: TextPage): void {
    // Queries are linearizable, so the shard's revision goes back only if it has lost writes.
    const hasLostWrites = page.isComplete && page.revision < knownRevision;
    if (page.history !== this.#shared.history || hasLostWrites) this.#restartAt(page);
    const isCurrent = page.isComplete && page.revision >= this.#shared.revision;
    for (const feed of feeds) {
      feed.query = undefined;
      feed.consumer.accept(feed, page, page.records);
      feed.stage = isCurrent ? 'following' : 'behind';
      if (isCurrent) this.#following.add(feed);
      else this.catchUp(feed);
      feed.consumer.notify();
    }
  }
}
