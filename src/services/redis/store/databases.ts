/**
 * The numbered databases of one shard. Each has its own keyspace, created on first use.
 * `whole-store.ts` presents the databases of all shards as one.
 */
import { ByteReader, ByteWriter } from '../../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../../actors/codec/fields.js';
import { UnitReader } from '../../../../actors/codec/unit-reader.js';
import type { RestoreSink } from '../../../../actors/raft/backlog.js';
import { closing } from '../../../../actors/rsm/closing.js';
import type { MemoryUse } from '../../../../actors/rsm/state-machine.js';
import { Keyspace, type KeyspaceOptions, PARTS } from './keyspace/keyspace.js';
import type { SessionTable } from './keyspace/session-table.js';
import { WarmMemory } from './keyspace/warm-memory.js';
import { type Argv, DATABASES, LIBRARIES_DATABASE } from './request.js';
import type { Join } from './splitting.js';

/** The keyspace operations that commands use. */
export type Space = Pick<
  Keyspace,
  | 'get'
  | 'put'
  | 'overwrite'
  | 'expire'
  | 'remove'
  | 'removeExpired'
  | 'flush'
  | 'versionOf'
  | 'expiryOf'
  | 'watchVersion'
  | 'size'
  | 'expiringCount'
  | 'overdueCount'
  | 'items'
  | 'itemsFrom'
  | 'scan'
  | 'cursorAt'
>;

/** A shard that a command accesses, and how far its clock is ahead of the command's. */
export interface ShardAccess {
  readonly databases: ShardDatabases;
  readonly aheadMs: number;
}

/** A session command split by shard. */
export interface SessionSplit {
  readonly parts: readonly (ShardAccess & { readonly argv: Argv })[];
  readonly join: Join;
}

/** The data that a command can access: one shard, or the whole store. */
export interface Databases {
  /** True if this covers all shards. */
  readonly isWhole: boolean;
  readonly shardCount: number;
  /** The number of keys in all databases. */
  readonly size: number;
  /** Returns a function that measures the total size of the shards that hold these keys. */
  sizeMeter(keys: Argv): () => number;
  at(index: number): Space;
  /** The hidden database of each shard that stores function libraries (`scripts/libraries.ts`). */
  libraries(): Iterable<Space>;
  /** Deletes the keys of all databases. Function libraries are kept. */
  flush(): void;
  /** Swaps the keys of two databases (`SWAPDB`). */
  swap(a: number, b: number, nowMs: number): void;
  /** Returns the shards that record a `CONCLAVE.SESSION` command on these keys. */
  shardsOf(keys: Argv): readonly ShardAccess[];
  /** Splits a `CONCLAVE.SESSION` command into parts that each shard deduplicates by itself. */
  split(argv: Argv): SessionSplit | undefined;
}

/**
 * The kind of snapshot record that selects a database. Records before the first such record belong
 * to database 0.
 */
const DATABASE = PARTS;
/** The kind of snapshot record that holds the version floor. Only a restored store has it. */
const VERSION_FLOOR = PARTS + 1;

export class ShardDatabases implements Databases {
  readonly isWhole = false;
  readonly shardCount = 1;
  readonly #options: KeyspaceOptions;
  /** Pre-faulted memory for a large value that is being uploaded. */
  readonly warm = new WarmMemory();
  /** The keyspaces by database index. */
  #spaces: (Keyspace | undefined)[] = [];
  /** The keyspaces that have been created, without gaps. */
  #used: Keyspace[] = [];
  /** While a snapshot is restored, the database that the next records belong to. */
  #loading = 0;
  /** The versions of a new keyspace start above this number. A restore from a backup raises it. */
  #versionFloor = 0;

  constructor(options: KeyspaceOptions) {
    this.#options = { ...options, warm: this.warm };
    this.at(0);
  }

  at(index: number): Keyspace {
    const known = this.#spaces[index];
    if (known !== undefined) return known;
    // The hidden databases, for uploads and libraries, emit no key events.
    const isHidden = index >= DATABASES;
    const space = new Keyspace(isHidden ? { ...this.#options, events: undefined } : this.#options);
    space.index = index;
    space.raiseVersions(this.#versionFloor);
    this.#spaces[index] = space;
    this.#used.push(space);
    return space;
  }

  /** Yields the existing keyspaces in index order. */
  *entries(): Generator<readonly [index: number, space: Keyspace]> {
    for (const [index, space] of this.#spaces.entries())
      if (space !== undefined) yield [index, space];
  }

  /** The `CONCLAVE.SESSION` table. All databases share the one in database 0. */
  get sessions(): SessionTable {
    return this.at(0).sessions;
  }

  libraries(): Iterable<Space> {
    return [this.at(LIBRARIES_DATABASE)];
  }

  shardsOf(): readonly ShardAccess[] {
    return [{ databases: this, aheadMs: 0 }];
  }

  split(): undefined {
    return undefined;
  }

  get size(): number {
    let sum = 0;
    for (const { index, size } of this.#used) if (index !== LIBRARIES_DATABASE) sum += size;
    return sum;
  }

  sizeMeter(): () => number {
    return () => this.sizeBytes;
  }

  get sizeBytes(): number {
    let sum = 0;
    for (const space of this.#used) sum += space.sizeBytes;
    return sum;
  }

  get memoryUse(): MemoryUse {
    let [keys, bufferBytes] = [0, 0];
    for (const { index, memoryUse } of this.#used) {
      if (index !== LIBRARIES_DATABASE) keys += memoryUse.keys;
      bufferBytes += memoryUse.bufferBytes;
    }
    return { keys, heapBytes: 0, bufferBytes };
  }

  /** The earliest expiry time of any key, in milliseconds. */
  get nextExpiryMs(): number | undefined {
    let next: number | undefined;
    for (const { nextExpiryMs } of this.#used) {
      if (nextExpiryMs !== undefined && (next === undefined || nextExpiryMs < next)) {
        next = nextExpiryMs;
      }
    }
    return next;
  }

  flush(): void {
    for (const space of this.#used) if (space.index !== LIBRARIES_DATABASE) space.flush();
  }

  swap(a: number, b: number, nowMs: number): void {
    if (a === b) return;
    const [one, other] = [this.at(a), this.at(b)];
    one.changePlaces(other, nowMs);
    this.#spaces[a] = other;
    this.#spaces[b] = one;
  }

  get versionFloor(): number {
    return this.#versionFloor;
  }

  /** See `StateMachine.raiseVersions`. */
  raiseVersions(floor: number): void {
    this.#versionFloor = Math.max(this.#versionFloor, floor);
    for (const space of this.#used) space.raiseVersions(floor);
  }

  /** See `Keyspace.sweep`. */
  sweep(nowMs: number, countMax: number): void {
    for (const space of this.#used) space.sweep(nowMs, countMax);
  }

  /** Returns a point-in-time snapshot. Later changes do not affect the chunks. */
  snapshot(): Iterable<Uint8Array> {
    const walks = this.#spaces.flatMap((space, index) => {
      const isWritten = space !== undefined && (index === 0 || !space.isBlank(this.#versionFloor));
      return isWritten ? [{ index, chunks: space.snapshot()[Symbol.iterator]() }] : [];
    });
    return closing(chunksOf(walks, this.#versionFloor), () => {
      for (const { chunks } of walks) chunks.return?.();
    });
  }

  /** Replaces the whole state with a snapshot. */
  restore(bytes: Uint8Array): void {
    this.#clear();
    this.load(bytes);
  }

  /** Loads more chunks of a snapshot. The keys in these chunks must not exist yet. */
  load(bytes: Uint8Array): void {
    const reader = new ByteReader(bytes);
    while (!reader.isAtEnd) this.#loadPart(reader);
  }

  /** Like `restore`, but accepts the snapshot as a stream that may be split at any byte. */
  beginRestore(): RestoreSink {
    this.#clear();
    const units = new UnitReader();
    const read = (reader: ByteReader): boolean => {
      this.#loadPart(reader);
      return true;
    };
    const end = (): void => {
      if (units.rest.length > 0) throw new MalformedMessage('a snapshot is cut off');
    };
    return { take: (bytes) => units.take(bytes, read), end };
  }

  #loadPart(reader: ByteReader): void {
    const kind = reader.u8();
    if (kind === DATABASE) this.#loading = numberOf(reader);
    else if (kind === VERSION_FLOOR) this.#versionFloor = reader.count();
    else this.at(this.#loading).loadPart(kind, reader);
  }

  /** A snapshot replaces the whole state (F6). */
  #clear(): void {
    this.#spaces = [];
    this.#used = [];
    this.#loading = 0;
    this.#versionFloor = 0;
    this.at(0);
  }
}

function numberOf(reader: ByteReader): number {
  const index = reader.u8();
  if (index > LIBRARIES_DATABASE) throw new MalformedMessage(`a database with the number ${index}`);
  return index;
}

type Chunks = Iterator<Uint8Array, unknown, Uint8Array | undefined>;

function* chunksOf(
  walks: readonly { readonly index: number; readonly chunks: Chunks }[],
  versionFloor: number,
): Generator<Uint8Array, void, Uint8Array | undefined> {
  for (const { index, chunks } of walks) {
    if (index > 0) yield new ByteWriter(2).u8(DATABASE).u8(index).finish();
    yield* { [Symbol.iterator]: () => chunks };
  }
  if (versionFloor > 0) yield new ByteWriter(9).u8(VERSION_FLOOR).number(versionFloor).finish();
}
