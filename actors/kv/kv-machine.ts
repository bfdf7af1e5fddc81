/**
 * The key/value store as a state machine. It has the operations of both generations of the labs
 * (put, append, get and versioned put), plus delete and locks. It does not deduplicate commands:
 * the session layer does that before a command arrives here. Transactions, listing and watching are
 * in `entry-operations.ts`.
 */

import { limit } from '../../machines/limits.js';
import { stringOf } from '../codec/byte-strings.js';
import { ByteReader, ByteWriter, briefBytes } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import { decode } from '../codec/schema.js';
import type { RestoreSink } from '../raft/backlog.js';
import type { ApplyContext, MemoryUse, ReadContext, StateMachine } from '../rsm/state-machine.js';
import { ChangeLog } from './change-log.js';
import {
  ACQUIRE,
  ADDS_DATA,
  APPEND,
  DELETE,
  encodePut,
  encodeShortageResult,
  encodeUniqueVersions,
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
  UNIQUE_VERSIONS,
  VALUE_TOO_LARGE,
  WAIT,
  WRONG_VERSION,
} from './commands.js';
import { endOf } from './deadline-queue.js';
import { addsData, ENTRY_OPERATION, encodeOperation, isEntryOperation } from './entry-commands.js';
import { EntryOperations, holderValue } from './entry-operations.js';
import { contentOf, type Item } from './item-table.js';
import { lockKey } from './key-order.js';
import { isExpired, KeyStore } from './key-store.js';
import { restoreSnapshot, type SnapshotSizes, writeSnapshot } from './kv-snapshot.js';
import { type Claim, Locks, type Waiter } from './locks.js';
import type { ShardObserver } from './watch-publisher.js';

/**
 * During a shortage, a request for a lock of up to this size always enters the log. A release that
 * is still in flight can then free the space that the request needs.
 */
const LOGGED_CLAIM_BYTES_MAX = 512;

export interface KvMachineOptions extends Partial<SnapshotSizes> {
  readonly observer?: ShardObserver;
  /** Called when a lock's waiter should retry. The callback must not change the state. */
  readonly notify?: (waiter: Waiter) => void;
}

const WHOLE_BYTES_MAX = limit('kv.wholeSnapshotBytes', 512 * 1024, [1, 256]);
const CHUNK_BYTES = limit('kv.chunkBytes', 64 * 1024, [4, 256]);
/**
 * The most expired keys that a time entry or a command deletes, so that many keys that expire
 * together do not stall the replica. They decide revisions, so a change needs a cluster version.
 */
const EXPIRIES_PER_ENTRY = limit('kv.expiriesPerEntry', 1024, [1, 2]);
const EXPIRIES_PER_COMMAND = 2;
/** The first cluster version with the command `UNIQUE_VERSIONS`. */
export const UNIQUE_VERSIONS_FROM = 7;

const DONE = Uint8Array.of(OK);
const MISSING = Uint8Array.of(NO_KEY);
const LATE = Uint8Array.of(NOT_HELD);
const UNKNOWN = Uint8Array.of(NOT_A_COMMAND);
const TOO_LARGE = Uint8Array.of(VALUE_TOO_LARGE);
const EMPTY = new Uint8Array();

export class KvMachine implements StateMachine {
  readonly #keys: KeyStore;
  readonly #locks: Locks;
  readonly #entries: EntryOperations;
  readonly #snapshotSizes: SnapshotSizes;

  constructor(options: KvMachineOptions = {}) {
    const { wholeBytesMax = WHOLE_BYTES_MAX(), chunkBytes = CHUNK_BYTES(), observer } = options;
    const keys = new KeyStore((change, start) => observer?.changed(change, start));
    this.#keys = keys;
    this.#locks = new Locks((name, holder) => {
      if (keys.log.id !== 0) keys.record(lockKey(name), holder && holderValue(holder));
    }, options.notify);
    this.#entries = new EntryOperations(keys, this.#locks, observer);
    this.#snapshotSizes = { wholeBytesMax, chunkBytes };
  }

  /** The number of keys. */
  get size(): number {
    return this.#keys.items.use.keys;
  }

  /** Yields each key with its value. A value is valid only until the next command. */
  *entries(): Generator<readonly [key: string, value: Uint8Array]> {
    for (const [key, item] of this.#keys.items.freeze()) yield [key, contentOf(item)];
  }

  apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    // The rule changes before the sweep, so that it covers the keys that the sweep deletes.
    if (command[0] === UNIQUE_VERSIONS) this.#keys.hasUniqueVersions = true;
    this.#keys.sweep(context, EXPIRIES_PER_COMMAND);
    this.#locks.sweep(context.timeMicros);
    try {
      if (isEntryOperation(command)) {
        return this.#entries.apply(decode(ENTRY_OPERATION, command), context);
      }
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
      if (isEntryOperation(query)) {
        return this.#entries.read(decode(ENTRY_OPERATION, query), context.nowMicros);
      }
      const reader = new ByteReader(query);
      const operation = reader.u8();
      const key = reader.byteString();
      if (operation !== GET) return operation === HOLDER ? this.#holder(key, context) : UNKNOWN;
      return isExpired(this.#keys.items.get(key), context.nowMicros)
        ? undefined
        : this.#get(key, true);
    } catch (error) {
      if (error instanceof MalformedMessage) return UNKNOWN;
      throw error;
    }
  }

  dueMicros(): number | undefined {
    const dueMicros = Math.min(
      this.#keys.dueMicros,
      this.#keys.log.dueMicros,
      this.#locks.dueMicros,
    );
    return Number.isFinite(dueMicros) ? dueMicros : undefined;
  }

  advance(context: ApplyContext): void {
    this.#keys.sweep(context, EXPIRIES_PER_ENTRY());
    this.#locks.sweep(context.timeMicros);
  }

  leaderChanged(): boolean {
    const { revisions } = this.#keys;
    if (revisions === undefined) return false;
    revisions.isEpochDue = true;
    return true;
  }

  memoryUse(): MemoryUse {
    const use = this.#keys.memoryUse;
    return { ...use, heapBytes: use.heapBytes + this.#locks.sizeBytes };
  }

  snapshot(): Uint8Array | Iterable<Uint8Array> {
    return writeSnapshot(this.#keys, this.#locks, this.#snapshotSizes);
  }

  /** A restore starts a new history, and the change log can have deleted values. */
  snapshotForBackup(): Uint8Array | Iterable<Uint8Array> {
    const history = { log: new ChangeLog(), transactions: undefined };
    return writeSnapshot(this.#keys, this.#locks, this.#snapshotSizes, history);
  }

  upgradeCommands(clusterVersion: number): readonly Uint8Array[] {
    const commands: Uint8Array[] = [];
    if (!this.#keys.hasUniqueVersions && clusterVersion >= UNIQUE_VERSIONS_FROM) {
      commands.push(encodeUniqueVersions());
    }
    const { id, values } = this.#keys.log;
    if (id !== 0 && values === undefined) {
      const start = { history: 0, historyBytes: 0, prefixes: [], needsIndex: false };
      commands.push(encodeOperation({ type: 'startWatch', ...start }));
    }
    return commands;
  }

  withoutRefusedData(command: Uint8Array): Uint8Array {
    return this.#isRefusedUnderShortage(command) ? encodePut('', new Uint8Array(0)) : command;
  }

  #isRefusedUnderShortage(command: Uint8Array): boolean {
    if (isEntryOperation(command)) return addsData(decode(ENTRY_OPERATION, command));
    const reader = new ByteReader(command);
    const operation = reader.u8();
    const name = reader.byteString();
    if (operation !== ACQUIRE && operation !== WAIT) return ADDS_DATA.includes(operation);
    if (command.length <= LOGGED_CLAIM_BYTES_MAX) return false;
    const ticket = operation === WAIT ? readWaiter(reader, 0).ticket : undefined;
    return this.#locks.exceedsAllowance(name, readClaim(reader, 0), ticket);
  }

  restore(bytes: Uint8Array): void {
    const sink = this.beginRestore();
    sink.take(bytes);
    sink.end();
  }

  beginRestore(): RestoreSink {
    return restoreSnapshot(this.#keys, this.#locks);
  }

  get versionFloor(): number {
    return Math.max(this.#keys.versionFloor, this.#keys.revision);
  }

  raiseVersions(floor: number): void {
    this.#keys.raiseVersions(floor);
    this.#locks.raiseTokens(floor);
  }

  #execute(operation: number, reader: ByteReader, context: ApplyContext): Uint8Array {
    const key = reader.byteString();
    if (context.shortage !== undefined && ADDS_DATA.includes(operation)) {
      return encodeShortageResult(context.shortage.resource);
    }
    this.#keys.deleteIfExpired(key);
    switch (operation) {
      case GET:
        return this.#get(key);
      case PUT:
        return versionResult(this.#keys.put(key, reader.rest()));
      case APPEND:
        return versionResult(this.#keys.append(key, reader.rest()));
      case FETCH_APPEND:
        return this.#fetchAppend(key, reader.rest());
      case LIMITED_APPEND:
      case LIMITED_FETCH_APPEND:
        return this.#limitedAppend(operation, key, reader);
      case PUT_IF:
        return this.#putIf(key, reader.count(), reader.rest());
      case DELETE:
        return Uint8Array.of(OK, this.#keys.delete(key) ? 1 : 0);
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
      case UNIQUE_VERSIONS:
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
    const item = this.#keys.items.get(key);
    if (item === undefined) return MISSING;
    const sizeBytes = 9 + item.length;
    const result = new ByteWriter(isQuery ? briefBytes(sizeBytes) : sizeBytes);
    return result.u8(OK).number(item.version).raw(contentOf(item)).finish();
  }

  #fetchAppend(key: string, value: Uint8Array): Uint8Array {
    const item = this.#keys.items.get(key);
    const before = item === undefined ? EMPTY : contentOf(item);
    const { version } = this.#keys.append(key, value);
    // `before` is still valid, because an append does not overwrite existing bytes.
    return new ByteWriter(9 + before.byteLength).u8(OK).number(version).raw(before).finish();
  }

  #limitedAppend(operation: number, key: string, reader: ByteReader): Uint8Array {
    const bytesMax = reader.u32();
    const value = reader.rest();
    if ((this.#keys.items.get(key)?.length ?? 0) + value.byteLength > bytesMax) return TOO_LARGE;
    if (operation === LIMITED_FETCH_APPEND) return this.#fetchAppend(key, value);
    return versionResult(this.#keys.append(key, value));
  }

  /** The version is checked at execution, never earlier (I15). */
  #putIf(key: string, expected: number, value: Uint8Array): Uint8Array {
    const version = this.#keys.items.get(key)?.version ?? 0;
    if (version === expected) return versionResult(this.#keys.put(key, value));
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
    const waiter = readWaiter(reader, timeMicros);
    const claim = readClaim(reader, timeMicros);
    if (shortage !== undefined && this.#locks.exceedsAllowance(name, claim, waiter.ticket)) {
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

/**
 * Decodes an owner, replacing invalid UTF-8 deterministically and keeping a byte order mark. The
 * owner must be the same on a replica that applied the command and on one that restored a snapshot.
 */
function ownerOf(bytes: Uint8Array): string {
  return new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
}

function readWaiter(reader: ByteReader, timeMicros: number): Waiter {
  const ticket = stringOf(reader.bytes());
  const address = stringOf(reader.bytes());
  return { ticket, address, untilMicros: endOf(timeMicros, reader.count()) };
}
