/** Lists the keys with a prefix, by merging the sorted pages of all shards. */
import { BinaryHeap } from '../../../../actors/binary-heap.js';
import type { KeyRecord, Page } from '../../../../actors/kv/entry-commands.js';
import { keyAfter } from '../../../../actors/kv/key-order.js';
import { limit } from '../../../../machines/limits.js';
import { ConclaveError, usage } from '../../../runtime/support/errors.js';
import type { RequestOptions } from '../../../store/clients/base-client.js';
import { keyTextOf, shardsOfPrefix, textOf } from './keys.js';
import { type QueryPorts, queryPage, type Source } from './query.js';

/** A key with its value. */
export interface Entry {
  readonly key: string;
  /** Decoded as UTF-8, which changes a binary value. `Clerk.getBytes` returns the exact bytes. */
  readonly value: string;
  /** Increases with each write to this key, and never repeats, even after a delete or a restore. */
  readonly revision: number;
}

/** The options of `Clerk.list`. The timeout applies to each page. */
export interface KeyListOptions extends RequestOptions {
  /** Lists only the keys that start with this text; default: all keys. */
  readonly prefix?: string | undefined;
  /** Lists only the keys after this one. */
  readonly after?: string | undefined;
  /** The most entries to yield; default: no limit. */
  readonly limit?: number | undefined;
}

/** The pages of all shards together have about this many keys at most. */
const BUFFERED_KEYS = limit('kv.listedKeys', 16_384, [1, 8]);

/** A shard's current page, and the index of its next record. */
interface OpenPage {
  readonly shard: number;
  readonly page: Page;
  at: number;
}

export function entryIn({ key, value, revision }: KeyRecord): Entry {
  return { key: keyTextOf(key), value: textOf(value), revision };
}

const nextIn = ({ page, at }: OpenPage): KeyRecord => page.records[at] as KeyRecord;

export class Listing implements Source<Entry> {
  readonly #ports: QueryPorts;
  readonly #prefix: string;
  readonly #onReady: () => void;
  readonly #pages = new BinaryHeap<OpenPage>((a, b) => nextIn(a).key < nextIn(b).key);
  /** By shard, the function that cancels the latest query. */
  readonly #cancels = new Map<number, () => void>();
  /** Any shard whose page is missing could have the next key. */
  #missingPages = 0;
  #keysLeft: number;
  #error: ConclaveError | undefined;

  constructor(ports: QueryPorts, range: KeyListOptions, onReady: () => void) {
    const { prefix = '', after, limit: keysMax = Infinity } = range;
    if (!(keysMax >= 0 && Math.floor(keysMax) === keysMax)) {
      throw usage(`limit must be a non-negative integer, not ${keysMax}`);
    }
    this.#ports = ports;
    this.#prefix = prefix;
    this.#onReady = onReady;
    this.#keysLeft = keysMax;
    const shards = shardsOfPrefix(prefix, ports.router.shards);
    const nextKey = after === undefined ? '' : keyAfter(after);
    for (const shard of shards) this.#fetch(shard, nextKey, shards.length);
  }

  get isDone(): boolean {
    return this.#keysLeft === 0 || this.#missingPages + this.#pages.size === 0;
  }

  take(): Entry | undefined {
    if (this.#error !== undefined) throw this.#error;
    if (this.#missingPages > 0 || this.isDone) return undefined;
    const open = this.#pages.pop() as OpenPage;
    const { shard, page } = open;
    const record = nextIn(open);
    this.#keysLeft--;
    if (++open.at < page.records.length) this.#pages.push(open);
    else if (!page.isComplete) this.#fetch(shard, keyAfter(record.key), this.#pages.size + 1);
    return entryIn(record);
  }

  close(): void {
    for (const cancel of this.#cancels.values()) cancel();
  }

  #fetch(shard: number, nextKey: string, openShards: number): void {
    if (this.#keysLeft === 0) return;
    // Keys are spread unevenly, so a shard is asked for a multiple of its share.
    const share = Math.ceil(Math.min(4 * this.#keysLeft, BUFFERED_KEYS()) / openShards);
    const keysMax = Math.min(this.#keysLeft, share);
    const query = { type: 'list', prefix: this.#prefix, nextKey, keysMax } as const;
    this.#missingPages++;
    const cancel = queryPage(this.#ports, shard, query, (page) => {
      if (page instanceof ConclaveError) this.#error = page;
      else {
        this.#missingPages--;
        if (page.records.length > 0) this.#pages.push({ shard, page, at: 0 });
      }
      this.#onReady();
    });
    this.#cancels.set(shard, cancel);
  }
}
