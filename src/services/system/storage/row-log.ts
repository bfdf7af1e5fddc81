/**
 * Writes the table of a persistent actor or partition (`rows.ts`). The changes of a turn are one
 * atomic write. Compaction appends all live rows again, a few in each turn, and then lets the log
 * delete everything before them.
 */
import type { Address, StoragePort } from '../../../../actors/ports.js';
import { limit } from '../../../../machines/limits.js';
import {
  encodeRow,
  foreignLog,
  HAS_EARLIER,
  HAS_LATER,
  isLinkKey,
  LINK_KEY,
  NO_VALUE,
  type Row,
  type RowKey,
  recordsOf,
  WriteReader,
} from './rows.js';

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

type OwnerKind = keyof typeof SLACK_BYTES;

/** The value of a row. It changes in place, so a step leaves less long-lived garbage. */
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
  readonly rows: Iterator<[RowKey, Entry]>;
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
  readonly #live = new Map<RowKey, Entry>();
  /** The rows of this turn. */
  readonly #changes = new Map<RowKey, Uint8Array>();
  #liveBytes = 0;
  /** The bytes that were written since the last compaction began. */
  #logBytes = 0;
  #token = 0;
  /** The first token of the last write, while that write is not on disk. */
  #unsyncedFrom: number | undefined;
  #compaction: Compaction | undefined;

  /** Reads the records of earlier incarnations. Throws `DATA_VERSION`. */
  constructor(owner: string, kind: OwnerKind, records: Iterable<Uint8Array>) {
    this.#owner = owner;
    this.#kind = kind;
    const reader = new WriteReader(owner);
    for (const record of records) {
      for (const [key, value] of reader.add(record)) {
        if (!isLinkKey(key) && (key === owner) !== (kind === 'actor')) throw foreignLog(owner);
        this.#note(key, value);
      }
    }
    // A thread passes on only the live rows of a named actor, so its log may be much larger.
    if (kind === 'actor') this.#logBytes = Infinity;
  }

  /** Yields the record of the actor, or that of each member. */
  *records(): Generator<[Address, Uint8Array]> {
    for (const [key, { value }] of this.#live) if (!isLinkKey(key)) yield [key, value];
  }

  *linkRows(): Generator<Row> {
    for (const [key, { value }] of this.#live) if (isLinkKey(key)) yield [key, value];
  }

  /** Returns the records of the table after its last write. Later writes do not change them. */
  capture(): Iterator<readonly Uint8Array[]> {
    const rows = Array.from(this.#live, ([key, { value }]): Row => [key, value]);
    return recordsOf(this.#owner, rows);
  }

  /** Whether `compact` has work. */
  get needsCompaction(): boolean {
    if (!this.isCompacted) return false;
    if (this.#compaction !== undefined) return this.#compaction.end === undefined;
    return this.#logBytes > 2 * this.#liveBytes + SLACK_BYTES[this.#kind]();
  }

  /** Undefined deletes the row. */
  set(key: RowKey, value: Uint8Array | undefined): void {
    this.#changes.set(key, value ?? NO_VALUE);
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
    for (const row of this.#changes) {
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
      this.#compaction = { from, rows: this.#live.entries(), logBytes: 0 };
      this.#logBytes = 0;
      // The log can only forget what precedes a record.
      if (this.#live.size === 0) this.#append(storage, [`${this.#owner}#`, NO_VALUE]);
    }
    const compaction = this.#compaction;
    const upTo = this.#logBytes + COPIED_BYTES_MIN() + 2 * (this.#logBytes - compaction.logBytes);
    while (compaction.end === undefined && this.#logBytes < upTo) {
      const { done, value: row } = compaction.rows.next();
      if (done) compaction.end = this.#token;
      else if (row[1].token < compaction.from) this.#append(storage, [row[0], row[1].value]);
    }
    compaction.logBytes = this.#logBytes;
  }

  synced(storage: StoragePort, upTo: number): void {
    if (upTo >= (this.#unsyncedFrom ?? 0)) this.#unsyncedFrom = undefined;
    const { from = 0, end = Infinity } = this.#compaction ?? {};
    if (upTo < end) return;
    this.#compaction = undefined;
    storage.forget(from);
  }

  #append(storage: StoragePort, row: Row, place = 0): void {
    storage.write(encodeRow(this.#owner, row, place), ++this.#token);
    this.#note(row[0], row[1]);
  }

  #note(key: RowKey, value: Uint8Array): void {
    const bytes = key.length + value.length;
    const entry = this.#live.get(key);
    this.#logBytes += bytes;
    this.#liveBytes += (value.length > 0 ? bytes : 0) - (entry?.bytes ?? 0);
    if (value.length === 0) this.#live.delete(key);
    else if (entry === undefined) this.#live.set(key, { value, bytes, token: this.#token });
    else {
      entry.value = value;
      entry.bytes = bytes;
      entry.token = this.#token;
    }
  }
}
