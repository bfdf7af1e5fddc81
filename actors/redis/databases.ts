/**
 * The numbered databases of a shard: a keyspace for each that was used, and what is common to them.
 * `whole-store.ts` has the databases of all shards as one.
 */
import { ByteReader, ByteWriter } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import { UnitReader } from '../codec/unit-reader.js';
import type { RestoreSink } from '../raft/paced-service.js';
import { closing } from '../rsm/closing.js';
import type { MemoryUse } from '../rsm/state-machine.js';
import { Keyspace, type KeyspaceOptions, PARTS } from './keyspace/keyspace.js';
import type { SessionTable } from './keyspace/session-table.js';
import { WarmMemory } from './keyspace/warm-memory.js';
import { type Argv, DATABASES, LIBRARIES_DATABASE } from './request.js';
import type { Join } from './splitting.js';

/** The keys of a database, for whoever executes a command on them. */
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
  | 'watchVersion'
  | 'size'
  | 'expiringCount'
  | 'overdueCount'
  | 'items'
  | 'itemsFrom'
  | 'scan'
  | 'cursorAt'
>;

/** Each part with all that it may reach. */
export interface AloneSplit {
  readonly parts: readonly { readonly databases: Databases; readonly argv: Argv }[];
  readonly join: Join;
}

/** What a command may reach. */
export interface Databases {
  /** All keys of the store are in them, not only those of a shard. */
  readonly isWhole: boolean;
  /** The keys of all databases, and their size. */
  readonly size: number;
  readonly sizeBytes: number;
  at(index: number): Space;
  /** Where each shard has the libraries of functions (`scripts/libraries.ts`). */
  libraries(): Iterable<Space>;
  /** Deletes all keys of all of them. */
  flush(): void;
  /** Their keys change places. */
  swap(a: number, b: number, nowMs: number): void;
  /** Where a numbered command on those keys is known. */
  sessionsOf(keys: Argv): readonly SessionTable[];
  /** The parts of a numbered command that each shard executes, and knows, by itself. */
  split(argv: Argv): AloneSplit | undefined;
}

/** In a snapshot, before what follows of a database; without it, that is the first. */
const DATABASE = PARTS;

export class ShardDatabases implements Databases {
  readonly isWhole = false;
  readonly #options: KeyspaceOptions;
  /** For the long value that comes in parts. */
  readonly warm = new WarmMemory();
  /** By number. */
  #spaces: (Keyspace | undefined)[] = [];
  /** Those that there are. */
  #used: Keyspace[] = [];
  /** What comes next of a snapshot belongs to that one. */
  #loading = 0;

  constructor(options: KeyspaceOptions) {
    this.#options = { ...options, warm: this.warm };
    this.at(0);
  }

  at(index: number): Keyspace {
    const known = this.#spaces[index];
    if (known !== undefined) return known;
    // Nobody is told of parts and of libraries.
    const isHidden = index >= DATABASES;
    const space = new Keyspace(isHidden ? { ...this.#options, events: undefined } : this.#options);
    space.index = index;
    this.#spaces[index] = space;
    this.#used.push(space);
    return space;
  }

  /** By number. */
  *entries(): Generator<readonly [index: number, space: Keyspace]> {
    for (const [index, space] of this.#spaces.entries())
      if (space !== undefined) yield [index, space];
  }

  /** What `CONCLAVE.SESSION` has executed, in whichever database. */
  get sessions(): SessionTable {
    return this.at(0).sessions;
  }

  libraries(): Iterable<Space> {
    return [this.at(LIBRARIES_DATABASE)];
  }

  sessionsOf(): readonly SessionTable[] {
    return [this.sessions];
  }

  split(): undefined {
    return undefined;
  }

  get size(): number {
    return this.#sum(({ index, size }) => (index === LIBRARIES_DATABASE ? 0 : size));
  }

  get sizeBytes(): number {
    let sum = 0;
    for (const space of this.#used) sum += space.sizeBytes;
    return sum;
  }

  get memoryUse(): MemoryUse {
    const uses = this.#used.map(({ memoryUse }) => memoryUse);
    const bufferBytes = uses.reduce((sum, use) => sum + use.bufferBytes, 0);
    return { keys: this.size, heapBytes: 0, bufferBytes };
  }

  /** The next time of expiry, in milliseconds. */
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

  /** See `Keyspace.sweep`. */
  sweep(nowMs: number, countMax: number): void {
    for (const space of this.#used) space.sweep(nowMs, countMax);
  }

  /** The whole state as it is now, whatever changes before the chunks are taken. */
  snapshot(): Iterable<Uint8Array> {
    const walks = this.#spaces.flatMap((space, index) => {
      const isWritten = space !== undefined && (index === 0 || !space.isBlank);
      return isWritten ? [{ index, chunks: space.snapshot()[Symbol.iterator]() }] : [];
    });
    return closing(chunksOf(walks), () => {
      for (const { chunks } of walks) chunks.return?.();
    });
  }

  /** Replaces the whole state by that of these chunks. */
  restore(bytes: Uint8Array): void {
    this.#clear();
    this.load(bytes);
  }

  /** Adds the next chunks of a snapshot; none of their keys may be there yet. */
  load(bytes: Uint8Array): void {
    const reader = new ByteReader(bytes);
    while (!reader.isAtEnd) this.#loadPart(reader);
  }

  /** As `restore`, in pieces that are cut anywhere. */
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
    else this.at(this.#loading).loadPart(kind, reader);
  }

  /** A snapshot replaces everything (F6). */
  #clear(): void {
    this.#spaces = [];
    this.#used = [];
    this.#loading = 0;
    this.at(0);
  }

  #sum(of: (space: Keyspace) => number): number {
    let sum = 0;
    for (const space of this.#used) sum += of(space);
    return sum;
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
): Generator<Uint8Array, void, Uint8Array | undefined> {
  for (const { index, chunks } of walks) {
    if (index > 0) yield new ByteWriter(2).u8(DATABASE).u8(index).finish();
    yield* { [Symbol.iterator]: () => chunks };
  }
}
