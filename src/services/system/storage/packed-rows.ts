/**
 * A hash table of records in an `Arena`, with no JavaScript object for a row. The key of a record
 * is its bytes from the second one up to `keyEnd`. Each row also has two numbers, by which a scan
 * selects rows without reading their records: a `value`, and the `stamp` of its last write.
 *
 * The rows are in an array of _slots_, in the order of their insertion, which a restored snapshot
 * reproduces. A deletion leaves a hole. Once the array is full, a new one without holes replaces
 * it. Each slot has a _serial_ that never changes, so a scan continues after that replacement.
 *
 * Only the arena's writer may call `set`, `delete` and `freeze`. Any thread may call the rest.
 */
import { type ClosingIterator, closing } from '../../../../actors/rsm/closing.js';
import { limit } from '../../../../machines/limits.js';
import type { Arena } from './arena.js';

/** The cells of a table's header. `used` counts the slots with the holes, and `size` without. */
const HEADER = { slots: 0, capacity: 1, used: 2, size: 3, lastSerial: 4, recordBytes: 5 } as const;
export const PACKED_ROWS_CELLS = 6;
/**
 * The cells of a slot. `link` has the hash, and the number of the next slot in the same bucket.
 * Slots are numbered from 1, and a bucket's chain leads to ever smaller numbers. The entry of a
 * hole is 0. An entry is a cell with the record's length and its `keyEnd`, and then the record.
 */
const SLOT = { entry: 0, link: 1, serial: 2, value: 3, stamp: 4, length: 5 } as const;
const SLOTS_MIN = 4;
/** A scan reads this many slots at a time, so that a busy writer seldom makes it repeat a read. */
const SCAN_SLOTS = limit('rows.scanSlots', 512, [1, 3]);

/** Selects the rows whose number is greater than `above`, and at most `upTo`. */
export interface RowRange {
  readonly of: 'value' | 'stamp';
  readonly above: number;
  readonly upTo: number;
}

export const ALL_ROWS: RowRange = { of: 'value', above: -Infinity, upTo: Infinity };

/** One version of a row. An entry never moves, so equal stamps mean equal bytes. */
interface Version {
  readonly entry: number;
  readonly length: number;
  readonly stamp: number;
}

/** The result of one read of a scan. */
interface ScanStep {
  /** The serial of the last slot that was read, or Infinity at the end. */
  readonly serial: number;
  /** That slot's row, if the range selects it. */
  readonly version: Version | undefined;
  /** The lowest number that was above the range. */
  readonly later: number;
}

/** A running `freeze`. It has yet to visit the serials after `serial`, up to `end`. */
interface Walk {
  serial: number;
  readonly end: number;
  /** The earlier records of those rows that have changed since, by their serials. */
  readonly kept: Map<number, Uint8Array>;
}

export class PackedRows {
  readonly #arena: Arena;
  readonly #header: number;
  readonly #walks = new Set<Walk>();

  /** `header` is the address of `PACKED_ROWS_CELLS` cells, which are zero for an empty table. */
  constructor(arena: Arena, header: number) {
    this.#arena = arena;
    this.#header = header;
  }

  get size(): number {
    return this.#arena.read(() => this.#field(HEADER.size));
  }

  /** The total length of the records. */
  get recordBytes(): number {
    return this.#arena.read(() => this.#field(HEADER.recordBytes));
  }

  /** Returns a copy of the record with the same key as `key`. */
  get(key: Uint8Array, keyEnd: number): Uint8Array | undefined {
    const hash = this.#hashOf(key, keyEnd);
    const locate = (): Version | undefined => this.#versionAt(this.#find(key, keyEnd, hash));
    return this.#copy(this.#arena.read(locate), locate);
  }

  /** Like `get`, but returns a view that the next write invalidates. Only for the writer. */
  peek(key: Uint8Array, keyEnd: number): Uint8Array | undefined {
    const slot = this.#find(key, keyEnd, this.#hashOf(key, keyEnd));
    return slot === 0 ? undefined : this.#recordAt(slot);
  }

  /**
   * Yields copies of the records in the range. If a row exists from the first step of the scan to
   * the last, and stays in the range, the scan yields it exactly once. The scan omits the rows that
   * are inserted after its first step. Returns the lowest number that it has seen above the range.
   */
  *scan(range: RowRange): Generator<Uint8Array, number> {
    const arena = this.#arena;
    const end = arena.read(() => this.#field(HEADER.lastSerial));
    let later = Infinity;
    for (let after = 0; after < end;) {
      const step = arena.read(() => this.#scanFrom(after, end, range));
      const record = this.#copy(step.version, () => this.#versionAt(this.#slotOf(step.serial)));
      after = step.serial;
      later = Math.min(later, step.later);
      if (record !== undefined) yield record;
    }
    return later;
  }

  /** Two writes of one row must have different stamps, if another thread reads the table. */
  set(record: Uint8Array, keyEnd: number, value: number, stamp: number): void {
    const arena = this.#arena;
    const hash = this.#hashOf(record, keyEnd);
    const cellCount = 1 + Math.ceil(record.length / 8);
    arena.beginWrite();
    const slot = this.#find(record, keyEnd, hash) || this.#insert(hash);
    let entry = arena.cells[slot + SLOT.entry] as number;
    if (entry !== 0) this.#retire(slot);
    const spare = entry === 0 ? -1 : arena.capacityOf(entry) - cellCount;
    if (spare < 0 || spare > 2 + cellCount / 8) {
      if (entry !== 0) arena.free(entry);
      entry = arena.allocate(cellCount);
    }
    const { cells, words, bytes } = arena;
    words[2 * entry] = record.length;
    words[2 * entry + 1] = keyEnd;
    bytes.set(record, 8 * entry + 8);
    cells[slot + SLOT.entry] = entry;
    cells[slot + SLOT.value] = value;
    cells[slot + SLOT.stamp] = stamp;
    this.#add(HEADER.recordBytes, record.length);
    arena.endWrite();
  }

  delete(key: Uint8Array, keyEnd: number): void {
    const arena = this.#arena;
    const hash = this.#hashOf(key, keyEnd);
    const slot = this.#find(key, keyEnd, hash);
    if (slot === 0) return;
    const { cells, words } = arena;
    arena.beginWrite();
    let link = this.#bucketOf(hash);
    while (this.#slotAt(words[link] as number) !== slot) {
      link = nextOf(this.#slotAt(words[link] as number));
    }
    words[link] = words[nextOf(slot)] as number;
    this.#retire(slot);
    arena.free(cells[slot + SLOT.entry] as number);
    cells[slot + SLOT.entry] = 0;
    const isSparse = 4 * this.#add(HEADER.size, -1) + SLOTS_MIN < this.#field(HEADER.used);
    if (isSparse && this.#walks.size === 0) this.#rebuild();
    arena.endWrite();
  }

  /**
   * Returns the records as they are now, whatever is written later. Each one is valid until the
   * next write. The caller must exhaust the iterator, or call `return`.
   */
  freeze(): ClosingIterator<Uint8Array> {
    const walk: Walk = { serial: 0, end: this.#field(HEADER.lastSerial), kept: new Map() };
    this.#walks.add(walk);
    return closing(this.#walk(walk), () => this.#walks.delete(walk));
  }

  *#walk(walk: Walk): Generator<Uint8Array> {
    for (;;) {
      const number = this.#numberAfter(walk.serial);
      if (number > this.#field(HEADER.used)) return;
      const slot = this.#slotAt(number);
      walk.serial = this.#arena.cells[slot + SLOT.serial] as number;
      if (walk.serial > walk.end) return;
      const kept = walk.kept.get(walk.serial);
      walk.kept.delete(walk.serial);
      if (kept !== undefined) yield kept;
      else if (this.#arena.cells[slot + SLOT.entry] !== 0) yield this.#recordAt(slot);
    }
  }

  #field(cell: number): number {
    return this.#arena.cells[this.#header + cell] as number;
  }

  #add(cell: number, change: number): number {
    const sum = this.#field(cell) + change;
    this.#arena.cells[this.#header + cell] = sum;
    return sum;
  }

  /** FNV-1a. Its low bits mix poorly, so the high half is folded in. */
  #hashOf(key: Uint8Array, keyEnd: number): number {
    let hash = 0x811c9dc5 ^ this.#arena.seed;
    for (let at = 1; at < keyEnd; at++) hash = Math.imul(hash ^ (key[at] as number), 0x01000193);
    return hash ^ (hash >>> 16);
  }

  #slotAt(number: number): number {
    return this.#field(HEADER.slots) + SLOT.length * (number - 1);
  }

  /** The index of a word. The buckets follow the slots, and there is one for each slot. */
  #bucketOf(hash: number): number {
    const capacity = this.#field(HEADER.capacity);
    return 2 * this.#slotAt(capacity + 1) + ((hash & 0x7fffffff) % capacity);
  }

  /** Returns the address of the key's slot, or 0. It ends even if it reads a torn chain. */
  #find(key: Uint8Array, keyEnd: number, hash: number): number {
    const { cells, words, bytes } = this.#arena;
    if (this.#field(HEADER.size) === 0) return 0;
    let above = Infinity;
    for (let number = words[this.#bucketOf(hash)] as number; number > 0 && number < above;) {
      const slot = this.#slotAt(number);
      const entry = cells[slot + SLOT.entry] as number;
      if (words[2 * (slot + SLOT.link)] === hash && words[2 * entry + 1] === keyEnd) {
        let at = 1;
        while (at < keyEnd && bytes[8 * entry + 8 + at] === key[at]) at++;
        if (at >= keyEnd) return slot;
      }
      above = number;
      number = words[nextOf(slot)] as number;
    }
    return 0;
  }

  /** The number of the first slot with a greater serial. It may be the one after the last. */
  #numberAfter(serial: number): number {
    const { cells } = this.#arena;
    let low = 1;
    let high = (this.#field(HEADER.used) | 0) + 1;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if ((cells[this.#slotAt(middle) + SLOT.serial] as number) > serial) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** Returns 0 if no slot has this serial. */
  #slotOf(serial: number): number {
    const number = this.#numberAfter(serial) - 1;
    const slot = this.#slotAt(number);
    return number > 0 && this.#arena.cells[slot + SLOT.serial] === serial ? slot : 0;
  }

  #versionAt(slot: number): Version | undefined {
    const { cells, words } = this.#arena;
    const entry = slot === 0 ? 0 : (cells[slot + SLOT.entry] as number);
    if (entry === 0) return undefined;
    return { entry, length: words[2 * entry] as number, stamp: cells[slot + SLOT.stamp] as number };
  }

  /**
   * Copies the row that the last read has found. A large copy would seldom fit between two writes,
   * so it is repeated only if that very row has changed. `locate` finds the row again.
   */
  #copy(found: Version | undefined, locate: () => Version | undefined): Uint8Array | undefined {
    const arena = this.#arena;
    for (let version = found; version !== undefined;) {
      const { entry, length, stamp } = version;
      const record = arena.bytes.slice(8 * entry + 8, 8 * entry + 8 + length);
      if (arena.isUnchanged) return record;
      version = arena.read(locate);
      if (version?.stamp === stamp) return record;
    }
    return undefined;
  }

  #recordAt(slot: number): Uint8Array {
    const { cells, words, bytes } = this.#arena;
    const entry = cells[slot + SLOT.entry] as number;
    return bytes.subarray(8 * entry + 8, 8 * entry + 8 + (words[2 * entry] as number));
  }

  #scanFrom(after: number, end: number, { of, above, upTo }: RowRange): ScanStep {
    const { cells } = this.#arena;
    const column = SLOT[of];
    const first = this.#numberAfter(after);
    const count = Math.min(SCAN_SLOTS(), this.#field(HEADER.used) + 1 - first);
    let serial = Infinity;
    let later = Infinity;
    for (let at = 0, slot = this.#slotAt(first); at < count; at++, slot += SLOT.length) {
      serial = cells[slot + SLOT.serial] as number;
      if (serial > end) break;
      const number = cells[slot + column] as number;
      if (cells[slot + SLOT.entry] === 0 || number <= above) continue;
      if (number <= upTo) return { serial, version: this.#versionAt(slot), later };
      if (number < later) later = number;
    }
    return { serial, version: undefined, later };
  }

  /** Call this before the slot's record is replaced or deleted. */
  #retire(slot: number): void {
    const { cells, words } = this.#arena;
    const serial = cells[slot + SLOT.serial] as number;
    this.#add(HEADER.recordBytes, -(words[2 * (cells[slot + SLOT.entry] as number)] as number));
    for (const walk of this.#walks) {
      const isNeeded = serial > walk.serial && serial <= walk.end && !walk.kept.has(serial);
      if (isNeeded) walk.kept.set(serial, this.#recordAt(slot).slice());
    }
  }

  /** Returns the address of a new slot without an entry. */
  #insert(hash: number): number {
    if (this.#field(HEADER.used) === this.#field(HEADER.capacity)) this.#rebuild();
    const { cells, words } = this.#arena;
    const number = this.#add(HEADER.used, 1);
    const slot = this.#slotAt(number);
    cells[slot + SLOT.entry] = 0;
    cells[slot + SLOT.serial] = this.#add(HEADER.lastSerial, 1);
    words[2 * (slot + SLOT.link)] = hash;
    this.#add(HEADER.size, 1);
    this.#link(number);
    return slot;
  }

  #link(number: number): void {
    const { words } = this.#arena;
    const slot = this.#slotAt(number);
    const bucket = this.#bucketOf(words[2 * (slot + SLOT.link)] as number);
    words[nextOf(slot)] = words[bucket] as number;
    words[bucket] = number;
  }

  /** Moves the slots to a new array. A hole stays while a walk has yet to yield its record. */
  #rebuild(): void {
    const arena = this.#arena;
    const walks = [...this.#walks];
    const needed = walks.reduce((sum, { kept }) => sum + kept.size, this.#field(HEADER.size));
    const capacity = SLOTS_MIN + Math.ceil(1.5 * needed);
    const old = this.#field(HEADER.slots);
    const oldEnd = this.#slotAt(this.#field(HEADER.used) + 1);
    const slots = arena.allocate(SLOT.length * capacity + Math.ceil(capacity / 2));
    const { cells, words } = arena;
    cells[this.#header + HEADER.slots] = slots;
    cells[this.#header + HEADER.capacity] = capacity;
    words.fill(0, this.#bucketOf(0), this.#bucketOf(0) + capacity);
    let used = 0;
    for (let from = old; from < oldEnd; from += SLOT.length) {
      const isHole = cells[from + SLOT.entry] === 0;
      if (isHole && !isKept(walks, cells[from + SLOT.serial] as number)) continue;
      // As doubles, the two words of a link could be a NaN, whose bits a copy may change.
      const to = this.#slotAt(++used);
      for (let at = 0; at < 2 * SLOT.length; at++)
        words[2 * to + at] = words[2 * from + at] as number;
      if (!isHole) this.#link(used);
    }
    cells[this.#header + HEADER.used] = used;
    if (old !== 0) arena.free(old);
  }
}

/** The index of the word with the number of the next slot in the same bucket. */
function nextOf(slot: number): number {
  return 2 * (slot + SLOT.link) + 1;
}

function isKept(walks: readonly Walk[], serial: number): boolean {
  return walks.some(({ kept }) => kept.has(serial));
}
