/**
 * One Redis database of one shard (see `databases.ts`): keys with their values, versions and expiry
 * times, plus client sessions. It contains no command logic. Times are log times. Commands treat an
 * expired key as absent even before it has been deleted.
 *
 * A key's version increases by one with every change, including a change of its expiry. A version
 * is never reused for a key, even after deletion. For each hash bucket the keyspace remembers the
 * highest deleted version, called its floor, and a new key continues from there. Comparing versions
 * therefore always reveals a change.
 */
import { type ByteReader, ByteWriter } from '../../../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../../../actors/codec/fields.js';
import { closing } from '../../../../../actors/rsm/closing.js';
import type { MemoryUse } from '../../../../../actors/rsm/state-machine.js';
import { bucketOf } from '../../../../../actors/shards/slots.js';
import { limit } from '../../../../../machines/limits.js';
import { EVENT, type KeyEvents, NO_LISTENERS } from '../key-events.js';
import { ExpiryQueue } from './expiry-queue.js';
import { type Item, type ItemState, NEVER } from './item.js';
import { ItemTable } from './item-table.js';
import type { HashSeed } from './key-hash.js';
import {
  type KeptReply,
  SessionTable,
  type SessionTableOptions,
  writeSession,
} from './session-table.js';
import type { WarmMemory } from './warm-memory.js';

export interface KeyspaceOptions extends SessionTableOptions {
  /** The approximate size of a snapshot chunk. Default: 64 KiB. */
  readonly chunkBytes?: number;
  /** A random seed that is private to this replica; see `key-hash.ts`. */
  readonly hashSeed?: HashSeed;
  /** Pre-faulted memory for large values. */
  readonly warm?: WarmMemory;
  /** Receives the `new` and `expired` key events. */
  readonly events?: KeyEvents | undefined;
}

const CHUNK_BYTES = limit('redis.chunkBytes', 64 * 1024, [16, 512]);
/** In a snapshot, a value above this size is split into chunks of `PIECE_BYTES`. */
const WHOLE_BYTES_MAX = limit('redis.wholeValueBytes', 1024 * 1024, [1, 64]);
const PIECE_BYTES = limit('redis.valuePieceBytes', 256 * 1024, [16, 512]);
/** The overhead of an item in a snapshot, excluding its key and value. */
const ITEM_BYTES = 33;
/** The approximate additional memory per item, for the two indexes. */
const INDEX_BYTES = 12;
/** The bytes that a key adds to `memoryUse`, excluding its name and value. */
export const KEY_OVERHEAD_BYTES = ITEM_BYTES + INDEX_BYTES;

/** When more keys than this are deleted at once, one global floor replaces the per-bucket ones. */
const FLOORS_MAX = limit('redis.floors', 10_000, [0, 4]);

const SNAPSHOT_VERSION = 1;
/** The record kinds of a snapshot. */
const HEAD = 1;
const FLOOR = 2;
const ITEM = 3;
const SESSION = 4;
const LIFT = 5;
/** From cluster version 8: see `SessionTable.storesDigests`. */
const STORES_DIGESTS = 6;
/** From cluster version 8: the digest of a command, and then the fields of `SESSION`. */
const SESSION_WITH_DIGEST = 7;
/** Record kinds from this number upwards are reserved for the enclosing snapshot. */
export const PARTS = 32;

export class Keyspace {
  sessions: SessionTable;
  readonly #table: ItemTable;
  #expiring: ExpiryQueue;
  readonly #chunkBytes: number;
  readonly #events: KeyEvents;
  /** The highest deleted version in each hash bucket. */
  #floors = new Map<number, number>();
  /** The global floor: the highest version at the last bulk deletion. It applies to every key. */
  #floor = 0;
  #versionMax = 0;
  /** Added to every stored version, so that `SWAPDB` can raise all versions at once. */
  #lift = 0;
  /** The database index. */
  index = 0;
  /** The total size of all items, as encoded in a snapshot. */
  #sizeBytes = 0;

  constructor(options: KeyspaceOptions = {}) {
    const { chunkBytes = CHUNK_BYTES(), hashSeed, warm } = options;
    this.#chunkBytes = chunkBytes;
    this.#events = options.events ?? NO_LISTENERS;
    const moved = (item: Item): void => this.#expiring.moved(item);
    this.#table = new ItemTable({ hashSeed, moved, warm });
    this.#expiring = new ExpiryQueue(this.#table);
    this.sessions = new SessionTable(options);
  }

  /** The number of keys, including expired ones that have not been deleted yet. */
  get size(): number {
    return this.#table.size;
  }

  get expiringCount(): number {
    return this.#expiring.size;
  }

  /** The approximate size of all keys, values and their metadata. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** The memory used by keys and values, and by the replies stored in sessions. */
  get memoryUse(): MemoryUse {
    const keys = this.#table.size;
    const dataBytes = this.#sizeBytes + INDEX_BYTES * keys;
    return { keys, heapBytes: 0, bufferBytes: dataBytes + this.sessions.replyBytes };
  }

  /** True if nothing has ever been written to this keyspace, whose versions began at `first`. */
  isBlank(first: number): boolean {
    return this.#versionMax === first && this.#floor === first && this.sessions.size === 0;
  }

  /** Makes the version of every key, present or future, exceed `floor`. */
  raiseVersions(floor: number): void {
    const by = Math.max(0, floor - this.#lift);
    this.#lift += by;
    this.#floor += by;
    this.#versionMax += by;
    for (const [bucket, version] of this.#floors) this.#floors.set(bucket, version + by);
  }

  versionOf(item: Item): number {
    return item.version + this.#lift;
  }

  /** Commands read an expiry time here, because `WholeStore` converts it between shards' clocks. */
  expiryOf(item: Item): number {
    return item.expiresMs;
  }

  /** Returns the item for a key, even if it has expired. */
  get(key: Uint8Array): Item | undefined {
    return this.#table.get(key);
  }

  /** Counts the keys that expired before `nowMs` but have not been deleted yet. */
  overdueCount(nowMs: number): number {
    const next = this.#expiring.next();
    if (next === undefined || next.expiresMs >= nowMs) return 0;
    return this.#expiring.countBefore(nowMs);
  }

  /** The earliest expiry time of any key, in milliseconds. */
  get nextExpiryMs(): number | undefined {
    return this.#expiring.next()?.expiresMs;
  }

  /**
   * Returns a number for `WATCH` that changes whenever the key changes. For an existing key, this
   * is its version. For a missing key, it is a negative number that differs after each deletion.
   */
  watchVersion(key: Uint8Array, nowMs: number): number {
    const item = this.#table.get(key);
    if (item === undefined) return -1 - this.#floorOf(key);
    if (item.expiresMs >= nowMs) return this.versionOf(item);
    return -1 - Math.max(this.versionOf(item), this.#floorOf(key));
  }

  items(): Iterable<Item> {
    return this.#table.items();
  }

  /** Yields the items after a `SCAN` cursor, or all items for cursor 0. See `ItemTable.before`. */
  scan(cursor: number): Iterable<Item> {
    return this.#table.before(cursor === 0 ? this.#table.lastCreationNumber + 1 : cursor);
  }

  /** Returns the cursor that resumes a scan after this item. */
  cursorAt({ creationNumber }: Item): number {
    return creationNumber;
  }

  /** See `ItemTable.from`. */
  itemsFrom(random: number): Iterable<Item> {
    return this.#table.from(random);
  }

  /**
   * Sets the value and expiry time of a key, and copies the bytes. Pass `before` to save a lookup
   * if the key's item is already known.
   */
  put(key: Uint8Array, value: Uint8Array, expiresMs: number, before = this.#table.get(key)): Item {
    const item = this.#write(before, key, { expiresMs, length: value.length }, 0);
    item.setValue(value);
    return item;
  }

  /**
   * Allocates a zero-filled value, which the caller then writes with `overwrite`. The unwritten
   * bytes are replicated state too, so they must not depend on the previous contents of this
   * replica's memory.
   */
  reserve(key: Uint8Array, length: number, expiresMs: number): void {
    const before = this.#table.get(key);
    const item = this.#write(before, key, { expiresMs, length }, 0);
    // A new large record is already zeroed. Filling it would fault in all its pages at once.
    if (before !== undefined || !item.isLarge) item.value.fill(0);
  }

  /** Writes bytes at `offset`. If that is past the end of the value, the gap is zero-filled. */
  overwrite(key: Uint8Array, offset: number, bytes: Uint8Array): Item {
    const before = this.#table.get(key);
    const kept = before?.length ?? 0;
    const length = Math.max(kept, offset + bytes.length);
    const item = this.#write(before, key, { expiresMs: before?.expiresMs ?? NEVER, length }, kept);
    const { value } = item;
    if (offset > kept) value.fill(0, kept, offset);
    value.set(bytes, offset);
    return item;
  }

  /** Sets the expiry time. `NEVER` removes it. */
  expire(item: Item, expiresMs: number): void {
    const { length } = item;
    this.#write(item, item.key, { expiresMs, length }, length);
  }

  /** Deletes an item. Other items may move, so the caller must look them up again. */
  remove(item: Item): void {
    this.#raiseFloor(item);
    this.#sizeBytes -= item.length + item.keyLength + ITEM_BYTES;
    this.#expiring.removed(item);
    this.#table.delete(item);
  }

  /** Deletes an expired item and emits the `expired` event. */
  removeExpired(item: Item): void {
    this.#emit(EVENT.expired, 'expired', item.key);
    this.remove(item);
  }

  /** Deletes all keys but keeps the sessions. */
  flush(): void {
    this.#raiseFloors();
    this.#table.clear();
    this.#expiring = new ExpiryQueue(this.#table);
    this.#sizeBytes = 0;
  }

  /**
   * Implements `SWAPDB` by swapping the roles of two keyspaces. Sessions and version floors stay
   * with the database index. All keys get versions higher than any that either database has used.
   */
  changePlaces(other: Keyspace, nowMs: number): void {
    const versionMax = Math.max(this.#versionMax, other.#versionMax);
    for (const space of [this, other]) {
      // Remove expired keys first. Like any deletion, that raises the minimum version (the floor)
      // from which a key of the same name continues.
      space.sweep(nowMs, Number.POSITIVE_INFINITY);
      space.#raiseFloors();
    }
    for (const space of [this, other]) {
      space.#versionMax += versionMax - space.#lift;
      space.#lift = versionMax;
    }
    [this.index, other.index] = [other.index, this.index];
    [this.sessions, other.sessions] = [other.sessions, this.sessions];
    [this.#floor, other.#floor] = [other.#floor, this.#floor];
    [this.#floors, other.#floors] = [other.#floors, this.#floors];
  }

  /** Deletes up to `countMax` expired keys, expires sessions and compacts memory. */
  sweep(nowMs: number, countMax: number): void {
    this.sessions.sweep(nowMs);
    this.#table.compact();
    for (let count = 0; count < countMax; count++) {
      const item = this.#expiring.next();
      if (item === undefined || item.expiresMs >= nowMs) return;
      this.removeExpired(item);
    }
  }

  /** Returns a point-in-time snapshot. Later changes do not affect the chunks. */
  snapshot(): Iterable<Uint8Array> {
    const head = new ByteWriter(4096).u8(HEAD).u8(SNAPSHOT_VERSION);
    head.number(this.#table.lastCreationNumber).number(this.#floor).number(this.#versionMax);
    head.number(this.sessions.sweptMs);
    if (this.sessions.storesDigests) head.u8(STORES_DIGESTS);
    if (this.#lift > 0) head.u8(LIFT).number(this.#lift);
    for (const [bucket, floor] of this.#floors) head.u8(FLOOR).u32(bucket).number(floor);
    const [sessions, items] = [this.sessions.freeze(), this.#table.freeze()];
    return closing(this.#chunks(head, sessions, items), () => {
      sessions.return();
      items.return();
    });
  }

  *#chunks(
    head: ByteWriter,
    sessions: Iterable<readonly [id: string, kept: KeptReply]>,
    items: Iterable<Item>,
  ): Generator<Uint8Array, void, Uint8Array | undefined> {
    let writer = head;
    for (const [id, kept] of sessions) {
      if (kept.digest === undefined) writer.u8(SESSION);
      else writer.u8(SESSION_WITH_DIGEST).u32(kept.digest);
      writeSession(writer, id, kept);
      if (writer.sizeBytes < this.#chunkBytes) continue;
      const free = yield writer.finishInPlace();
      writer = ByteWriter.in(free, 1.25 * this.#chunkBytes);
    }
    for (const item of items) {
      writer.u8(ITEM).bytes(item.key).number(item.creationNumber).number(item.version);
      writer.number(item.expiresMs);
      const { value } = item;
      const rest = value.length <= WHOLE_BYTES_MAX() ? undefined : writer.u32(value.length);
      if (rest === undefined) writer.bytes(value);
      // Split a large value, because copying it at once would block the thread for too long.
      else
        for (let at = 0; at < value.length; at += PIECE_BYTES()) {
          writer.raw(value.subarray(at, at + PIECE_BYTES()));
          const free = yield writer.finishInPlace();
          writer = ByteWriter.in(free, 1.25 * PIECE_BYTES());
        }
      if (writer.sizeBytes < this.#chunkBytes) continue;
      const free = yield writer.finishInPlace();
      writer = ByteWriter.in(free, 1.25 * this.#chunkBytes);
    }
    if (writer.sizeBytes > 0) yield writer.finish();
  }

  /** Loads one snapshot record, whose kind has already been read. Its key must not exist yet. */
  loadPart(kind: number, reader: ByteReader): void {
    switch (kind) {
      case HEAD: {
        const version = reader.u8();
        if (version !== SNAPSHOT_VERSION) {
          throw new MalformedMessage(`a snapshot of version ${version}`);
        }
        this.#table.skipCreationNumbersTo(reader.count());
        this.#floor = reader.count();
        this.#versionMax = reader.count();
        this.sessions.sweptMs = reader.number();
        return;
      }
      case LIFT:
        this.#lift = reader.count();
        return;
      case FLOOR:
        this.#floors.set(reader.u32(), reader.count());
        return;
      case SESSION:
        this.sessions.load(reader);
        return;
      case SESSION_WITH_DIGEST:
        this.sessions.load(reader, { digest: reader.u32() });
        return;
      case STORES_DIGESTS:
        this.sessions.storesDigests = true;
        return;
      case ITEM:
        this.#loadItem(reader);
        return;
      default:
        throw new MalformedMessage(`a part of a snapshot of kind ${kind}`);
    }
  }

  /** Reads all fields before adding the item, because a truncated record is retried later. */
  #loadItem(reader: ByteReader): void {
    const [key, creationNumber, version] = [reader.bytes(), reader.count(), reader.count()];
    const expiresMs = reader.number();
    const value = reader.bytes();
    const item = this.#table.add(key, { version, expiresMs, length: value.length }, creationNumber);
    item.setValue(value);
    this.#sizeBytes += key.length + value.length + ITEM_BYTES;
    this.#expiring.changed(item, NEVER);
  }

  /**
   * Creates or updates an item with the next version. The first `kept` bytes of its value are
   * preserved.
   */
  #write(
    before: Item | undefined,
    key: Uint8Array,
    { expiresMs, length }: Pick<ItemState, 'expiresMs' | 'length'>,
    kept: number,
  ): Item {
    const lift = this.#lift;
    const latest =
      before === undefined ? Math.max(this.#floorOf(key), lift) : before.version + lift;
    if (latest >= this.#versionMax) this.#versionMax = latest + 1;
    const state = { version: latest + 1 - lift, expiresMs, length };
    if (before === undefined) {
      const item = this.#table.add(key, state);
      this.#sizeBytes += key.length + length + ITEM_BYTES;
      this.#expiring.changed(item, NEVER);
      this.#emit(EVENT.new, 'new', key);
      return item;
    }
    this.#sizeBytes += length - before.length;
    const beforeMs = before.expiresMs;
    this.#table.change(before, state, kept);
    this.#expiring.changed(before, beforeMs);
    return before;
  }

  #emit(type: number, name: string, key: Uint8Array): void {
    if ((this.#events.wanted & type) === 0) return;
    this.#events.emit({ type, name, key, database: this.index });
  }

  /** Records the version floors before all keys are deleted or swapped. */
  #raiseFloors(): void {
    if (this.size <= FLOORS_MAX()) for (const item of this.#table.items()) this.#raiseFloor(item);
    else {
      this.#floor = this.#versionMax;
      this.#floors.clear();
    }
  }

  #raiseFloor(item: Item): void {
    const bucket = bucketOf(item.key);
    this.#floors.set(bucket, Math.max(this.versionOf(item), this.#floors.get(bucket) ?? 0));
  }

  #floorOf(key: Uint8Array): number {
    if (this.#floors.size === 0) return this.#floor;
    return Math.max(this.#floor, this.#floors.get(bucketOf(key)) ?? 0);
  }
}
