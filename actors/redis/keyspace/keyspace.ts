/**
 * A keyspace of Redis as replicas hold it: keys with their values, versions and times of expiry,
 * and the sessions of clients. It knows no commands. Time is the log's; what has expired by it is
 * not there, whether or not it has been deleted yet.
 *
 * A key's version grows by one with every change, of its time of expiry too, and none is ever used
 * twice for a key, however often it is deleted: a key that comes to be there goes on from the
 * largest version deleted of a key of the same hash. Whoever has seen a version knows whether the
 * key has changed.
 *
 * Each database of a shard is one (`databases.ts`).
 */
import { type ByteReader, ByteWriter } from '../../codec/bytes.js';
import { MalformedMessage } from '../../codec/fields.js';
import { closing } from '../../rsm/closing.js';
import type { MemoryUse } from '../../rsm/state-machine.js';
import { EVENT, type KeyEvents, UNHEARD } from '../key-events.js';
import { bucketOf } from '../slots.js';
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
  /** How large a chunk of a snapshot is, about; default 64 KiB. */
  readonly chunkBytes?: number;
  /** Chance, which is to be known to this replica alone; see `key-hash.ts`. */
  readonly hashSeed?: HashSeed;
  /** For long values. */
  readonly warm?: WarmMemory;
  /** Who is told that a key has come to be there, or has expired. */
  readonly events?: KeyEvents | undefined;
}

const CHUNK_BYTES = 64 * 1024;
/** Beyond that a value is in several chunks, of so many bytes. */
const WHOLE_BYTES_MAX = 1024 * 1024;
const PIECE_BYTES = 256 * 1024;
/** What an item takes in a snapshot beside its key and value. */
const ITEM_BYTES = 33;
/** What it takes in memory beside that, about: it is found by its key, and by its birth. */
const INDEX_BYTES = 12;
/** What a key adds to `memoryUse`, apart from the bytes of its name and value. */
export const KEY_OVERHEAD_BYTES = ITEM_BYTES + INDEX_BYTES;

/** When more keys than this are deleted at once, one floor for all keys replaces theirs. */
const FLOORS_MAX = 10_000;

const SNAPSHOT_VERSION = 1;
/** The kinds of parts in a chunk. */
const HEAD = 1;
const FLOOR = 2;
const ITEM = 3;
const SESSION = 4;
const LIFT = 5;
/** What a larger number begins is no part of a keyspace. */
export const PARTS = 32;

export class Keyspace {
  sessions: SessionTable;
  readonly #table: ItemTable;
  readonly #expiring: ExpiryQueue;
  readonly #chunkBytes: number;
  readonly #events: KeyEvents;
  /** The largest version deleted, by a hash of the key. */
  #floors = new Map<number, number>();
  /** The largest version when all keys were deleted at once; it holds for every key. */
  #floor = 0;
  #versionMax = 0;
  /** Versions are by so much larger than items have them. */
  #lift = 0;
  /** The number of the database. */
  index = 0;
  /** The size of all items in a snapshot. */
  #sizeBytes = 0;

  constructor(options: KeyspaceOptions = {}) {
    const { chunkBytes = CHUNK_BYTES, hashSeed, warm } = options;
    this.#chunkBytes = chunkBytes;
    this.#events = options.events ?? UNHEARD;
    const moved = (item: Item): void => this.#expiring.moved(item);
    this.#table = new ItemTable({ hashSeed, moved, warm });
    this.#expiring = new ExpiryQueue(this.#table);
    this.sessions = new SessionTable(options);
  }

  /** The number of keys, with those that have expired and are not deleted yet. */
  get size(): number {
    return this.#table.size;
  }

  get expiringCount(): number {
    return this.#expiring.size;
  }

  /** About the size of keys, values and what stands beside them. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** The memory of keys and values, and of the replies that sessions keep. */
  get memoryUse(): MemoryUse {
    const dataBytes = this.#sizeBytes + INDEX_BYTES * this.size;
    return { keys: this.size, heapBytes: 0, bufferBytes: dataBytes + this.sessions.replyBytes };
  }

  /** Nothing was ever written here. */
  get isBlank(): boolean {
    return this.#versionMax === 0 && this.#floor === 0 && this.sessions.size === 0;
  }

  versionOf(item: Item): number {
    return item.version + this.#lift;
  }

  /** The item, even of a key that has expired. */
  get(key: Uint8Array): Item | undefined {
    return this.#table.get(key);
  }

  /** How many keys' last time is before `nowMs`, though they have not been deleted. */
  overdueCount(nowMs: number): number {
    const next = this.#expiring.next();
    if (next === undefined || next.expiresMs >= nowMs) return 0;
    return this.#expiring.countBefore(nowMs);
  }

  /** The next time of expiry, in milliseconds. */
  get nextExpiryMs(): number | undefined {
    return this.#expiring.next()?.expiresMs;
  }

  /**
   * A number that differs after every change of the key: its version, or a negative number while
   * there is no such key, another one after each deletion.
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

  /** Those behind a cursor; 0: all. See `ItemTable.before`. */
  scan(cursor: number): Iterable<Item> {
    return this.#table.before(cursor === 0 ? this.#table.lastBirth + 1 : cursor);
  }

  /** A scan goes on from there behind that item. */
  cursorAt({ birth }: Item): number {
    return birth;
  }

  /** See `ItemTable.from`. */
  itemsFrom(random: number): Iterable<Item> {
    return this.#table.from(random);
  }

  /**
   * Sets the value, and the time of expiry. The bytes are copied: they are a view of the log.
   * `before`: the key's item, where it has just been found.
   */
  put(key: Uint8Array, value: Uint8Array, expiresMs: number, before = this.#table.get(key)): Item {
    const item = this.#write(before, key, { expiresMs, length: value.length }, 0);
    item.setValue(value);
    return item;
  }

  /** Makes room for a value that is yet to be written. */
  reserve(key: Uint8Array, length: number, expiresMs: number): void {
    this.#write(this.#table.get(key), key, { expiresMs, length }, 0);
  }

  /** Puts bytes at `offset`, which may be behind the end: zeros fill what is between. */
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

  /** `NEVER`: it does not expire. */
  expire(item: Item, expiresMs: number): void {
    const { length } = item;
    this.#write(item, item.key, { expiresMs, length }, length);
  }

  /** What is held of other items must be asked for again. */
  remove(item: Item): void {
    this.#raiseFloor(item);
    this.#sizeBytes -= item.length + item.keyLength + ITEM_BYTES;
    this.#expiring.removed(item);
    this.#table.delete(item);
  }

  /** Its time has come. */
  removeExpired(item: Item): void {
    this.#tell(EVENT.expired, 'expired', item.key);
    this.remove(item);
  }

  /** Deletes all keys; sessions stay. */
  flush(): void {
    this.#raiseFloors();
    this.#dropItems();
  }

  /**
   * The keys of two databases change places. What belongs to the place stays: sessions, and what is
   * known of keys that are not there. All keys have new versions, which no key of either had.
   */
  changePlaces(other: Keyspace, nowMs: number): void {
    const versionMax = Math.max(this.#versionMax, other.#versionMax);
    for (const space of [this, other]) {
      // Nobody can tell a key that has expired from one that is not there.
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

  /** Deletes what has expired, at most so many, and tidies up. */
  sweep(nowMs: number, countMax: number): void {
    this.sessions.sweep(nowMs);
    this.#table.tidy();
    for (let count = 0; count < countMax; count++) {
      const item = this.#expiring.next();
      if (item === undefined || item.expiresMs >= nowMs) return;
      this.removeExpired(item);
    }
  }

  /** The whole state as it is now, whatever changes before the chunks are taken. */
  snapshot(): Iterable<Uint8Array> {
    const head = new ByteWriter(4096).u8(HEAD).u8(SNAPSHOT_VERSION);
    head.number(this.#table.lastBirth).number(this.#floor).number(this.#versionMax);
    head.number(this.sessions.sweptMs);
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
      writeSession(writer.u8(SESSION), id, kept);
      if (writer.sizeBytes < this.#chunkBytes) continue;
      const free = yield writer.finishInPlace();
      writer = ByteWriter.in(free, 1.25 * this.#chunkBytes);
    }
    for (const item of items) {
      writer.u8(ITEM).bytes(item.key).number(item.birth).number(item.version);
      writer.number(item.expiresMs);
      const { value } = item;
      const rest = value.length <= WHOLE_BYTES_MAX ? undefined : writer.u32(value.length);
      if (rest === undefined) writer.bytes(value);
      // A long value is more than one turn has time for.
      else
        for (let at = 0; at < value.length; at += PIECE_BYTES) {
          writer.raw(value.subarray(at, at + PIECE_BYTES));
          const free = yield writer.finishInPlace();
          writer = ByteWriter.in(free, 1.25 * PIECE_BYTES);
        }
      if (writer.sizeBytes < this.#chunkBytes) continue;
      const free = yield writer.finishInPlace();
      writer = ByteWriter.in(free, 1.25 * this.#chunkBytes);
    }
    if (writer.sizeBytes > 0) yield writer.finish();
  }

  /** The next part of a snapshot, behind its kind; none of its keys may be there yet. */
  loadPart(kind: number, reader: ByteReader): void {
    switch (kind) {
      case HEAD: {
        const version = reader.u8();
        if (version !== SNAPSHOT_VERSION) {
          throw new MalformedMessage(`a snapshot of version ${version}`);
        }
        this.#table.bearAfter(reader.count());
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
      case ITEM:
        this.#loadItem(reader);
        return;
      default:
        throw new MalformedMessage(`a part of a snapshot of kind ${kind}`);
    }
  }

  /** Read first, then added: it may be cut off, and come again. */
  #loadItem(reader: ByteReader): void {
    const [key, birth, version] = [reader.bytes(), reader.count(), reader.count()];
    const expiresMs = reader.number();
    const value = reader.bytes();
    const item = this.#table.add(key, { version, expiresMs, length: value.length }, birth);
    item.setValue(value);
    this.#sizeBytes += key.length + value.length + ITEM_BYTES;
    this.#expiring.changed(item, NEVER);
  }

  #dropItems(): void {
    this.#table.clear();
    this.#expiring.clear();
    this.#sizeBytes = 0;
  }

  /**
   * The item of a key in its next version, new if there was none. Of its value the first `kept`
   * bytes stay.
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
      this.#tell(EVENT.new, 'new', key);
      return item;
    }
    this.#sizeBytes += length - before.length;
    const beforeMs = before.expiresMs;
    this.#table.change(before, state, kept);
    this.#expiring.changed(before, beforeMs);
    return before;
  }

  #tell(type: number, name: string, key: Uint8Array): void {
    if ((this.#events.wanted & type) === 0) return;
    this.#events.tell({ type, name, key, database: this.index });
  }

  /** All keys are about to go. */
  #raiseFloors(): void {
    if (this.size <= FLOORS_MAX) for (const item of this.#table.items()) this.#raiseFloor(item);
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
