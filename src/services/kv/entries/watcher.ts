/**
 * One call of `watch`. For each shard, the watcher queries pages until it has caught up, and then
 * follows the pushes. After a missed push, or after its buffer was full, it queries again.
 */
import { isWatched, keyAfter } from '../../../../actors/kv/key-order.js';
import { limit } from '../../../../machines/limits.js';
import type { Abortable } from '../../../runtime/support/aborted.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { type ContactOptions, type MonitorOptions, monitorContact } from './contact-monitor.js';
import { Cursor } from './cursor.js';
import { shardsOfPrefix, valueTextOf } from './keys.js';
import type { ReadValue, ValueOptions } from './listing.js';
import type { Source } from './query.js';
import type { Subscriber, TextPage, TextRecord, WatchHub } from './watch-hub.js';

/** The options of `Clerk.watch`. */
export interface WatchOptions<Bytes extends boolean = false>
  extends Abortable,
    ContactOptions,
    ValueOptions<Bytes> {
  /** Watches only the keys that start with this text; default: all keys. */
  readonly prefix?: string | undefined;
  /** Continues after the change that had this cursor. The prefix must be the same. */
  readonly cursor?: string | undefined;
  /** Gives each event the field `endsTransaction`; default false. */
  readonly transactions?: boolean | undefined;
}

/**
 * An event of `Clerk.watch`. An expiry is a `delete`. `synced` occurs once, when the watcher has
 * caught up. `cursor` is text that lets any process continue after this event.
 */
export type Change<V = string> = Readonly<
  | { type: 'put'; key: string; value: V; revision: number; cursor: string }
  | { type: 'delete'; key: string; value?: undefined; revision: number; cursor: string }
  | { type: 'synced'; key?: undefined; value?: undefined; revision?: undefined; cursor: string }
> & {
  /**
   * Only with the option `transactions`. True for `synced`, and for the last change of a write or
   * a transaction that this watch sees. False for every event of the initial listing.
   */
  readonly endsTransaction?: boolean;
};

/** Starts a watch. Its prefix is a byte string. */
export type OpenWatch = <Bytes extends boolean = false>(
  options: WatchOptions<Bytes> & MonitorOptions,
  onReady: () => void,
) => Source<Change<ReadValue<Bytes>>>;

/** With this much in its buffer, a watcher leaves further changes in the store's change log. */
const BUFFER_BYTES = limit('kv.watchBufferBytes', 4 * 1024 * 1024, [1, 1024]);
const CHANGE_BYTES = 200;

/** The watcher's state for one shard. */
interface Feed extends Subscriber {
  /** `behind`: the feed needs a query, and waits for space in the buffer. */
  stage: 'behind' | 'fetching' | 'following' | 'closed';
  /** The highest revision among the pushes that were not used since the last query began. */
  hint: number;
  cancel: () => void;
}

export class Watcher<Bytes extends boolean = false> implements Source<Change<ReadValue<Bytes>>> {
  readonly #hub: WatchHub;
  readonly #wantsBytes: boolean;
  readonly #wantsTransactions: boolean;
  readonly #onReady: () => void;
  readonly #feeds: readonly Feed[];
  /** The feeds that have never caught up. */
  readonly #unsynced: Set<Feed>;
  /** The position after the last buffered change. */
  readonly #cursor: Cursor;
  /** The buffer is a queue of two stacks. `#outgoing` is reversed. */
  #incoming: Change<ReadValue<Bytes>>[] = [];
  #outgoing: Change<ReadValue<Bytes>>[] = [];
  #bufferedBytes = 0;
  #error: ConclaveError | undefined;
  readonly #stopMonitor: () => void;

  constructor(hub: WatchHub, options: WatchOptions<Bytes> & MonitorOptions, onReady: () => void) {
    const { prefix = '', cursor, bytes } = options;
    const shards = shardsOfPrefix(prefix, hub.router.shards);
    this.#hub = hub;
    this.#wantsBytes = Boolean(bytes);
    this.#wantsTransactions = Boolean(options.transactions);
    this.#onReady = onReady;
    this.#cursor = new Cursor(prefix, shards.length, cursor ?? undefined);
    this.#stopMonitor = monitorContact(hub, shards, options, (error) => this.#fail(error));
    this.#feeds = shards.map((shard, index) => {
      const pushed = (after: number, page: TextPage): void => this.#pushed(feed, after, page);
      const feed: Feed = { shard, prefix, pushed, index, stage: 'behind', hint: 0, cancel() {} };
      return feed;
    });
    this.#unsynced = new Set(this.#feeds);
    for (const feed of this.#feeds) hub.add(feed);
    for (const feed of this.#feeds) this.#catchUp(feed);
  }

  take(): Change<ReadValue<Bytes>> | undefined {
    if (this.#outgoing.length === 0) {
      const empty = this.#outgoing;
      this.#outgoing = this.#incoming.reverse();
      this.#incoming = empty;
    }
    const change = this.#outgoing.pop();
    if (change === undefined && this.#error !== undefined) throw this.#error;
    if (change === undefined) return undefined;
    const wasFull = this.#isFull;
    this.#bufferedBytes -= sizeOf(change);
    if (wasFull && !this.#isFull) for (const feed of this.#feeds) this.#catchUp(feed);
    return change;
  }

  close(): void {
    this.#stopMonitor();
    for (const feed of this.#feeds) {
      feed.stage = 'closed';
      feed.cancel();
      this.#hub.remove(feed);
    }
  }

  /** The consumer gets the buffered changes first, and then the error. */
  #fail(error: ConclaveError): void {
    this.#error = error;
    this.close();
    this.#onReady();
  }

  get #isFull(): boolean {
    return this.#bufferedBytes >= BUFFER_BYTES();
  }

  #pushed(feed: Feed, after: number, page: TextPage): void {
    const { history, revision } = this.#cursor.get(feed.index);
    if (page.history === history && page.revision <= revision) return;
    if (feed.stage === 'following' && page.history === history && after <= revision) {
      const isNew = (it: TextRecord) => it.revision > revision && isWatched(it.key, feed.prefix);
      const records = page.records.filter(isNew);
      if (records.length === 0 || !this.#isFull) {
        this.#accept(feed, page, records);
        if (records.length > 0) this.#onReady();
        return;
      }
    }
    feed.hint = Math.max(feed.hint, page.revision);
    if (feed.stage === 'following') feed.stage = 'behind';
    this.#catchUp(feed);
  }

  #catchUp(feed: Feed): void {
    if (feed.stage !== 'behind' || this.#isFull) return;
    const { shard, prefix, index, hint } = feed;
    const type = this.#wantsTransactions ? 'transactions' : 'changes';
    const query = { type, prefix, position: this.#cursor.get(index) } as const;
    feed.stage = 'fetching';
    feed.hint = 0;
    feed.cancel = this.#hub.fetch(shard, query, this.#unsynced.has(feed) ? 0 : hint, (page) => {
      if (page instanceof ConclaveError) return this.#fail(page);
      this.#fetched(feed, page);
      this.#onReady();
    });
  }

  #fetched(feed: Feed, page: TextPage): void {
    this.#accept(feed, page, page.records);
    if (page.isComplete && this.#unsynced.delete(feed) && this.#unsynced.size === 0) {
      this.#buffer({ type: 'synced', cursor: this.#cursor.text }, { endsTransaction: true });
    }
    feed.stage = page.isComplete && page.revision >= feed.hint ? 'following' : 'behind';
    this.#catchUp(feed);
  }

  /** Buffers the records, each with the cursor that continues after it. */
  #accept({ index }: Feed, page: TextPage, records: readonly TextRecord[]): void {
    const { history } = page;
    let { isListing, nextKey } = this.#cursor.get(index);
    // A copy lacks keys until every shard is listed. A page or a push never ends in a transaction.
    const marksEnds = this.#wantsTransactions && !this.#cursor.isListing;
    for (const [at, record] of records.entries()) {
      const end = { endsTransaction: marksEnds && records[at + 1]?.start !== record.start };
      const { type, keyText: key, revision } = record;
      if (type === 'entry') nextKey = keyAfter(record.key);
      const seen = type === 'entry' ? page.revision : revision;
      this.#cursor.set(index, { history, revision: seen, isListing, nextKey });
      const cursor = this.#cursor.text;
      if (type === 'delete') this.#buffer({ type, key, revision, cursor }, end);
      else this.#buffer({ type: 'put', key, value: this.#valueIn(record), revision, cursor }, end);
    }
    if (!isListing && records.at(-1)?.revision === page.revision) return;
    isListing &&= !page.isComplete;
    if (!isListing) nextKey = '';
    this.#cursor.set(index, { history, revision: page.revision, isListing, nextKey });
  }

  /** Watchers share the text, but each gets its own bytes, which its consumer may change. */
  #valueIn(record: TextRecord): ReadValue<Bytes> {
    if (this.#wantsBytes) return new Uint8Array(record.value) as ReadValue<Bytes>;
    record.valueText ??= valueTextOf(record.value);
    return record.valueText as ReadValue<Bytes>;
  }

  #buffer(change: Change<ReadValue<Bytes>>, end: { endsTransaction: boolean }): void {
    this.#incoming.push(this.#wantsTransactions ? Object.assign(change, end) : change);
    this.#bufferedBytes += sizeOf(change);
  }
}

function sizeOf({ key = '', value = '', cursor }: Change<string | Uint8Array>): number {
  return CHANGE_BYTES + key.length + value.length + cursor.length;
}
