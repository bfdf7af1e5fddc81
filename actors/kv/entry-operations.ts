/** Executes the operations of `entry-commands.ts` on the keys of one shard. */
import { limit } from '../../machines/limits.js';
import { ByteWriter, briefBytes } from '../codec/bytes.js';
import type { ApplyContext } from '../rsm/state-machine.js';
import { RESULT_BYTES_MAX } from '../rsm/wire.js';
import { ChangeLog } from './change-log.js';
import {
  CHANGES_DROPPED,
  encodeShortageResult,
  type Holder,
  NO_KEY,
  NOT_A_COMMAND,
  NOT_HELD,
  NOT_STARTED,
  OK,
  OTHER_HISTORY,
  VALUE_TOO_LARGE,
  WRONG_VERSION,
} from './commands.js';
import {
  type AtomicOperation,
  addsData,
  type ChangesQuery,
  COMMIT,
  type Commit,
  type EntryOperation,
  HISTORY_BYTES_MAX,
  type KeyRecord,
  keysOf,
  locksOf,
  type OperationOf,
  PAGE,
  recordBytes,
  transactionMark,
  withoutValue,
} from './entry-commands.js';
import { contentOf, type Item } from './item-table.js';
import { isCovered, isWatched, LOCK_MARK, lockNameIn } from './key-order.js';
import { isExpired, type KeyStore } from './key-store.js';
import type { Locks } from './locks.js';
import { LoggedValues } from './logged-values.js';
import { TransactionIndex } from './transaction-index.js';
import type { ShardObserver } from './watch-publisher.js';

/** A query returns about this many bytes of changes and of entries, which keeps turns short. */
const PAGE_BYTES = limit('kv.pageBytes', 512 * 1024, [1, 128]);
/** It also examines at most this many records. */
const PAGE_RECORDS = limit('kv.pageRecords', 4096, [1, 4]);
/** A watcher lists all shards at once, so each page has only this share of the records. */
const WATCHED_ENTRIES_SHARE = 1 / 8;
const PAGE_HEAD_BYTES = 18;

/** The value that watchers see for a lock: the token, a space, and the owner. */
export function holderValue({ token, owner }: Holder): Uint8Array {
  return new TextEncoder().encode(`${token} ${owner}`);
}

export class EntryOperations {
  readonly #keys: KeyStore;
  readonly #locks: Locks;
  readonly #observer: ShardObserver | undefined;

  constructor(keys: KeyStore, locks: Locks, observer: ShardObserver | undefined) {
    this.#keys = keys;
    this.#locks = locks;
    this.#observer = observer;
  }

  apply(command: EntryOperation, context: ApplyContext): Uint8Array {
    const { shortage } = context;
    const keys = this.#keys;
    if (shortage !== undefined && addsData(command)) return encodeShortageResult(shortage.resource);
    keys.startRevisions(context);
    for (const key of keysOf(command)) keys.deleteIfExpired(key);
    switch (command.type) {
      case 'start':
      case 'startWatch':
        this.#startLog(command);
        return Uint8Array.of(OK);
      case 'put': {
        const { version, revision } = keys.put(command.key, command.value, command.ttlMicros);
        return new ByteWriter(17).u8(OK).number(version).number(revision).finish();
      }
      case 'renew': {
        const isHeld = keys.renew(command.key, command.revision, command.ttlMicros);
        return Uint8Array.of(isHeld ? OK : NOT_HELD);
      }
      case 'atomic':
        return Uint8Array.of(this.#atomic(command, context) ? OK : WRONG_VERSION);
      case 'transaction': {
        const commit = this.#atomic(command, context);
        if (commit === undefined) return Uint8Array.of(WRONG_VERSION);
        const writer = new ByteWriter(13 + 16 * commit.puts.length).u8(OK);
        COMMIT.write(writer, commit);
        return writer.finish();
      }
      default:
        return Uint8Array.of(NOT_A_COMMAND);
    }
  }

  /** Returns undefined if the query must wait for an expiry; see `StateMachine.read`. */
  read(query: EntryOperation, nowMicros: number): Uint8Array | undefined {
    if (query.type === 'ttl') return this.#ttl(query.key, nowMicros);
    const { revisions, log, revision, transactions } = this.#keys;
    if (query.type === 'transactions' && !transactions) return Uint8Array.of(NOT_STARTED);
    const needsLog = query.type === 'changes' || query.type === 'subscribe';
    if (revisions === undefined || (needsLog && log.id === 0)) return Uint8Array.of(NOT_STARTED);
    // A watcher that has seen lost writes checks its position only if it gets a higher revision.
    if (query.type === 'subscribe' && revisions.isEpochDue) return Uint8Array.of(NOT_STARTED);
    const page = new PageBuilder(log.id, revision, nowMicros);
    switch (query.type) {
      case 'get':
        return this.#get(query.keys, page);
      case 'list':
        return this.#list(query, page);
      case 'changes':
      case 'transactions':
        return this.#changes(query, page);
      case 'changedKeys':
        return this.#changedKeys(query, page);
      case 'subscribe':
        // A watcher that was already running when the log was converted may send no other query.
        if (log.values?.isConverted && !query.prefixes.every((it) => log.values?.covers(it))) {
          return Uint8Array.of(NOT_STARTED);
        }
        this.#observer?.subscribe(query, { history: log.id, revision });
        return page.finish();
      default:
        return Uint8Array.of(NOT_A_COMMAND);
    }
  }

  #startLog(command: OperationOf<'start' | 'startWatch'>): void {
    const keys = this.#keys;
    const isNew = keys.log.id === 0;
    const bytesMax = Math.min(command.historyBytes, HISTORY_BYTES_MAX());
    if (isNew) keys.log = new ChangeLog({ id: command.history, bytesMax });
    const { log, items, revision } = keys;
    if (log.id === 0) return;
    // An entry of cluster version 4 names no prefixes, so its watcher needs all values.
    if (command.type === 'start') {
      if (command.history !== 0) log.values?.watched.add('');
      return;
    }
    log.values ??= new LoggedValues(log, items, { watchedPrefixes: [], isConverted: !isNew });
    for (const prefix of command.prefixes) log.values.watched.add(prefix);
    if (command.needsIndex)
      keys.transactions ??= new TransactionIndex({ since: revision, ranges: [] });
  }

  /** Returns undefined if a check fails. */
  #atomic(command: AtomicOperation, { timeMicros }: ApplyContext): Commit | undefined {
    const keys = this.#keys;
    for (const { name, token } of locksOf(command)) {
      if (this.#locks.holder(name, timeMicros)?.token !== token) return undefined;
    }
    for (const { key, revision } of command.checks) {
      if (keys.revisionOf(keys.items.get(key)) !== revision) return undefined;
    }
    const puts: Commit['puts'][number][] = [];
    const last = keys.transact(() => {
      for (const put of command.puts) {
        const { version, revision } =
          'keepsTtl' in put && put.keepsTtl
            ? keys.putKeepingTtl(put.key, put.value)
            : keys.put(put.key, put.value, put.ttlMicros);
        puts.push({ version, revision });
      }
      for (const key of command.deletes) keys.delete(key);
    });
    return { revision: last, puts };
  }

  #ttl(key: string, nowMicros: number): Uint8Array | undefined {
    const item = this.#keys.items.get(key);
    if (item === undefined) return Uint8Array.of(NO_KEY);
    if (isExpired(item, nowMicros)) return undefined;
    const leftMicros = (item.deadline?.untilMicros ?? Infinity) - nowMicros;
    return new ByteWriter(9).u8(OK).number(leftMicros).finish();
  }

  /** The page leaves out the missing keys. */
  #get(keys: readonly string[], page: PageBuilder): Uint8Array | undefined {
    for (const key of keys) {
      const item = this.#keys.items.get(key);
      if (item !== undefined) page.add(this.#entryOf(key, item), item);
    }
    const isTooLarge = page.records.length > 1 && page.sizeBytes > RESULT_BYTES_MAX;
    return isTooLarge ? Uint8Array.of(VALUE_TOO_LARGE) : page.finish();
  }

  #list(range: Omit<OperationOf<'list'>, 'type'>, page: PageBuilder): Uint8Array | undefined {
    const { prefix, nextKey, keysMax } = range;
    const isBeforePrefix = nextKey < prefix;
    this.#keys.items.scan(isBeforePrefix ? prefix : nextKey, (key, item) => {
      if (!key.startsWith(prefix)) return false;
      const entry = this.#entryOf(key, item);
      page.isComplete = page.records.length < keysMax && page.examine(recordBytes(entry));
      if (page.isComplete) page.add(entry, item);
      return page.isComplete;
    });
    return page.finish();
  }

  /**
   * First brings the keys that the watcher has seen up to date, and then continues its listing.
   * The listing thus needs no snapshot, and the watcher sees no write twice.
   */
  #changes({ type, prefix, position }: ChangesQuery, page: PageBuilder): Uint8Array | undefined {
    if (type === 'transactions') page.transactions = this.#keys.transactions;
    const { log, revision, revisions } = this.#keys;
    if (log.values?.covers(prefix) === false) return Uint8Array.of(NOT_STARTED);
    const { history, isListing, nextKey } = position;
    const after = history === 0 ? revision : position.revision;
    if ((history !== 0 && history !== log.id) || !revisions?.isInHistory(after)) {
      return Uint8Array.of(OTHER_HISTORY);
    }
    if (log.dropped.mayHaveChanged(prefix, after)) return Uint8Array.of(CHANGES_DROPPED);
    for (const record of log.matching(after, prefix, page.examineChange)) {
      if (!isWatched(record.key, prefix) || (isListing && record.key >= nextKey)) {
        if (page.examineChange(record.revision)) continue;
        break;
      }
      const change = this.#keys.changeOf(record);
      if (change === undefined || change.revision <= (page.transactions?.since ?? 0)) {
        return Uint8Array.of(CHANGES_DROPPED);
      }
      if (!page.examineChange(change.revision, recordBytes(change))) break;
      page.addChange(change);
    }
    if (!isListing || !page.isComplete) return page.finish();
    page.beginEntries();
    const lockName = lockNameIn(prefix);
    const keysMax = page.records.length + WATCHED_ENTRIES_SHARE * PAGE_RECORDS();
    if (lockName === undefined) return this.#list({ prefix, nextKey, keysMax }, page);
    const holder = nextKey > prefix ? undefined : this.#locks.holder(lockName, 0);
    if (holder === undefined) return page.finish();
    page.add({ type: 'entry', key: prefix, revision, value: holderValue(holder) });
    return holder.untilMicros <= page.nowMicros ? undefined : page.finish();
  }

  #changedKeys(query: OperationOf<'changedKeys'>, page: PageBuilder): Uint8Array | undefined {
    const { prefixes, history, revision } = query;
    const { log, revisions } = this.#keys;
    if (history !== log.id || !revisions?.isInHistory(revision))
      return Uint8Array.of(OTHER_HISTORY);
    // Unlike the empty prefix of a watch, that of a cover includes the locks.
    const watched = prefixes[0] === '' ? ['', LOCK_MARK] : prefixes;
    if (watched.some((prefix) => log.dropped.mayHaveChanged(prefix, revision))) {
      return Uint8Array.of(CHANGES_DROPPED);
    }
    for (const record of log.matching(revision, '', page.examineChange)) {
      const bare = withoutValue(record);
      if (!page.examineChange(bare.revision, recordBytes(bare))) break;
      if (isCovered(bare.key, prefixes)) page.add(bare);
    }
    return page.finish();
  }

  #entryOf(key: string, item: Item): KeyRecord {
    return { type: 'entry', key, revision: this.#keys.revisionOf(item), value: contentOf(item) };
  }
}

class PageBuilder {
  readonly history: number;
  readonly nowMicros: number;
  readonly records: KeyRecord[] = [];
  revision: number;
  isComplete = true;
  /** If set, the page marks transactions, and does not split the watched changes of one. */
  transactions: TransactionIndex | undefined;
  sizeBytes = PAGE_HEAD_BYTES;
  #examinedBytes = 0;
  #examinedCount = 0;
  #hasExpiredKey = false;

  constructor(history: number, revision: number, nowMicros: number) {
    this.history = history;
    this.revision = revision;
    this.nowMicros = nowMicros;
  }

  /**
   * Counts a record toward the limits, with a size of 0 if the page skips it. Returns false if the
   * record belongs to the next page. The first change and the first entry may exceed `PAGE_BYTES`.
   */
  examine(sizeBytes: number): boolean {
    if (++this.#examinedCount > PAGE_RECORDS()) return false;
    const isFirst = this.#examinedBytes === 0;
    this.#examinedBytes += sizeBytes;
    if (sizeBytes === 0 || this.#examinedBytes <= PAGE_BYTES()) return true;
    return isFirst && (this.records.length === 0 || this.sizeBytes + sizeBytes <= RESULT_BYTES_MAX);
  }

  /** Entries have their own limits. Otherwise a large one would never fit in a busy shard. */
  beginEntries(): void {
    this.#examinedBytes = 0;
    this.#examinedCount = 0;
  }

  /**
   * Like `examine`, but also ends the page before a change that belongs to the next one. The page
   * exceeds its limits only to finish a transaction of which it already has a change.
   */
  readonly examineChange = (revision: number, sizeBytes = 0): boolean => {
    this.isComplete =
      this.examine(sizeBytes) || this.#startOf(revision) <= (this.records.at(-1)?.revision ?? 0);
    if (!this.isComplete) this.revision = revision - 1;
    return this.isComplete;
  };

  addChange(change: KeyRecord): void {
    const start = this.#startOf(change.revision);
    if (start < change.revision) this.add(transactionMark(start));
    this.add(change);
  }

  #startOf(revision: number): number {
    return this.transactions?.startOf(revision) ?? revision;
  }

  add(record: KeyRecord, item?: Item): void {
    this.records.push(record);
    this.sizeBytes += recordBytes(record);
    this.#hasExpiredKey ||= isExpired(item, this.nowMicros);
  }

  finish(): Uint8Array | undefined {
    if (this.#hasExpiredKey) return undefined;
    const writer = new ByteWriter(briefBytes(this.sizeBytes)).u8(OK);
    PAGE.write(writer, this);
    return writer.finish();
  }
}
