/**
 * The key/value store as a state machine. It has the operations of both generations of the labs
 * (put, append, get and versioned put), plus delete and locks. It does not deduplicate commands:
 * the session layer does that before a command arrives here.
 */

import { limit } from '../../machines/limits.js';
import { stringOf } from '../codec/byte-strings.js';
import { ByteReader, ByteWriter, briefBytes } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import { itemsRestoring } from '../codec/unit-reader.js';
import type { RestoreSink } from '../raft/backlog.js';
import { closing } from '../rsm/closing.js';
import { FrozenTable } from '../rsm/frozen-table.js';
import type { ApplyContext, MemoryUse, ReadContext, StateMachine } from '../rsm/state-machine.js';
import {
  ACQUIRE,
  ADDS_DATA,
  APPEND,
  DELETE,
  encodeShortageResult,
  FETCH_APPEND,
  GET,
  HELD,
  HOLDER,
  type Holder,
  LEAVE,
  LIMITED_APPEND,
  LIMITED_FETCH_APPEND,
  NO_KEY,
  NOT_A_COMMAND,
  NOT_HELD,
  OK,
  PUT,
  PUT_IF,
  QUEUED,
  RELEASE,
  RENEW,
  VALUE_TOO_LARGE,
  WAIT,
  WRONG_VERSION,
} from './commands.js';
import { type Claim, Locks, type Waiter } from './locks.js';

/** A stored value. The buffer may have spare capacity, so an append copies only the new bytes. */
interface Item {
  readonly buffer: Uint8Array;
  length: number;
  /** The number of writes to the key since it was created, plus the version floor. */
  version: number;
}

export interface KvMachineOptions {
  /** The largest state that is snapshotted in one piece, rather than in chunks; default 512 KiB. */
  readonly wholeBytesMax?: number;
  /** The approximate size of a snapshot chunk; default 64 KiB. */
  readonly chunkBytes?: number;
  /** Called when a lock's waiter should retry. The callback must not change the state. */
  readonly notify?: (waiter: Waiter) => void;
}

const WHOLE_BYTES_MAX = limit('kv.wholeSnapshotBytes', 512 * 1024, [1, 256]);
const CHUNK_BYTES = limit('kv.chunkBytes', 64 * 1024, [4, 256]);
/** The overhead of an item in a snapshot, in addition to its key and value. */
const ITEM_BYTES = 16;

const DONE = Uint8Array.of(OK);
const MISSING = Uint8Array.of(NO_KEY);
const LATE = Uint8Array.of(NOT_HELD);
const UNKNOWN = Uint8Array.of(NOT_A_COMMAND);
const TOO_LARGE = Uint8Array.of(VALUE_TOO_LARGE);
const EMPTY = new Uint8Array();

const SNAPSHOT_VERSION = 1;
/**
 * This snapshot version is version 1 followed by the locks' queues. It is written only while a lock
 * has waiters.
 */
const SNAPSHOT_VERSION_WAITERS = 2;
/** Only in a store that was restored from a backup. The version floor and a snapshot follow. */
const VERSION_FLOOR = 3;

export class KvMachine implements StateMachine {
  readonly #items = new FrozenTable<Item>();
  readonly #locks: Locks;
  readonly #wholeBytesMax: number;
  readonly #chunkBytes: number;
  /** The size of all items in a snapshot. */
  #sizeBytes = 0;
  /** The versions of a new key start above this number. A restore from a backup raises it. */
  #versionFloor = 0;

  constructor(options: KvMachineOptions = {}) {
    const { wholeBytesMax = WHOLE_BYTES_MAX(), chunkBytes = CHUNK_BYTES() } = options;
    this.#locks = new Locks(options.notify);
    this.#wholeBytesMax = wholeBytesMax;
    this.#chunkBytes = chunkBytes;
  }

  /** The number of keys. */
  get size(): number {
    return this.#items.size;
  }

  /** Yields each key with its value. A value is valid only until the next command. */
  *entries(): Generator<readonly [key: string, value: Uint8Array]> {
    for (const [key, item] of this.#items.freeze()) yield [key, contentOf(item)];
  }

  apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    this.#locks.sweep(context.timeMicros);
    try {
      const reader = new ByteReader(command);
      return this.#execute(reader.u8(), reader, context);
    } catch (error) {
      // The sender may run another version. Every replica rejects the command in the same way.
      if (error instanceof MalformedMessage) return UNKNOWN;
      throw error;
    }
  }

  read(query: Uint8Array, context: ReadContext): Uint8Array | undefined {
    try {
      const reader = new ByteReader(query);
      const operation = reader.u8();
      const key = stringOf(reader.bytes());
      if (operation === GET) return this.#get(key, true);
      return operation === HOLDER ? this.#holder(key, context) : UNKNOWN;
    } catch (error) {
      if (error instanceof MalformedMessage) return UNKNOWN;
      throw error;
    }
  }

  dueMicros(): number | undefined {
    return this.#locks.due();
  }

  advance({ timeMicros }: ApplyContext): void {
    this.#locks.sweep(timeMicros);
  }

  memoryUse(): MemoryUse {
    const { size: keys, heapBytes } = this.#items;
    return { keys, heapBytes: heapBytes + this.#locks.sizeBytes, bufferBytes: this.#sizeBytes };
  }

  snapshot(): Uint8Array | Iterable<Uint8Array> {
    const version = this.#locks.hasWaiters ? SNAPSHOT_VERSION_WAITERS : SNAPSHOT_VERSION;
    const head = new ByteWriter(4096);
    if (this.#versionFloor > 0) head.u8(VERSION_FLOOR).number(this.#versionFloor);
    this.#locks.write(head.u8(version));
    head.u32(this.#items.size);
    const items = this.#items.freeze();
    if (this.#sizeBytes > this.#wholeBytesMax) {
      return closing(this.#chunks(head, items), () => items.return());
    }
    for (const [key, item] of items) writeItem(head, key, item);
    return head.finish();
  }

  *#chunks(
    head: ByteWriter,
    items: Iterable<readonly [key: string, item: Item]>,
  ): Generator<Uint8Array, void, Uint8Array | undefined> {
    let writer = head;
    for (const [key, item] of items) {
      writeItem(writer, key, item);
      if (writer.sizeBytes < this.#chunkBytes) continue;
      const free = yield writer.finishInPlace();
      writer = ByteWriter.in(free, 1.25 * this.#chunkBytes);
    }
    yield writer.finishInPlace();
  }

  restore(bytes: Uint8Array): void {
    const sink = this.beginRestore();
    sink.take(bytes);
    sink.end();
  }

  beginRestore(): RestoreSink {
    // A snapshot replaces the whole state (F6).
    this.#items.clear();
    this.#sizeBytes = 0;
    return itemsRestoring(
      (reader) => this.#readHead(reader),
      (reader) => this.#readItem(reader),
    );
  }

  get versionFloor(): number {
    return this.#versionFloor;
  }

  raiseVersions(floor: number): void {
    this.#versionFloor = Math.max(this.#versionFloor, floor);
    this.#locks.raiseTokens(floor);
    for (const [key, item] of this.#items.freeze()) {
      this.#items.set(key, { ...item, version: Math.max(item.version, floor) + 1 });
    }
  }

  /** Returns the number of items that follow. */
  #readHead(reader: ByteReader): number {
    const first = reader.u8();
    this.#versionFloor = first === VERSION_FLOOR ? reader.count() : 0;
    const version = first === VERSION_FLOOR ? reader.u8() : first;
    if (version !== SNAPSHOT_VERSION && version !== SNAPSHOT_VERSION_WAITERS) {
      throw new MalformedMessage(`unsupported snapshot version ${version}`);
    }
    this.#locks.read(reader, version === SNAPSHOT_VERSION_WAITERS);
    return reader.u32();
  }

  #readItem(reader: ByteReader): void {
    const key = stringOf(reader.bytes());
    const version = reader.count();
    const buffer = reader.bytes().slice();
    this.#set(key, { buffer, length: buffer.byteLength, version }, this.#items.get(key));
  }

  #execute(operation: number, reader: ByteReader, context: ApplyContext): Uint8Array {
    const key = stringOf(reader.bytes());
    if (context.shortage !== undefined && ADDS_DATA.includes(operation)) {
      return encodeShortageResult(context.shortage.resource);
    }
    switch (operation) {
      case GET:
        return this.#get(key);
      case PUT:
        return versionResult(this.#put(key, reader.rest()));
      case APPEND:
        return versionResult(this.#append(key, reader.rest()));
      case FETCH_APPEND:
        return this.#fetchAppend(key, reader.rest());
      case LIMITED_APPEND:
      case LIMITED_FETCH_APPEND:
        return this.#limitedAppend(operation, key, reader);
      case PUT_IF:
        return this.#putIf(key, reader.count(), reader.rest());
      case DELETE:
        return Uint8Array.of(OK, this.#delete(key) ? 1 : 0);
      case ACQUIRE:
        return this.#acquire(key, reader, context);
      case RELEASE:
        return this.#locks.release(key, reader.count(), context.timeMicros) ? DONE : LATE;
      case RENEW:
        return this.#renew(key, reader, context);
      case WAIT:
        return this.#wait(key, reader, context);
      case LEAVE:
        this.#locks.leave(key, stringOf(reader.bytes()), context.timeMicros);
        return DONE;
      default:
        return UNKNOWN;
    }
  }

  /**
   * Reads a key. A query's result uses a short-lived buffer. A command's result gets its own
   * buffer, because a session may retain it.
   */
  #get(key: string, isQuery = false): Uint8Array {
    const item = this.#items.get(key);
    if (item === undefined) return MISSING;
    const sizeBytes = 9 + item.length;
    const result = new ByteWriter(isQuery ? briefBytes(sizeBytes) : sizeBytes);
    return result.u8(OK).number(item.version).raw(contentOf(item)).finish();
  }

  /** `before` is the key's current item, which the caller has already looked up. */
  #set(key: string, item: Item, before: Item | undefined): Item {
    this.#sizeBytes += item.length - (before?.length ?? -key.length - ITEM_BYTES);
    this.#items.set(key, item);
    return item;
  }

  #delete(key: string): boolean {
    const item = this.#items.get(key);
    if (item === undefined) return false;
    this.#sizeBytes -= item.length + key.length + ITEM_BYTES;
    return this.#items.delete(key);
  }

  #put(key: string, value: Uint8Array): Item {
    const item = this.#items.get(key);
    const length = value.byteLength;
    const version = (item?.version ?? this.#versionFloor) + 1;
    // Reuse the buffer: allocating costs about 25 times as much as copying a few hundred bytes.
    if (item !== undefined && this.#canReuseBuffer(item, length) && this.#items.isOpen(key)) {
      item.buffer.set(value);
      // A new item would outlive the young generation, so the collector would copy it twice.
      this.#sizeBytes += length - item.length;
      item.length = length;
      item.version = version;
      return item;
    }
    // Copy the value, because the command is a view of the log.
    return this.#set(key, { buffer: value.slice(), length, version }, item);
  }

  #canReuseBuffer({ buffer }: Item, length: number): boolean {
    return length <= buffer.byteLength && buffer.byteLength <= 2 * length;
  }

  /** Leaves the existing bytes unchanged, because a snapshot in progress may still read them. */
  #append(key: string, value: Uint8Array): Item {
    const item = this.#items.get(key);
    if (item === undefined) return this.#put(key, value);
    const length = item.length + value.byteLength;
    let { buffer } = item;
    if (length > buffer.byteLength) {
      buffer = new Uint8Array(Math.max(length, Math.ceil(1.5 * item.length)));
      buffer.set(contentOf(item));
    }
    buffer.set(value, item.length);
    return this.#set(key, { buffer, length, version: item.version + 1 }, item);
  }

  #fetchAppend(key: string, value: Uint8Array): Uint8Array {
    const item = this.#items.get(key);
    const before = item === undefined ? EMPTY : contentOf(item);
    const { version } = this.#append(key, value);
    // `before` is still valid, because an append does not overwrite existing bytes.
    return new ByteWriter(9 + before.byteLength).u8(OK).number(version).raw(before).finish();
  }

  #limitedAppend(operation: number, key: string, reader: ByteReader): Uint8Array {
    const bytesMax = reader.u32();
    const value = reader.rest();
    if ((this.#items.get(key)?.length ?? 0) + value.byteLength > bytesMax) return TOO_LARGE;
    if (operation === LIMITED_FETCH_APPEND) return this.#fetchAppend(key, value);
    return versionResult(this.#append(key, value));
  }

  /** The version is checked at execution, never earlier (I15). */
  #putIf(key: string, expected: number, value: Uint8Array): Uint8Array {
    const version = this.#items.get(key)?.version ?? 0;
    if (version === expected) return versionResult(this.#put(key, value));
    return version === 0 ? MISSING : new ByteWriter(9).u8(WRONG_VERSION).number(version).finish();
  }

  #acquire(name: string, reader: ByteReader, { timeMicros, shortage }: ApplyContext): Uint8Array {
    const claim = readClaim(reader, timeMicros);
    if (shortage !== undefined && this.#locks.exceedsAllowance(name, claim)) {
      return encodeShortageResult(shortage.resource);
    }
    const { isHeld, holder } = this.#locks.acquire(name, claim);
    return holderResult(isHeld ? OK : HELD, holder);
  }

  #wait(name: string, reader: ByteReader, { timeMicros, shortage }: ApplyContext): Uint8Array {
    const [ticket, address] = [stringOf(reader.bytes()), stringOf(reader.bytes())];
    const waiter = { ticket, address, untilMicros: endOf(timeMicros, reader.count()) };
    const claim = readClaim(reader, timeMicros);
    if (shortage !== undefined && this.#locks.exceedsAllowance(name, claim, ticket)) {
      return encodeShortageResult(shortage.resource);
    }
    const outcome = this.#locks.wait(name, waiter, claim);
    if (outcome.isHeld) return holderResult(OK, outcome.holder);
    return new ByteWriter(9).u8(QUEUED).number(outcome.expiresInMicros).finish();
  }

  #renew(name: string, reader: ByteReader, { timeMicros }: ApplyContext): Uint8Array {
    const token = reader.count();
    const untilMicros = endOf(timeMicros, reader.count());
    return this.#locks.renew(name, token, untilMicros, timeMicros) ? DONE : LATE;
  }

  #holder(name: string, { timeMicros, nowMicros }: ReadContext): Uint8Array | undefined {
    const holder = this.#locks.holder(name, timeMicros);
    if (holder === undefined) return MISSING;
    // If the lock has expired by this replica's clock, wait until the log records that time.
    return holder.untilMicros <= nowMicros ? undefined : holderResult(OK, holder);
  }
}

function contentOf({ buffer, length }: Item): Uint8Array {
  return length === buffer.byteLength ? buffer : buffer.subarray(0, length);
}

function writeItem(writer: ByteWriter, key: string, item: Item): void {
  writer.byteString(key).number(item.version).bytes(contentOf(item));
}

function versionResult({ version }: Item): Uint8Array {
  return new ByteWriter(9).u8(OK).number(version).finish();
}

function holderResult(status: number, { token, untilMicros, owner }: Holder): Uint8Array {
  return new ByteWriter(64).u8(status).number(token).number(untilMicros).text(owner).finish();
}

function readClaim(reader: ByteReader, timeMicros: number): Claim {
  const untilMicros = endOf(timeMicros, reader.count());
  return { owner: ownerOf(reader.rest()), untilMicros, timeMicros };
}

/** The expiry time, capped at the largest value that a snapshot can store. */
function endOf(timeMicros: number, ttlMicros: number): number {
  return Math.min(timeMicros + ttlMicros, Number.MAX_SAFE_INTEGER);
}

/**
 * Decodes an owner, replacing invalid UTF-8 deterministically and keeping a byte order mark. The
 * owner must be the same on a replica that applied the command and on one that restored a snapshot.
 */
function ownerOf(bytes: Uint8Array): string {
  return new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
}
