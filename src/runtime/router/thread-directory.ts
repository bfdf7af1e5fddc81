/**
 * The name table of a system. It maps each actor and endpoint to its id, thread and incarnation.
 * The table is in shared memory, and only the main thread writes it (`registrar.ts`). Any thread
 * can look up an id or name that it does not know yet, so new actors need not be announced.
 *
 * A slot may be reassigned during a read. The writer invalidates the slot's id first and sets the
 * new id last. A reader that sees the same id before and after its read has consistent data.
 */
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import type { Address } from '../../../actors/ports.js';
import { SLOT_MASK, SLOTS_MAX } from './address-id.js';
import { isServerAddress, joinAddress } from './server-address.js';
import { PostCounts } from './thread-posts.js';

/** The default of the `namesMax` option. */
export const NAMES_MAX_DEFAULT = 1024;
export const NAME_BYTES_MAX = 112;
/** The thread number of a name that no running actor or endpoint has. */
export const NOWHERE = -1;

const VERSION = 0;
const USED = 1;
const CAPACITY = 2;
/** The id of this server's own name plus 1, or 0 if the system has no server name. */
const HOME = 3;
/** Two words, read as one: the `ClusterClock` as `epochMs << 16 | errorMs`, or a constant below. */
const CLOCK = 4;
const HEADER_WORDS = 6;
const CLOCK_ALONE = 0n;
const CLOCK_UNKNOWN = 0xffffn;
/** After the header come three arrays by slot (id, thread, incarnation), and then the names. */
const ROWS = 3;
const NAME_WORDS = 1 + NAME_BYTES_MAX / 4;
/** The id of a slot while it is being reassigned. */
const REASSIGNING = -1;

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
const encoder = new TextEncoder();

/**
 * The time on which a majority of servers agree. It consists of the Unix time at which the system's
 * clock was 0, and an error bound. The value is undefined if no majority agrees, and `alone` if
 * there are no other servers.
 */
export type ClusterClock =
  { readonly epochMicros: number; readonly errorMicros: number } | 'alone' | undefined;

/**
 * One thread's view of the table, with a local cache.
 *
 * @internal
 */
export class Directory {
  readonly buffer: SharedArrayBuffer;
  readonly capacity: number;
  /** The counters at the end of the buffer. Unlike the table, every thread writes them. */
  readonly posts: PostCounts;
  /** One shared word with the cluster version, or 0 for this release's. */
  readonly versionCell: Int32Array;
  protected readonly words: Int32Array;
  readonly #clockWord: BigInt64Array;
  #clock: { readonly word: bigint; readonly value: ClusterClock } | undefined;
  readonly #ids: Int32Array;
  readonly #threads: Int32Array;
  readonly #incarnations: Int32Array;
  readonly #idsByName = new Map<Address, number>();
  /** The cached name and id of each slot. */
  readonly #names: (Address | undefined)[] = [];
  readonly #readIds: number[] = [];
  /** The table version at the last full scan. */
  #readVersion = 0;
  #servers: readonly Address[] = [];
  #serversVersion = 0;

  /** The buffer size for `capacity` names. */
  static bytes(capacity: number): number {
    return 4 * (HEADER_WORDS + capacity * (ROWS + NAME_WORDS) + PostCounts.WORDS);
  }

  constructor(
    buffer: SharedArrayBuffer,
    versionCell: Int32Array = new Int32Array(new SharedArrayBuffer(4)),
  ) {
    this.buffer = buffer;
    this.versionCell = versionCell;
    this.words = new Int32Array(buffer);
    this.posts = new PostCounts(this.words.subarray(-PostCounts.WORDS));
    this.#clockWord = new BigInt64Array(buffer, 4 * CLOCK, 1);
    this.capacity = this.words[CAPACITY] as number;
    const row = (index: number): Int32Array =>
      this.words.subarray(HEADER_WORDS + index * this.capacity).subarray(0, this.capacity);
    this.#ids = row(0);
    this.#threads = row(1);
    this.#incarnations = row(2);
  }

  /** The number of slots that have ever been used. */
  get size(): number {
    return Atomics.load(this.words, USED);
  }

  /** The id of a name. Undefined if the name is unknown or its slot has been reassigned. */
  idOf(name: Address): number | undefined {
    const known = this.#idsByName.get(name);
    if (known !== undefined) {
      if (this.isCurrent(known)) return known;
      this.#idsByName.delete(name);
    }
    const version = Atomics.load(this.words, VERSION);
    if (version === this.#readVersion) return undefined;
    for (let slot = 0; slot < this.size; slot++) this.#read(slot);
    this.#readVersion = version;
    return this.#idsByName.get(name);
  }

  /** Returns the same object until `setClock` changes the value. */
  clusterClock(): ClusterClock {
    const word = Atomics.load(this.#clockWord, 0);
    if (word === CLOCK_ALONE) return 'alone';
    if (word === CLOCK_UNKNOWN) return undefined;
    if (word !== this.#clock?.word) {
      const [epochMs, errorMs] = [Number(word >> 16n), Number(word & 0xffffn)];
      this.#clock = { word, value: { epochMicros: 1000 * epochMs, errorMicros: 1000 * errorMs } };
    }
    return this.#clock.value;
  }

  /** The version of the formats that actors may write and send. */
  clusterVersion(): number {
    return versionIn(this.versionCell);
  }

  /** The id of this server's own name, or undefined if it has none. */
  get home(): number | undefined {
    const home = Atomics.load(this.words, HOME);
    return home === 0 ? undefined : home - 1;
  }

  /** The id of a name on this server, whether it is registered as `counter` or as `counter@b`. */
  idAtHome(name: Address): number | undefined {
    const { home } = this;
    const id = this.idOf(name);
    if (id !== undefined || home === undefined) return id;
    return this.idOf(joinAddress(name, this.nameOf(home) ?? ''));
  }

  /** The name of an id, or undefined if its slot has been reassigned. */
  nameOf(id: number): Address | undefined {
    const slot = id & SLOT_MASK;
    if (this.#ids[slot] !== id) return undefined;
    if (this.#readIds[slot] !== id) this.#read(slot);
    return this.#readIds[slot] === id ? this.#names[slot] : undefined;
  }

  /** Whether the id is still valid, that is, its slot has not been reassigned. */
  isCurrent(id: number): boolean {
    return this.#ids[id & SLOT_MASK] === id;
  }

  /** All names that have an id, including released ones, in slot order. */
  names(): Address[] {
    const names: Address[] = [];
    for (let slot = 0; slot < this.size; slot++) {
      const name = this.nameOf(Atomics.load(this.#ids, slot));
      if (name !== undefined) names.push(name);
    }
    return names;
  }

  /** The names of all other servers that have been registered (`server-address.ts`). */
  servers(): readonly Address[] {
    const version = Atomics.load(this.words, VERSION);
    if (version !== this.#serversVersion) {
      const { home } = this;
      const own = home === undefined ? undefined : this.nameOf(home);
      this.#servers = this.names().filter((name) => isServerAddress(name) && name !== own);
      this.#serversVersion = version;
    }
    return this.#servers;
  }

  /** The thread that hosts an id, or `NOWHERE`. */
  threadOf(id: number): number {
    const slot = id & SLOT_MASK;
    const thread = this.#threads[slot] as number;
    return this.#ids[slot] === id ? thread : NOWHERE;
  }

  incarnationOf(id: number): number {
    return this.#incarnations[id & SLOT_MASK] as number;
  }

  /** Main thread only. */
  setClusterVersion(version: number): void {
    Atomics.store(this.versionCell, 0, version);
  }

  /** Main thread only. */
  setClock(clock: ClusterClock): void {
    let word = clock === 'alone' ? CLOCK_ALONE : CLOCK_UNKNOWN;
    if (typeof clock === 'object') {
      // The extra millisecond covers the rounding of the epoch.
      const errorMs = BigInt(Math.ceil(clock.errorMicros / 1000) + 1);
      const epochMs = BigInt(Math.round(clock.epochMicros / 1000));
      if (errorMs < CLOCK_UNKNOWN) word = (epochMs << 16n) | errorMs;
    }
    Atomics.store(this.#clockWord, 0, word);
  }

  /** Main thread only: sets a slot's thread and incarnation. */
  protected write(slot: number, thread: number, incarnation: number): void {
    Atomics.store(this.#incarnations, slot, incarnation);
    Atomics.store(this.#threads, slot, thread);
  }

  /** Main thread only: marks an id as this server's own name. */
  protected settle(id: number): void {
    Atomics.store(this.words, HOME, id + 1);
  }

  /** Main thread only: assigns a slot to a name. Its thread is `NOWHERE` at first. */
  protected rename(slot: number, id: number, name: Uint8Array, incarnation: number): void {
    Atomics.store(this.#ids, slot, REASSIGNING);
    const at = this.#nameAt(slot);
    const padded = new Uint8Array(NAME_BYTES_MAX);
    padded.set(name);
    const nameWords = new Int32Array(padded.buffer);
    for (const [offset, word] of nameWords.entries()) {
      Atomics.store(this.words, at + 1 + offset, word);
    }
    Atomics.store(this.words, at, name.byteLength);
    this.write(slot, NOWHERE, incarnation);
    Atomics.store(this.#ids, slot, id);
    if (slot >= this.size) Atomics.store(this.words, USED, slot + 1);
    Atomics.add(this.words, VERSION, 1);
  }

  /** Refreshes the cached name of a slot. */
  #read(slot: number): void {
    const id = Atomics.load(this.#ids, slot);
    if (id === REASSIGNING || this.#readIds[slot] === id) return;
    const at = this.#nameAt(slot);
    const length = Atomics.load(this.words, at);
    const copy = new Int32Array(NAME_BYTES_MAX / 4);
    for (let word = 0; word < copy.length; word++) {
      copy[word] = Atomics.load(this.words, at + 1 + word);
    }
    // The slot was reassigned during the read. That changes the version, so a lookup rescans.
    if (Atomics.load(this.#ids, slot) !== id) return;
    const before = this.#names[slot];
    if (before !== undefined && this.#idsByName.get(before) === this.#readIds[slot]) {
      this.#idsByName.delete(before);
    }
    const name = decoder.decode(new Uint8Array(copy.buffer, 0, length));
    this.#names[slot] = name;
    this.#readIds[slot] = id;
    this.#idsByName.set(name, id);
  }

  #nameAt(slot: number): number {
    return HEADER_WORDS + this.capacity * ROWS + slot * NAME_WORDS;
  }
}

/** Allocates an empty directory for `capacity` names. */
export function directoryBuffer(capacity: number): SharedArrayBuffer {
  if (!Number.isInteger(capacity) || capacity < 1 || capacity > SLOTS_MAX) {
    throw new RangeError(`namesMax must be an integer from 1 to ${SLOTS_MAX}, not ${capacity}`);
  }
  const buffer = new SharedArrayBuffer(Directory.bytes(capacity));
  new Int32Array(buffer)[CAPACITY] = capacity;
  return buffer;
}

/** Encodes a name as UTF-8. Throws a `RangeError` if it is empty or too long. */
export function encodeName(name: Address): Uint8Array {
  const bytes = encoder.encode(name);
  if (bytes.byteLength === 0 || bytes.byteLength > NAME_BYTES_MAX) {
    throw new RangeError(`an actor's name must have 1 … ${NAME_BYTES_MAX} bytes: '${name}'`);
  }
  return bytes;
}

/** Reads a `Directory.versionCell`. */
export function versionIn(cell: Int32Array): number {
  return Atomics.load(cell, 0) || CLUSTER_VERSION;
}
