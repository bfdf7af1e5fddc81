/**
 * Reads and writes the table of a persistent actor or partition (`rows.ts`). The changes of a turn
 * are one atomic write. Compaction appends all live rows again, a few in each turn, and then lets
 * the log delete everything before them.
 *
 * Members, idempotency keys and histories are packed. A read of such a row looks in three places,
 * newest first: the changes of this turn, the writes that a replica has yet to apply, and the
 * packed rows.
 */
import { briefBytes } from '../../../../actors/codec/bytes.js';
import type { StoragePort } from '../../../../actors/ports.js';
import { closing } from '../../../../actors/rsm/closing.js';
import { assert } from '../../../../machines/assert.js';
import { limit } from '../../../../machines/limits.js';
import { Arena } from './arena.js';
import { DriverRows } from './driver-rows.js';
import { ALL_ROWS } from './packed-rows.js';
import {
  decodeRow,
  encodeRow,
  foreignLog,
  HAS_EARLIER,
  HAS_LATER,
  isLinkKey,
  keyIn,
  kindOfKey,
  kindOfRecord,
  type LazyKind,
  LINK_KEY,
  NO_VALUE,
  type Row,
  type RowKey,
  recordsOf,
  rowIn,
  type Summary,
  timeOf,
  wholeWrites,
  withoutPlace,
} from './rows.js';
import { type ReplicaPort, UnappliedRows } from './unapplied-rows.js';

/**
 * Compaction starts when the log has twice the live data, plus this much. A system may have
 * thousands of named actors, so their logs stay smaller.
 */
const SLACK_BYTES = {
  actor: limit('rows.actorSlackBytes', 256 * 1024, [1, 4096]),
  family: limit('rows.familySlackBytes', 1024 * 1024, [1, 4096]),
};
/** Each step of a compaction copies this much, plus twice what has changed since the last step. */
const COPIED_BYTES_MIN = limit('rows.copiedBytes', 256 * 1024, [1, 512]);
const LAZY_KINDS: readonly LazyKind[] = ['member', 'key', 'history'];

type OwnerKind = keyof typeof SLACK_BYTES;

export interface RowSource {
  /** If set, the records have only the eager rows. Otherwise the log packs the others itself. */
  readonly replica?: ReplicaPort | undefined;
  /** See `Arena.create`. */
  readonly seed?: number;
}

/** Selects the rows whose time (`timeIn`) is after `above`, and at most `upTo`. */
export interface TimeRange {
  readonly above?: number;
  readonly upTo?: number;
}

/** The value of an eager row. It changes in place, so a step leaves less long-lived garbage. */
interface Entry {
  value: Uint8Array;
  /** About its size in the log. */
  bytes: number;
  /** The token of its write, or 0 if an earlier incarnation wrote it. */
  token: number;
}

interface Compaction {
  /** The token of the first record that the log must keep. */
  readonly from: number;
  /** Each step appends one row again. */
  readonly copies: Iterator<void>;
  /** The size of the log after its last step. */
  logBytes: number;
  /** The token of its last write, once it has copied all rows. */
  end?: number;
}

export class RowLog {
  /** False if the storage keeps only the live rows anyway. */
  isCompacted = true;
  readonly #owner: string;
  readonly #kind: OwnerKind;
  readonly #eager = new Map<RowKey, Entry>();
  readonly #source: RowSource;
  /** Without a replica: the packed rows, once there is one. A row's stamp is its token. */
  #own: { readonly arena: Arena; readonly rows: DriverRows } | undefined;
  readonly #unapplied = new UnappliedRows();
  /** The rows of this turn. */
  readonly #changes = new Map<RowKey, Row>();
  #eagerBytes = 0;
  /** The bytes that were written since the last compaction began. */
  #logBytes = 0;
  #token = 0;
  /** The first token of the last write, while that write is not on disk. */
  #unsyncedFrom: number | undefined;
  #compaction: Compaction | undefined;

  /** Reads the records of earlier incarnations. Throws `DATA_VERSION`. */
  constructor(
    owner: string,
    kind: OwnerKind,
    records: Iterable<Uint8Array>,
    source: RowSource = {},
  ) {
    this.#owner = owner;
    this.#kind = kind;
    this.#source = source;
    for (const record of wholeWrites(owner, records)) {
      const rowKind = kindOfRecord(record);
      if (rowKind === 'member' && kind === 'actor') throw foreignLog(owner);
      if (rowKind !== 'eager') {
        this.#pack(record);
        continue;
      }
      const [key, value] = decodeRow(owner, record);
      if (key === owner && kind === 'family') throw foreignLog(owner);
      this.#noteEager(key, value);
    }
    // A thread passes on only the live rows of a named actor, so its log may be much larger.
    if (kind === 'actor') this.#logBytes = Infinity;
  }

  /** The memory of the rows that this log has packed itself. */
  get packedBytes(): number {
    return this.#own?.arena.usedBytes ?? 0;
  }

  /** If this is true, the rows may have another server's changes; see `ReplicaPort.isFenced`. */
  get isFenced(): boolean {
    return this.#source.replica?.isFenced() === true;
  }

  get hasChanges(): boolean {
    return this.#changes.size > 0;
  }

  /** The packed rows as they were at the start. Read them before the first write. */
  get stored(): DriverRows | undefined {
    assert(this.#token === 0, 'the totals of packed rows are read before the first write');
    return this.#packed();
  }

  /** The value of an eager row after the last write. */
  eagerValue(key: RowKey): Uint8Array | undefined {
    return this.#eager.get(key)?.value;
  }

  /** Yields the eager rows of the links and calls. */
  *linkRows(): Generator<Row> {
    for (const [key, { value }] of this.#eager) if (isLinkKey(key)) yield [key, value];
  }

  /** Returns a row that is not eager, as the last `set` has left it. */
  get(key: RowKey): Row | undefined {
    const row = this.#changes.get(key) ?? this.#unapplied.get(key);
    if (row !== undefined) return row[1].length > 0 ? row : undefined;
    const table = this.#packed()?.tables[kindOfKey(this.#owner, key)];
    if (table === undefined) return undefined;
    const [head] = encodeRow(this.#owner, [key, NO_VALUE]) as [Uint8Array];
    const record = table.get(head, head.length);
    return record && rowIn(this.#owner, record);
  }

  /** Like `get`, for an address from a message, which may belong to another family or to none. */
  member(name: RowKey): Row | undefined {
    const isOwn = name.startsWith(this.#owner) && name[this.#owner.length] === '#';
    return isOwn ? this.get(name) : undefined;
  }

  /**
   * Yields the key of each row that exists, and is in the range, from the first step to the last.
   * It yields no key twice, but may yield those of other rows, so the caller must `get` each row.
   * Returns the earliest time after the range among the rows that have not changed meanwhile, or an
   * earlier one.
   */
  *keys(kind: LazyKind, range: TimeRange = {}): Generator<RowKey, number> {
    const { above = -Infinity, upTo = Infinity } = range;
    const newer = new Map<RowKey, Row>();
    for (const row of [...this.#unapplied.rows(), ...this.#changes.values()]) {
      if (kindOfKey(this.#owner, row[0]) === kind) newer.set(row[0], row);
    }
    // Each other row is packed now, so the scan finds it whenever it begins.
    let later = Infinity;
    const scan = this.#packed()?.tables[kind].scan({ of: 'value', above, upTo });
    for (let step = scan?.next(); step !== undefined; step = scan?.next()) {
      if (step.done) {
        later = step.value;
        break;
      }
      const key = keyIn(this.#owner, step.value);
      if (!newer.has(key)) yield key;
    }
    for (const [key, row] of newer) {
      const time = row[1].length > 0 ? timeOf(row, kind) : above;
      if (time > upTo) later = Math.min(later, time);
      else if (time > above) yield key;
    }
    return later;
  }

  /** Returns the records of the table after its last write. Later writes do not change them. */
  capture(): Iterator<readonly Uint8Array[]> {
    assert(this.#source.replica === undefined, "a cluster's backup reads the table instead");
    const eager = Array.from(this.#eager, ([key, { value }]): Row => [key, value]);
    const frozen = LAZY_KINDS.flatMap((kind) => this.#own?.rows.tables[kind].freeze() ?? []);
    const owner = this.#owner;
    function* records(): Generator<readonly Uint8Array[]> {
      yield* recordsOf(owner, eager);
      for (const rows of frozen) for (const record of rows) yield [record];
    }
    return closing(records(), () => {
      for (const rows of frozen) rows.return();
    });
  }

  /** Whether `compact` has work. */
  get needsCompaction(): boolean {
    if (!this.isCompacted) return false;
    if (this.#compaction !== undefined) return this.#compaction.end === undefined;
    const packedBytes = LAZY_KINDS.reduce((sum, kind) => {
      return sum + (this.#own?.rows.tables[kind].recordBytes ?? 0);
    }, 0);
    return this.#logBytes > 2 * (this.#eagerBytes + packedBytes) + SLACK_BYTES[this.#kind]();
  }

  /** Undefined deletes the row. */
  set(key: RowKey, value: Uint8Array | undefined, summary?: Summary): void {
    this.#changes.set(key, [key, value ?? NO_VALUE, summary]);
  }

  /** Makes this turn write a record, even if it changes no row. */
  forceWrite(): void {
    if (this.#changes.size === 0) this.set(LINK_KEY, undefined);
  }

  /** Appends the changes of this turn, and returns the token of the last record. */
  write(storage: StoragePort): number {
    let left = this.#changes.size;
    if (left === 0) return this.#token;
    this.#unsyncedFrom = this.#token + 1;
    let place = 0;
    for (const row of this.#changes.values()) {
      this.#append(storage, row, --left > 0 ? place | HAS_LATER : place);
      place = HAS_EARLIER;
    }
    this.#changes.clear();
    return this.#token;
  }

  /** Takes one step of a compaction, if one is due. No change may be waiting for `write`. */
  compact(storage: StoragePort): void {
    if (!this.needsCompaction) return;
    if (this.#compaction === undefined) {
      // The rows of the last write need no copy. A named actor often has no others.
      const from = this.#unsyncedFrom ?? this.#token + 1;
      this.#compaction = { from, copies: this.#copyBefore(from, storage), logBytes: 0 };
      this.#logBytes = 0;
      // The log can only forget what precedes a record.
      const isEmpty = this.#eager.size === 0 && (this.#own?.rows.size ?? 0) === 0;
      if (isEmpty) this.#append(storage, [`${this.#owner}#`, NO_VALUE]);
    }
    const compaction = this.#compaction;
    const upTo = this.#logBytes + COPIED_BYTES_MIN() + 2 * (this.#logBytes - compaction.logBytes);
    while (compaction.end === undefined && this.#logBytes < upTo) {
      if (compaction.copies.next().done) compaction.end = this.#token;
    }
    compaction.logBytes = this.#logBytes;
  }

  synced(storage: StoragePort, upTo: number): void {
    const { replica } = this.#source;
    if (replica !== undefined) this.#unapplied.forgetUpTo(replica.onCommit(upTo));
    if (upTo >= (this.#unsyncedFrom ?? 0)) this.#unsyncedFrom = undefined;
    const { from = 0, end = Infinity } = this.#compaction ?? {};
    if (upTo < end) return;
    this.#compaction = undefined;
    storage.forget(from);
  }

  #packed(): DriverRows | undefined {
    return this.#own?.rows ?? this.#source.replica?.rows();
  }

  /** Appends each row again whose last write precedes the token `from`. */
  *#copyBefore(from: number, storage: StoragePort): Generator<void> {
    for (const [key, { value, token }] of this.#eager) {
      if (token < from) yield this.#append(storage, [key, value]);
    }
    for (const kind of LAZY_KINDS) {
      const range = { ...ALL_ROWS, of: 'stamp', upTo: from - 1 } as const;
      for (const record of this.#own?.rows.tables[kind].scan(range) ?? []) {
        storage.write([record], ++this.#token);
        this.#logBytes += record.length;
        yield;
      }
    }
  }

  #append(storage: StoragePort, row: Row, place = 0): void {
    const [key, value] = row;
    const parts = encodeRow(this.#owner, row, place);
    storage.write(parts, ++this.#token);
    if (kindOfKey(this.#owner, key) === 'eager') this.#noteEager(key, value);
    else if (this.#source.replica !== undefined) this.#unapplied.add(row, this.#token);
    else {
      const head = parts[0] as Uint8Array;
      const record = briefBytes(head.length + value.length);
      record.set(head);
      record.set(value, head.length);
      record[0] = withoutPlace(head[0] as number);
      this.#pack(record);
    }
  }

  #pack(record: Uint8Array): void {
    assert(this.#source.replica === undefined, 'a driver has one copy of its packed rows');
    if (this.#own === undefined) {
      const arena = Arena.create(this.#source.seed);
      this.#own = { arena, rows: DriverRows.create(arena) };
    }
    this.#logBytes += record.length;
    this.#own.rows.write(record, this.#token);
  }

  #noteEager(key: RowKey, value: Uint8Array): void {
    const bytes = key.length + value.length;
    const entry = this.#eager.get(key);
    this.#logBytes += bytes;
    this.#eagerBytes += (value.length > 0 ? bytes : 0) - (entry?.bytes ?? 0);
    if (value.length === 0) this.#eager.delete(key);
    else if (entry === undefined) this.#eager.set(key, { value, bytes, token: this.#token });
    else {
      entry.value = value;
      entry.bytes = bytes;
      entry.token = this.#token;
    }
  }
}
