/**
 * The keys of a shard, with their versions, revisions, deadlines and recent changes.
 *
 * Replicas upgrade at different log positions, and a snapshot below cluster version 4 has no
 * revisions. A shard therefore counts revisions only from its first command that needs them, which
 * is at the same position on every replica. The keys that exist by then share one revision.
 */
import type { ByteReader, ByteWriter } from '../codec/bytes.js';
import type { ApplyContext, MemoryUse } from '../rsm/state-machine.js';
import { ChangeLog } from './change-log.js';
import { DeadlineQueue, endOf } from './deadline-queue.js';
import { type KeyRecord, NO_VALUE } from './entry-commands.js';
import { contentOf, type Item, ItemTable, type KeyedItem } from './item-table.js';
import { RevisionCounter } from './revision-counter.js';
import type { TransactionIndex } from './transaction-index.js';

const DEADLINE_HEAP_BYTES = 100;
/** Dropping a block of the change log takes about as long as deleting this many keys. */
const KEYS_PER_BLOCK = 64;

/** `start` is the revision of the first change of the transaction; see `transactionMark`. */
type ChangeListener = (change: KeyRecord, start: number) => void;

export class KeyStore {
  /** Other classes only read the table. */
  readonly items = new ItemTable();
  log = new ChangeLog();
  /**
   * The versions of a new key start above this number. A restore from a backup raises it, and with
   * `hasUniqueVersions` so does each deletion. One number serves all keys, so a deleted key leaves
   * nothing behind.
   */
  versionFloor = 0;
  /** Set by the command `UNIQUE_VERSIONS`. Earlier entries reuse the versions of deleted keys. */
  hasUniqueVersions = false;
  /** Undefined until `startRevisions`. */
  revisions: RevisionCounter | undefined;
  /** Undefined until a watcher asks for transactions. */
  transactions: TransactionIndex | undefined;
  /** The first revision of the transaction that is being applied, if there is an index. */
  #transactionStart: number | undefined;
  /** The revision of the items that are older than the counter. A snapshot stores it in each. */
  #firstRevision = 0;
  readonly #onChange: ChangeListener;
  #deadlines = new DeadlineQueue();
  /** The log time of the current command. */
  #timeMicros = 0;

  constructor(onChange: ChangeListener) {
    this.#onChange = onChange;
  }

  /** When the next key expires, or Infinity. */
  get dueMicros(): number {
    return this.#deadlines.dueMicros;
  }

  /** The change log's normal size does not count, because deleting keys would not reduce it. */
  get memoryUse(): MemoryUse {
    const { keys, heapBytes, bufferBytes } = this.items.use;
    return {
      keys,
      heapBytes: heapBytes + DEADLINE_HEAP_BYTES * this.#deadlines.size,
      bufferBytes: bufferBytes + this.log.burstBytes,
    };
  }

  /** The shard's latest revision, or 0 before `startRevisions`. */
  get revision(): number {
    return this.revisions?.latest ?? 0;
  }

  /** Returns 0 for a missing key. */
  revisionOf(item: Item | undefined): number {
    return item === undefined ? 0 : item.revision || this.#firstRevision;
  }

  /** Has no effect if the shard already counts revisions. */
  startRevisions(context: ApplyContext): void {
    if (this.revisions !== undefined) return;
    this.revisions = new RevisionCounter({ latest: this.versionFloor + 1 });
    this.revisions.startEpoch(context);
    this.#firstRevision = this.revision;
  }

  /** Sets the time, and deletes up to `keysMax` expired keys. Call this before every command. */
  sweep(context: ApplyContext, keysMax: number): void {
    const { timeMicros } = context;
    if (this.revisions?.isEpochDue) this.revisions.startEpoch(context);
    this.#timeMicros = timeMicros;
    this.log.expire(timeMicros, keysMax / KEYS_PER_BLOCK);
    for (let left = keysMax; left > 0 && this.dueMicros <= timeMicros; left--) {
      this.delete(this.#deadlines.firstName);
    }
  }

  /** Call this before a command uses a key, because `sweep` may not have reached it. */
  deleteIfExpired(key: string): void {
    if (this.dueMicros > this.#timeMicros) return;
    if (isExpired(this.items.get(key), this.#timeMicros)) this.delete(key);
  }

  /** Replaces the value and the deadline. With a `ttlMicros` of 0, the key does not expire. */
  put(key: string, value: Uint8Array, ttlMicros = 0): Item {
    this.log.values?.beforeReplace(key, this.#timeMicros);
    const item = this.items.put(key, value);
    this.#setDeadline(key, item, ttlMicros && endOf(this.#timeMicros, ttlMicros));
    return this.#written(key, item, value);
  }

  /** Replaces only the value. A new key does not expire. */
  putKeepingTtl(key: string, value: Uint8Array): Item {
    this.log.values?.beforeReplace(key, this.#timeMicros);
    return this.#written(key, this.items.put(key, value), value);
  }

  /** Keeps the key's deadline. */
  append(key: string, value: Uint8Array): Item {
    const item = this.items.append(key, value);
    return this.#written(key, item, contentOf(item), item.revision);
  }

  delete(key: string): boolean {
    const item = this.items.get(key);
    if (item === undefined) return false;
    if (this.hasUniqueVersions) this.versionFloor = Math.max(this.versionFloor, item.version);
    this.#deadlines.remove(item.deadline);
    this.log.values?.beforeReplace(key, this.#timeMicros);
    this.items.delete(key);
    this.record(key, undefined);
    return true;
  }

  /** Never shortens the key's life. Returns false if the key was written or deleted since. */
  renew(key: string, revision: number, ttlMicros: number): boolean {
    const item = this.items.get(key);
    if (item?.revision !== revision || item.deadline === undefined) return false;
    const untilMicros = Math.max(item.deadline.untilMicros, endOf(this.#timeMicros, ttlMicros));
    this.#setDeadline(key, this.items.edit(key), untilMicros);
    return true;
  }

  /** Runs `write` as one transaction. Returns the revision of its last change, or 0 for none. */
  transact(write: () => void): number {
    const first = this.revision + 1;
    this.#transactionStart = this.transactions && first;
    write();
    this.#transactionStart = undefined;
    const last = this.revision;
    if (last > first) this.transactions?.add(first, last, Math.max(...this.log.dropped.revisions));
    return last < first ? 0 : last;
  }

  /**
   * Gives the next revision to a change. `value` is undefined for a delete. For an append,
   * `previous` is the key's previous revision.
   */
  record(key: string, value: Uint8Array | undefined, previous?: number): void {
    if (this.revisions !== undefined) this.revisions.latest++;
    if (this.log.id === 0) return;
    const type = value === undefined ? 'delete' : 'put';
    const change = { type, key, revision: this.revision, value: value ?? NO_VALUE } as const;
    this.log.add(change, this.#timeMicros, previous);
    this.#onChange(change, this.#transactionStart ?? change.revision);
  }

  /** Turns a record of the log into a put or a delete. Returns undefined if its value is gone. */
  changeOf(record: KeyRecord): KeyRecord | undefined {
    if (record.type !== 'barePut' && record.type !== 'sharedPut') return record;
    const item = this.items.get(record.key);
    if (item?.revision === record.revision)
      return { ...record, type: 'put', value: contentOf(item) };
    const value = record.type === 'sharedPut' ? this.log.values?.resolve(record, item) : undefined;
    return value && { ...record, type: 'put', value };
  }

  /** See `StateMachine.raiseVersions`. The history ends, so all earlier cursors are refused. */
  raiseVersions(floor: number): void {
    this.versionFloor = Math.max(this.versionFloor, floor);
    const latest = Math.max(this.versionFloor, this.revision) + 1;
    this.revisions &&= new RevisionCounter({ latest });
    this.log = new ChangeLog();
    this.transactions = undefined;
    for (const [key] of this.items.freeze()) {
      const item = this.items.edit(key);
      item.version = Math.max(item.version, floor) + 1;
      item.revision = this.revision;
    }
  }

  clear(): void {
    this.items.clear();
    this.#deadlines = new DeadlineQueue();
  }

  /** Returns the function that writes an item of a snapshot that starts now. */
  itemWriter(): (writer: ByteWriter, item: KeyedItem) => void {
    const countsRevisions = this.revisions !== undefined;
    return (writer, [key, item]) => {
      writer.byteString(key).number(item.version).bytes(contentOf(item));
      if (!countsRevisions) return;
      writer.number(this.revisionOf(item)).number(item.deadline?.untilMicros ?? 0);
    };
  }

  readItem(reader: ByteReader): void {
    const key = reader.byteString();
    const version = reader.count();
    const value = reader.bytes();
    const revision = this.revisions === undefined ? 0 : reader.count();
    const untilMicros = this.revisions === undefined ? 0 : reader.count();
    const item = this.items.put(key, value);
    item.version = version;
    item.revision = revision;
    this.#setDeadline(key, item, untilMicros);
  }

  #written(key: string, item: Item, value: Uint8Array, previous?: number): Item {
    this.record(key, value, previous);
    item.version = (item.version || this.versionFloor) + 1;
    item.revision = this.revision;
    return item;
  }

  #setDeadline(key: string, item: Item, untilMicros: number): void {
    this.#deadlines.remove(item.deadline);
    item.deadline = untilMicros === 0 ? undefined : this.#deadlines.add(key, untilMicros);
  }
}

/** A query that finds an expired item waits for the log entry that deletes it. */
export function isExpired(item: Item | undefined, nowMicros: number): boolean {
  return item?.deadline !== undefined && item.deadline.untilMicros <= nowMicros;
}
