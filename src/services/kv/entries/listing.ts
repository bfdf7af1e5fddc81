/** Lists the keys with a prefix, by merging the sorted pages of all shards. */
import { BinaryHeap } from '../../../../actors/binary-heap.js';
import type { KeyRecord, Page } from '../../../../actors/kv/entry-commands.js';
import { keyAfter } from '../../../../actors/kv/key-order.js';
import { limit } from '../../../../machines/limits.js';
import { ConclaveError, usage } from '../../../runtime/support/errors.js';
import type { RequestOptions } from '../../../store/clients/base-client.js';
import { keyTextOf, shardsOfPrefix, valueTextOf } from './keys.js';
import { type QueryPorts, queryPage, type Source } from './query.js';

/** Chooses between text and bytes for the values of entries and changes. */
export interface ValueOptions<Bytes extends boolean = false> {
  /**
   * Returns each value as a `Uint8Array`, as `getBytes` does; default false. In text, invalid UTF-8
   * becomes lone surrogates, so writing it back rejects with `USAGE`.
   */
  readonly bytes?: Bytes | undefined;
}

/** The type of a value that was read with these `ValueOptions`. */
export type ReadValue<Bytes extends boolean> = Bytes extends true ? Uint8Array : string;

/** A key with its value. */
export interface Entry<V = string> {
  readonly key: string;
  /** Text, or bytes if it was read with `{ bytes: true }`. */
  readonly value: V;
  /** Increases with each write to this key, and never repeats, even after a delete or a restore. */
  readonly revision: number;
}

/** The options of `Clerk.list`. The timeout applies to each page. */
export interface KeyListOptions<Bytes extends boolean = false>
  extends RequestOptions,
    ValueOptions<Bytes> {
  /** Lists only the keys that start with this text; default: all keys. */
  readonly prefix?: string | undefined;
  /** Lists only the keys after this one. */
  readonly after?: string | undefined;
  /** The most entries to yield; default: no limit. */
  readonly limit?: number | undefined;
}

/** One page of each shard together have about this many keys at most. */
const PAGED_KEYS = limit('kv.listedKeys', 8192, [1, 8]);
/** The first pages have this share of that, and each further page is twice as large. */
const FIRST_PAGE_SHARE = 1 / 8;

/** The progress in one shard. */
interface ShardReader {
  readonly shard: number;
  /** The records that are being merged, and the index of the next one. */
  records: readonly KeyRecord[];
  at: number;
  /** The following page. The server builds it while the caller reads the current one. */
  next: Page | 'unrequested' | 'requested' | 'none';
  /** When the caller last reached the end of a page. The next page's timeout starts then. */
  turnedMs: number;
  pageCount: number;
  /** Cancels the latest query. */
  cancel: () => void;
}

export function entryIn<Bytes extends boolean>(
  record: KeyRecord,
  { bytes }: ValueOptions<Bytes>,
): Entry<ReadValue<Bytes>> {
  // A view would keep its whole page in memory.
  const value = bytes ? new Uint8Array(record.value) : valueTextOf(record.value);
  return {
    key: keyTextOf(record.key),
    value: value as ReadValue<Bytes>,
    revision: record.revision,
  };
}

const nextIn = ({ records, at }: ShardReader): KeyRecord => records[at] as KeyRecord;

export class Listing<Bytes extends boolean = false> implements Source<Entry<ReadValue<Bytes>>> {
  readonly #ports: QueryPorts;
  readonly #prefix: string;
  readonly #format: ValueOptions<Bytes>;
  readonly #onReady: () => void;
  readonly #readers: readonly ShardReader[];
  readonly #ready = new BinaryHeap<ShardReader>((a, b) => nextIn(a).key < nextIn(b).key);
  /** The shards that wait for a page. Any of them could have the next key. */
  readonly #waiting: Set<ShardReader>;
  #keysLeft: number;
  #error: ConclaveError | undefined;

  constructor(ports: QueryPorts, range: KeyListOptions<Bytes>, onReady: () => void) {
    const { prefix = '', after, limit: keysMax = Infinity } = range;
    if (!(keysMax >= 0 && Math.floor(keysMax) === keysMax)) {
      throw usage(`limit must be a non-negative integer, not ${keysMax}`);
    }
    this.#ports = ports;
    this.#prefix = prefix;
    this.#format = range;
    this.#onReady = onReady;
    this.#keysLeft = keysMax;
    this.#readers = shardsOfPrefix(prefix, ports.router.shards).map((shard) => ({
      shard,
      records: [],
      at: 0,
      next: 'unrequested',
      turnedMs: 0,
      pageCount: 0,
      cancel: () => {},
    }));
    this.#waiting = new Set(this.#readers);
    for (const reader of this.#readers) this.#fetch(reader, after);
  }

  get isDone(): boolean {
    return this.#keysLeft === 0 || this.#openCount === 0;
  }

  take(): Entry<ReadValue<Bytes>> | undefined {
    if (this.isDone) return undefined;
    if (this.#error !== undefined) throw this.#error;
    if (this.#waiting.size > 0) return undefined;
    const reader = this.#ready.pop() as ShardReader;
    const record = nextIn(reader);
    this.#keysLeft--;
    if (++reader.at < reader.records.length) this.#ready.push(reader);
    else if (reader.next !== 'none') this.#turnPage(reader);
    return entryIn(record, this.#format);
  }

  close(): void {
    for (const { cancel } of this.#readers) cancel();
  }

  get #openCount(): number {
    return this.#waiting.size + this.#ready.size;
  }

  /** Continues with the reader's next page, or waits for it. */
  #turnPage(reader: ShardReader): void {
    const { next } = reader;
    this.#waiting.add(reader);
    reader.turnedMs = this.#ports.loop.elapsedMs();
    if (next === 'unrequested') this.#fetch(reader, reader.records.at(-1)?.key);
    else if (typeof next === 'object') {
      this.#waiting.delete(reader);
      reader.records = next.records;
      reader.at = 0;
      reader.next = next.isComplete ? 'none' : 'unrequested';
      if (next.records.length > 0) this.#ready.push(reader);
      const isNeeded = this.#keysLeft > this.#openCount * next.records.length;
      if (!next.isComplete && isNeeded) this.#fetch(reader, next.records.at(-1)?.key);
    }
  }

  #fetch(reader: ShardReader, after: string | undefined, ports = this.#ports): void {
    if (this.#keysLeft === 0) return;
    const pagedKeys = PAGED_KEYS() * Math.min(1, FIRST_PAGE_SHARE * 2 ** reader.pageCount++);
    // Keys are spread unevenly, so a shard is asked for a multiple of its share.
    const share = Math.ceil(Math.min(4 * this.#keysLeft, pagedKeys) / this.#openCount);
    const keysMax = Math.min(this.#keysLeft, share);
    const nextKey = after === undefined ? '' : keyAfter(after);
    const query = { type: 'list', prefix: this.#prefix, nextKey, keysMax } as const;
    reader.next = 'requested';
    const isPrefetch = !this.#waiting.has(reader);
    reader.cancel = queryPage(ports, reader.shard, query, (page) => {
      reader.next = page instanceof ConclaveError ? 'unrequested' : page;
      if (!this.#waiting.has(reader)) return;
      if (!(page instanceof ConclaveError)) this.#turnPage(reader);
      else if (isPrefetch) this.#retryPrefetch(reader, page);
      else this.#error = page;
      this.#onReady();
    });
  }

  /** A prefetch starts early, so it can time out while the caller still has time left. */
  #retryPrefetch(reader: ShardReader, error: ConclaveError): void {
    const { loop, timeoutMs = 0 } = this.#ports;
    const leftMs = reader.turnedMs + timeoutMs - loop.elapsedMs();
    if (leftMs < 1) this.#error = error;
    else this.#fetch(reader, reader.records.at(-1)?.key, { ...this.#ports, timeoutMs: leftMs });
  }
}
