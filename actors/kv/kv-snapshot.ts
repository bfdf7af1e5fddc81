/**
 * The snapshot of a key/value shard: a head with the locks, the change log's blocks and replaced
 * values, and the keys. Each optional part is written only if it is in use, so a snapshot
 * never needs a newer cluster version than its entries did.
 */
import { type ByteReader, ByteWriter } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import { itemsRestoring } from '../codec/unit-reader.js';
import type { RestoreSink } from '../raft/backlog.js';
import { closing } from '../rsm/closing.js';
import { ChangeLog, LOG_BLOCK, LOG_HEAD } from './change-log.js';
import type { KeyStore } from './key-store.js';
import type { Locks } from './locks.js';
import { LoggedValues, VALUES_HEAD } from './logged-values.js';
import { REPLACED_VALUE } from './replaced-values.js';
import { REVISION_STATE, RevisionCounter } from './revision-counter.js';
import { INDEX_STATE, TransactionIndex } from './transaction-index.js';

const SNAPSHOT_VERSION = 1;
/** Version 1, followed by the locks' queues. */
const SNAPSHOT_VERSION_WAITERS = 2;
/** The version floor, if it is above 0, and a snapshot follow. */
const VERSION_FLOOR = 3;
/** The counter, the head of the change log and a snapshot follow. Its items have more fields. */
const REVISIONS = 4;
/** The index of transactions follows, and then `REVISIONS`. It needs cluster version 5. */
const TRANSACTIONS = 5;
/** The head of `LoggedValues` follows, and then one of the two above. It needs version 5 too. */
const LOGGED_VALUES = 6;
/** The first byte if the shard has `hasUniqueVersions`. It needs cluster version 7. */
const UNIQUE_VERSIONS = 7;

export interface SnapshotSizes {
  /** The largest state that is snapshotted in one piece, rather than in chunks; default 512 KiB. */
  readonly wholeBytesMax: number;
  /** The approximate size of a snapshot chunk; default 64 KiB. */
  readonly chunkBytes: number;
}

type Chunks = Generator<Uint8Array, void, Uint8Array | undefined>;

/** The chunk that is being filled. */
interface Output {
  writer: ByteWriter;
  readonly chunkBytes: number;
}

/** The recent changes of a shard, which a backup leaves out. */
type History = Pick<KeyStore, 'log' | 'transactions'>;

export function writeSnapshot(
  keys: KeyStore,
  locks: Locks,
  { wholeBytesMax, chunkBytes }: SnapshotSizes,
  { log, transactions }: History = keys,
): Uint8Array | Iterable<Uint8Array> {
  const writer = new ByteWriter(4096);
  if (keys.hasUniqueVersions) writer.u8(UNIQUE_VERSIONS);
  if (keys.versionFloor > 0) writer.u8(VERSION_FLOOR).number(keys.versionFloor);
  const values = log.values?.freeze() ?? [];
  if (log.values !== undefined) {
    const { watched, isConverted } = log.values;
    const head = { watchedPrefixes: watched.prefixes, isConverted, replacedCount: values.length };
    VALUES_HEAD.write(writer.u8(LOGGED_VALUES), head);
  }
  if (transactions) INDEX_STATE.write(writer.u8(TRANSACTIONS), transactions);
  if (keys.revisions !== undefined) REVISION_STATE.write(writer.u8(REVISIONS), keys.revisions);
  const blocks = keys.revisions === undefined ? [] : log.freeze(writer);
  locks.write(writer.u8(locks.hasWaiters ? SNAPSHOT_VERSION_WAITERS : SNAPSHOT_VERSION));
  writer.u32(keys.items.use.keys);
  const items = keys.items.freeze();
  const writeItem = keys.itemWriter();
  if (keys.items.use.bufferBytes + log.sizeBytes <= wholeBytesMax) {
    for (const block of blocks) LOG_BLOCK.write(writer, block);
    for (const value of values) REPLACED_VALUE.write(writer, value);
    for (const item of items) writeItem(writer, item);
    return writer.finish();
  }
  const output = { writer, chunkBytes };
  const parts = [
    chunksOf(output, blocks, LOG_BLOCK.write),
    chunksOf(output, values, REPLACED_VALUE.write),
    chunksOf(output, items, writeItem),
  ];
  return closing(allChunks(output, parts), () => items.return());
}

function* chunksOf<T>(
  output: Output,
  units: Iterable<T>,
  write: (writer: ByteWriter, unit: T) => void,
): Chunks {
  for (const unit of units) {
    write(output.writer, unit);
    if (output.writer.sizeBytes < output.chunkBytes) continue;
    const free = yield output.writer.finishInPlace();
    output.writer = ByteWriter.in(free, 1.25 * output.chunkBytes);
  }
}

function* allChunks(output: Output, parts: readonly Chunks[]): Chunks {
  for (const part of parts) yield* part;
  yield output.writer.finishInPlace();
}

export function restoreSnapshot(keys: KeyStore, locks: Locks): RestoreSink {
  let blocksLeft = 0;
  let valuesLeft = 0;
  const readHead = (reader: ByteReader): number => {
    let tag = reader.u8();
    keys.hasUniqueVersions = tag === UNIQUE_VERSIONS;
    if (tag === UNIQUE_VERSIONS) tag = reader.u8();
    keys.versionFloor = tag === VERSION_FLOOR ? reader.count() : 0;
    if (tag === VERSION_FLOOR) tag = reader.u8();
    const values = tag === LOGGED_VALUES ? VALUES_HEAD.read(reader) : undefined;
    if (tag === LOGGED_VALUES) tag = reader.u8();
    keys.transactions =
      tag === TRANSACTIONS ? new TransactionIndex(INDEX_STATE.read(reader)) : undefined;
    if (tag === TRANSACTIONS) tag = reader.u8();
    keys.revisions =
      tag === REVISIONS ? new RevisionCounter(REVISION_STATE.read(reader)) : undefined;
    const logHead = tag === REVISIONS ? LOG_HEAD.read(reader) : undefined;
    keys.log = new ChangeLog(logHead);
    keys.log.values = values && new LoggedValues(keys.log, keys.items, values);
    valuesLeft = values?.replacedCount ?? 0;
    blocksLeft = logHead?.blockCount ?? 0;
    if (tag === REVISIONS) tag = reader.u8();
    if (tag !== SNAPSHOT_VERSION && tag !== SNAPSHOT_VERSION_WAITERS) {
      throw new MalformedMessage(`unsupported snapshot version ${tag}`);
    }
    locks.read(reader, tag === SNAPSHOT_VERSION_WAITERS);
    return blocksLeft + valuesLeft + reader.u32();
  };
  // A snapshot replaces the whole state (F6).
  keys.clear();
  return itemsRestoring(readHead, (reader) => {
    if (blocksLeft > 0) {
      keys.log.restoreBlock(LOG_BLOCK.read(reader));
      blocksLeft--;
    } else if (valuesLeft > 0) {
      const value = REPLACED_VALUE.read(reader);
      keys.log.values?.keep({ ...value, bytes: new Uint8Array(value.bytes) });
      valuesLeft--;
    } else keys.readItem(reader);
  });
}
