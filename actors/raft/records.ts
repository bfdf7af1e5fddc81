/**
 * The records in a node's write-ahead log, and recovery from them. Hard state, entries and
 * snapshots share one log, in which later records override earlier ones. A crash keeps a prefix of
 * the records, and every prefix is consistent.
 *
 * A snapshot is valid only once its last record, the marker, is written. A large snapshot is stored
 * in a separate file, which is made durable before the marker that names it.
 *
 * Entries keep arriving while a snapshot is written. If it covers entries 1 to 100 and the log ends
 * at 105, the tail from 101 lies in the old segments. A tail of up to `rewrittenBytesMax` is
 * written again after the snapshot's record, so that all those segments can be deleted. A longer
 * tail would stall the node, so it is rewritten only if it dates from before a restart.
 *
 * A snapshot's records can span batches and segments. Recovery keeps the original entries if a
 * crash has cut the rewritten tail short. It ignores missing chunks of a snapshot that a later one
 * replaces.
 */

import { limit } from '../../machines/limits.js';
import type { Configuration } from '../../machines/raft/configuration.js';
import type { RaftEffect } from '../../machines/raft/effects.js';
import {
  appendTo,
  compactTo,
  type LogMetadata,
  logAfter,
  runsOf,
  type SnapshotMetadata,
  type TermCount,
  termAt,
} from '../../machines/raft/log-metadata.js';
import type { SnapshotBytes } from '../../machines/raft/messages.js';
import { concatenate } from '../codec/bytes.js';
import { array, count, flag, MalformedMessage, text } from '../codec/fields.js';
import type { LogArchive, LogCache } from '../log-cache.js';
import type { RecordArchive, StoragePort } from '../ports.js';
import { fromConfiguration, readEntries, toConfiguration } from './entries.js';
import { headerOf, splitHeader } from './framing.js';
import type { SnapshotFile, SnapshotStore } from './snapshot-store.js';
import { toRuns } from './wire.js';

const HARD_STATE = 0;
const ENTRIES = 1;
const PIECE = 2;
const MARKER = 3;
/**
 * A snapshot marker for which the entries after the snapshot were not rewritten. Those entries
 * remain in earlier records.
 */
const LATE_MARKER = 4;

/** The approximate size limit of a record of rewritten entries or snapshot bytes. */
const RECORD_BYTES = limit('raft.recordBytes', 1024 * 1024, [128, 4096]);

type PersistSnapshot = Extract<RaftEffect, { type: 'persistSnapshot' }>;

export function hardStateRecord(currentTerm: number, votedFor: string | null): Uint8Array {
  return headerOf([HARD_STATE, currentTerm, votedFor]);
}

/** The header of a record whose entries replace the log from index `first` onward. */
export function entriesHeader(first: number, runs: readonly TermCount[]): Uint8Array {
  return headerOf([ENTRIES, first, runs]);
}

/**
 * Writes a snapshot and, if `writesTail` is set, rewrites the entries after it. The records usually
 * share one sync, but the log may split them into several batches and segments. A crash can then
 * lose the last of them, and a later snapshot can delete the first.
 */
export function writeSnapshot(
  effect: PersistSnapshot,
  bytes: SnapshotBytes,
  log: LogCache,
  storage: StoragePort,
): void {
  const { snapshot } = effect;
  let token = effect.firstToken;
  for (let at = 0; bytes instanceof Uint8Array && at < bytes.byteLength; at += RECORD_BYTES()) {
    const piece = bytes.subarray(at, at + RECORD_BYTES());
    storage.write([headerOf([PIECE, snapshot.index, at]), piece], token++);
  }
  const { index } = snapshot;
  const last = effect.writesTail ? effect.log.lastIndex : index;
  const hasTail = last > index;
  storage.write(markerRecord(effect, bytes), hasTail ? token++ : effect.token);
  writeEntries({ log: effect.log, cache: log, first: index + 1, last }, (record, isLast) => {
    storage.write(record, isLast ? effect.token : token++);
  });
}

/** The only record of a log that starts with a snapshot in a file, as after a restore. */
export function firstSnapshotRecord(snapshot: SnapshotMetadata, bytes: SnapshotFile): Uint8Array {
  const marker = { snapshot, currentTerm: snapshot.term, votedFor: null, isReset: true };
  return markerRecord(marker, bytes);
}

type Marker = Pick<PersistSnapshot, 'snapshot' | 'currentTerm' | 'votedFor' | 'isReset'> &
  Partial<Pick<PersistSnapshot, 'writesTail'>>;

/** The record that makes a snapshot valid. By default, the entries after the snapshot follow. */
export function markerRecord(marker: Marker, bytes: SnapshotBytes): Uint8Array {
  const { snapshot, currentTerm, votedFor, isReset, writesTail = true } = marker;
  const { index, term, configuration } = snapshot;
  const isFile = !(bytes instanceof Uint8Array);
  const sizeBytes = isFile ? bytes.sizeBytes : bytes.byteLength;
  const head = [writesTail ? MARKER : LATE_MARKER, index, term, fromConfiguration(configuration)];
  const file = isFile ? fileFields(bytes) : [];
  return headerOf([...head, sizeBytes, isReset, currentTerm, votedFor, ...file]);
}

/** The last fields of a marker. A marker below cluster version 5 may lack the checksum. */
function fileFields({ file, headerCrc }: SnapshotFile): readonly (string | number)[] {
  return headerCrc === undefined ? [file] : [file, headerCrc];
}

interface EntriesRange {
  readonly log: LogMetadata;
  readonly cache: LogCache;
  readonly first: number;
  readonly last: number;
}

/** Writes entries `first … last` as records of bounded size. Writes nothing if `last < first`. */
export function writeEntries(
  { log, cache, first, last }: EntriesRange,
  write: (record: readonly Uint8Array[], isLast: boolean) => void,
): void {
  for (let from = first; from <= last;) {
    const end = endOfRecord(cache, from, last);
    const header = entriesHeader(from, runsOf(log, from, end));
    write([header, ...cache.slice(from, end)], end === last);
    from = end + 1;
  }
}

/** The last entry that fits in a record starting at `first`. It reads at most one entry more. */
function endOfRecord(log: LogCache, first: number, last: number): number {
  let bytes = 0;
  const add = (_: number, entry: Uint8Array): void => {
    bytes += entry.byteLength;
  };
  for (let index = first; index <= last; index++) {
    log.forEach(index, index, add);
    if (bytes > RECORD_BYTES()) return Math.max(first, index - 1);
  }
  return last;
}

/** Lets the log cache reread entries from disk. Undefined if the storage cannot reread records. */
export function entriesIn(records: RecordArchive | undefined): LogArchive | undefined {
  return records && new EntryArchive(records);
}

class EntryArchive implements LogArchive {
  readonly #records: RecordArchive;

  constructor(records: RecordArchive) {
    this.#records = records;
  }

  get position(): number {
    return this.#records.position;
  }

  has(position: number): boolean {
    return this.#records.has(position);
  }

  *read(from: number, to: number): Generator<readonly [first: number, packed: Uint8Array]> {
    for (const record of this.#records.read(from, to)) {
      const { fields, rest } = splitHeader(record);
      const [kind, first] = array(fields, 3);
      if (kind === ENTRIES) yield [count(first), rest];
    }
  }
}

/** The persistent state recovered at startup. */
export interface Recovered {
  readonly currentTerm: number;
  readonly votedFor: string | null;
  readonly log: LogMetadata;
}

/** The part of a log cache that recovery fills. */
export type RecoveredEntries = Pick<LogCache, 'append' | 'cutAfter' | 'compactTo' | 'reset'>;

/** Replays the records of earlier incarnations, and fills the log cache and the snapshot store. */
export function recover(
  records: Iterable<Uint8Array>,
  initial: Configuration,
  log: RecoveredEntries,
  snapshots: SnapshotStore,
): Recovered {
  const recovery = new Recovery(initial, log, snapshots);
  for (const record of records) recovery.read(record);
  return recovery.finish();
}

interface FoundSnapshot {
  readonly metadata: SnapshotMetadata;
  /** Incomplete if the snapshot's first records were deleted. */
  readonly bytes: SnapshotBytes;
  readonly sizeBytes: number;
}

class Recovery {
  readonly #cache: RecoveredEntries;
  readonly #snapshots: SnapshotStore;
  #currentTerm = 0;
  #votedFor: string | null = null;
  #log: LogMetadata;
  /**
   * True if the records start in the middle of the log because earlier records were deleted. A
   * marker that covers the gap must follow. Markers of older snapshots do not clear this flag.
   */
  #lacksStart = false;
  /** True if the latest marker left its tail in earlier records, and those records are gone. */
  #lacksTail = false;
  /**
   * The latest snapshot found so far. Recovery opens only the final one, because the files of older
   * snapshots may have been deleted.
   */
  #snapshot: FoundSnapshot | undefined;
  /** True from a marker until the end of the entries that were rewritten after it. */
  #isInTail = false;
  #pieces: Uint8Array[] = [];

  constructor(initial: Configuration, cache: RecoveredEntries, snapshots: SnapshotStore) {
    this.#log = logAfter({ index: 0, term: 0, configuration: initial });
    this.#cache = cache;
    this.#snapshots = snapshots;
  }

  read(record: Uint8Array): void {
    const { fields, rest } = splitHeader(record);
    const [kind, ...more] = array(fields, 3);
    if (kind === HARD_STATE) this.#takeHardState(more[0], more[1]);
    else if (kind === ENTRIES) this.#takeEntries(more, rest);
    else if (kind === PIECE) this.#takePiece(count(more[1]), rest);
    else if (kind === MARKER || kind === LATE_MARKER) this.#takeMarker(kind, array(more, 7));
    else throw new MalformedMessage(`a record of kind ${String(kind)}`);
  }

  finish(): Recovered {
    if (this.#lacksStart || this.#lacksTail)
      throw new MalformedMessage(
        'entries are missing between the last snapshot and the start of the log',
      );
    if (this.#snapshot !== undefined) {
      const { metadata, bytes, sizeBytes } = this.#snapshot;
      if (bytes instanceof Uint8Array && bytes.length !== sizeBytes) {
        throw new MalformedMessage(`a snapshot of ${bytes.length} bytes instead of ${sizeBytes}`);
      }
      this.#snapshots.put(metadata, bytes);
    }
    // Delete old snapshot files, and any whose marker was not written before a crash.
    this.#snapshots.forgetOlder();
    return { currentTerm: this.#currentTerm, votedFor: this.#votedFor, log: this.#log };
  }

  #takeHardState(term: unknown, vote: unknown): void {
    this.#currentTerm = count(term);
    this.#votedFor = vote === null ? null : text(vote);
  }

  #takeEntries([first, runs]: readonly unknown[], packed: Uint8Array): void {
    const from = count(first);
    if (from > this.#log.lastIndex + 1 || from < this.#log.firstIndex) {
      this.#lacksStart = true;
      this.#restart({ ...this.#log.snapshot, index: from - 1 });
    }
    const { count: entryCount, configurations } = readEntries(packed, from);
    const terms = toRuns(runs, Number.MAX_SAFE_INTEGER);
    const last = from + entryCount - 1;
    // A part of a rewritten tail must not truncate the log: a crash may have lost the next part.
    this.#isInTail &&= last < this.#log.lastIndex && termAt(this.#log, last) === terms.at(-1)?.[0];
    if (this.#isInTail) return;
    this.#cache.cutAfter(from - 1);
    this.#cache.append(from, entryCount, packed);
    this.#log = appendTo(this.#log, {
      first: from,
      runs: terms,
      configurations,
      sizeBytes: packed.byteLength,
    });
  }

  #takeMarker(kind: typeof MARKER | typeof LATE_MARKER, fields: readonly unknown[]): void {
    const [index, term, members, sizeBytes, isReset, currentTerm, vote, file, headerCrc] = fields;
    const configuration = toConfiguration(members);
    const metadata = { index: count(index), term: count(term), configuration };
    const size = count(sizeBytes);
    this.#snapshot = { metadata, bytes: this.#bytesOf(size, file, headerCrc), sizeBytes: size };
    this.#isInTail = kind === MARKER;
    this.#takeHardState(currentTerm, vote);
    const { firstIndex, lastIndex } = this.#log;
    this.#lacksTail = kind === LATE_MARKER && !flag(isReset) && lastIndex < metadata.index;
    const isWhole = !this.#lacksStart || kind === LATE_MARKER;
    if (flag(isReset) || lastIndex < metadata.index || !isWhole) this.#restart(metadata);
    else if (this.#lacksStart && firstIndex > metadata.index + 1) return;
    else {
      // The entry at the snapshot's index may be gone, so take its term from the snapshot.
      this.#log = { ...compactTo(this.#log, metadata), baseTerm: metadata.term };
      this.#cache.compactTo(metadata.index);
    }
    this.#lacksStart = false;
  }

  /** The snapshot's file, or the bytes of the chunk records that preceded the marker. */
  #bytesOf(sizeBytes: number, file: unknown, headerCrc: unknown): SnapshotBytes {
    // An empty snapshot has no chunks, so any chunks are left from one that a crash interrupted.
    const bytes = concatenate(sizeBytes === 0 ? [] : this.#pieces);
    this.#pieces = [];
    if (file === undefined) return bytes;
    return {
      file: text(file),
      sizeBytes,
      ...(headerCrc !== undefined && { headerCrc: count(headerCrc) }),
    };
  }

  #takePiece(offset: number, bytes: Uint8Array): void {
    if (offset === 0) this.#pieces = [];
    this.#pieces.push(bytes);
  }

  #restart(snapshot: SnapshotMetadata): void {
    this.#log = logAfter(snapshot);
    this.#cache.reset(snapshot.index);
  }
}
