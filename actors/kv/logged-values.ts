/**
 * Decides how the change log keeps the value of a write, so that a change costs about as much as
 * was written. It is replicated state, and needs cluster version 5.
 *
 * - If no watch has ever included the key, no cursor can need the value, and the log omits it.
 * - The log copies a small value.
 * - For other values, the log has a reference to the value in the table of keys. An append only
 *   extends that value, so earlier references remain valid. A put or a delete moves the value to
 *   `ReplacedValues`.
 *
 * The first watch of a prefix registers it with a command. A shard keeps up to 128 prefixes, and
 * merges similar ones. The leader converts a log of cluster version 4 with a command.
 */
import { limit } from '../../machines/limits.js';
import { ByteWriter } from '../codec/bytes.js';
import { blob, count, decode, flag, list, struct, u32, type ValueOf } from '../codec/schema.js';
import { HISTORY_BYTES_MAX, type KeyRecord, withoutValue } from './entry-commands.js';
import { contentOf, type Item, type ItemTable } from './item-table.js';
import { isCovered, lockNameIn } from './key-order.js';
import { PrefixCover } from './prefix-cover.js';
import { type ReplacedValue, ReplacedValues, type SizeLimits } from './replaced-values.js';

/** The log copies a value of up to this size after a put, and after an append. */
const COPIED_PUT_BYTES = limit('kv.copiedPutBytes', 16 * 1024, [1, 16]);
const COPIED_APPEND_BYTES = limit('kv.copiedAppendBytes', 256, [1, 16]);
/** A value above this share of the log's normal size counts as large. */
export const VALUE_SHARE = 1 / 4;
/** The limit on a shard's large replaced values, as a multiple of `HISTORY_BYTES_MAX`. */
const LARGE_VALUES_FACTOR = 4;

/** A `sharedPut` has this instead of its value. */
const VALUE_REFERENCE = struct({
  /** The revision of the first record that refers to the value. Appends keep the id. */
  id: count,
  /** The length of the value after this change. */
  length: u32,
});
export const REFERENCE_BYTES = 12;

export const VALUES_HEAD = struct({
  watchedPrefixes: list(blob),
  isConverted: flag,
  replacedCount: u32,
});
type Coverage = Omit<ValueOf<typeof VALUES_HEAD>, 'replacedCount'>;

/** The part of `ChangeLog` that its values need. */
interface Records extends SizeLimits {
  find(revision: number): KeyRecord | undefined;
}

export class LoggedValues {
  /** Covers the prefix of every watch so far. It never shrinks, because a cursor can be saved. */
  readonly watched: PrefixCover;
  /**
   * Whether the log began in cluster version 4, whose cursors can have any prefix. For keys outside
   * `watched`, the log then keeps the same values as that version: all but the large replaced ones.
   */
  readonly isConverted: boolean;
  readonly #log: Records;
  readonly #items: ItemTable;
  readonly #ordinary: ReplacedValues;
  /** Large values have their own limit, so that they do not displace the others. */
  readonly #large: ReplacedValues;

  constructor(log: Records, items: ItemTable, { watchedPrefixes, isConverted }: Coverage) {
    this.isConverted = isConverted;
    this.watched = new PrefixCover(
      watchedPrefixes,
      watchedPrefixes.map(() => 0),
    );
    this.#log = log;
    this.#items = items;
    this.#ordinary = new ReplacedValues(log);
    const burstBytesMax = LARGE_VALUES_FACTOR * HISTORY_BYTES_MAX();
    this.#large = new ReplacedValues({ bytesMax: 0, burstBytesMax });
  }

  get sizeBytes(): number {
    return this.#ordinary.sizeBytes + this.#large.sizeBytes;
  }

  get burstBytes(): number {
    return this.#ordinary.burstBytes + this.#large.burstBytes;
  }

  get dueMicros(): number {
    return Math.min(this.#ordinary.dueMicros, this.#large.dueMicros);
  }

  /** Whether the values of all keys with this prefix are kept. */
  covers(prefix: string): boolean {
    return isCovered(prefix, this.watched.prefixes);
  }

  /** The log's record of a put. For an append, `previous` is the key's previous revision. */
  recordOf(change: KeyRecord, previous: number | undefined): KeyRecord {
    const { key, revision, value } = change;
    const { length } = value;
    if (!this.isConverted && !this.covers(key)) return withoutValue(change);
    // The holder of a lock is not in the table.
    if (lockNameIn(key) !== undefined) return this.#isLarge(length) ? withoutValue(change) : change;
    if (!this.#mayBeShared(length)) return change;
    const isSmallPut = length <= COPIED_PUT_BYTES() && !this.#isLarge(length);
    if (previous === undefined && isSmallPut) return change;
    const id = (previous === undefined ? undefined : this.#idAt(previous)) ?? revision;
    const reference = new ByteWriter(REFERENCE_BYTES);
    VALUE_REFERENCE.write(reference, { id, length });
    return { type: 'sharedPut', key, revision, value: reference.finish() };
  }

  /** Call this before a put or a delete. Takes the key's value if the log refers to it. */
  beforeReplace(key: string, timeMicros: number): void {
    const item = this.#items.get(key);
    if (item === undefined || !this.#mayBeShared(item.length)) return;
    const isKept = this.covers(key) || (this.isConverted && !this.#isLarge(item.length));
    if (!isKept) return;
    const { revision } = item;
    const id = this.#idAt(revision);
    if (id !== undefined) this.keep({ id, revision, timeMicros, bytes: this.#items.take(key) });
  }

  keep(value: ReplacedValue): void {
    (this.#isLarge(value.bytes.length) ? this.#large : this.#ordinary).add(value);
  }

  /** The value of a `sharedPut`, or undefined if it was dropped. `item` is its key's item now. */
  resolve(record: KeyRecord, item: Item | undefined): Uint8Array | undefined {
    const { id, length } = decode(VALUE_REFERENCE, record.value);
    const replaced = this.#ordinary.get(id) ?? this.#large.get(id);
    if (replaced !== undefined) return replaced.subarray(0, length);
    if (item === undefined || this.#idAt(item.revision) !== id) return undefined;
    return contentOf(item).subarray(0, length);
  }

  expire(timeMicros: number): void {
    this.#ordinary.expire(timeMicros);
    this.#large.expire(timeMicros);
  }

  dropThrough(revision: number): void {
    this.#ordinary.dropThrough(revision);
    this.#large.dropThrough(revision);
  }

  /** The replaced values for a snapshot. Their bytes never change. */
  freeze(): readonly ReplacedValue[] {
    return [...this.#ordinary.all(), ...this.#large.all()];
  }

  /** The id of the value that a change refers to, if the change is a `sharedPut` in the log. */
  #idAt(revision: number): number | undefined {
    const record = this.#log.find(revision);
    return record?.type === 'sharedPut' ? decode(VALUE_REFERENCE, record.value).id : undefined;
  }

  #mayBeShared(length: number): boolean {
    return length > Math.min(COPIED_APPEND_BYTES(), COPIED_PUT_BYTES()) || this.#isLarge(length);
  }

  #isLarge(length: number): boolean {
    return length > VALUE_SHARE * this.#log.bytesMax;
  }
}
