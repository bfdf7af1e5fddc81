/**
 * The encoding of the operations that use revisions: transactions, expiry, listing and watching.
 * They need cluster version 4, or 5 where noted. Keys and prefixes are byte strings here
 * (`byte-strings.ts`).
 */
import { limit } from '../../machines/limits.js';
import { ByteReader, ByteWriter, briefBytes } from '../codec/bytes.js';
import {
  appended,
  blob,
  count,
  decode,
  flag,
  list,
  oneOf,
  remaining,
  type Schema,
  struct,
  u32,
  union,
  type ValueOf,
  view,
} from '../codec/schema.js';
import { NO_KEY, OK } from './commands.js';

/** The most checks, puts or deletes in a transaction, and the most keys in one read. */
export const KEYS_MAX = 1000;
/** The largest change log of a shard. */
export const HISTORY_BYTES_MAX = limit('kv.historyBytes', 16 * 1024 * 1024, [256, 8192]);

/** The codes continue those of `commands.ts`. */
const FIRST_CODE = 32;
/** A `ttlMicros` of 0 means that the key does not expire. */
const WRITE = struct({ key: blob, value: view, ttlMicros: count });
/** Revision 0 stands for a missing key. */
const CHECK = struct({ key: blob, revision: count });
const KEYS = list(blob, KEYS_MAX);
const CHECKS = list(CHECK, KEYS_MAX);
const ATOMIC = struct({ checks: CHECKS, puts: list(WRITE, KEYS_MAX), deletes: KEYS });
const TRANSACTION = struct({
  checks: CHECKS,
  /** Each lock must be held with this fencing token. */
  locks: list(struct({ name: blob, token: count }), KEYS_MAX),
  /** With `keepsTtl`, the key keeps its deadline, and `ttlMicros` is not used. */
  puts: list(struct({ key: blob, value: view, ttlMicros: count, keepsTtl: flag }), KEYS_MAX),
  deletes: KEYS,
});

/** The result of `transaction`, after the status `OK`. */
export const COMMIT = struct({
  /** The revision of the last change, or 0 if the transaction has changed nothing. */
  revision: count,
  puts: list(struct({ version: count, revision: count })),
});
export type Commit = ValueOf<typeof COMMIT>;

/** A watcher's progress in one shard. It has seen the watched keys as they were at `revision`. */
const POSITION = struct({
  /** See `ChangeLog.id`. It is 0 before the first reply. */
  history: count,
  revision: count,
  /** If true, the watcher has only seen the keys below `nextKey`. */
  isListing: flag,
  nextKey: blob,
});
export type WatchPosition = ValueOf<typeof POSITION>;

const START = struct({ history: count, historyBytes: u32 });
const START_WATCH = struct({
  history: count,
  historyBytes: u32,
  /** From now on, the log keeps the values of the keys with these prefixes. */
  prefixes: KEYS,
  /** Whether to start the `TransactionIndex`. */
  needsIndex: flag,
});
const CHANGES = struct({ prefix: blob, position: POSITION });

export const ENTRY_OPERATION = union('an operation', {
  /** Starts counting revisions. Unless `history` is 0, it also starts logging all values. */
  start: [32, START],
  put: [33, WRITE],
  /** Extends the life of a key that still has this revision. */
  renew: [34, struct({ key: blob, revision: count, ttlMicros: count })],
  atomic: [35, ATOMIC],
  /** Extends `atomic`, and returns a `Commit`. It needs cluster version 5. */
  transaction: [36, TRANSACTION],
  /** Like `start`, for a log with `LoggedValues`. It needs cluster version 5. */
  startWatch: [37, START_WATCH],
  // The other operations are queries, which return a `Page`.
  get: [40, struct({ keys: KEYS })],
  list: [41, struct({ prefix: blob, nextKey: blob, keysMax: u32 })],
  changes: [42, CHANGES],
  /**
   * Asks the leader for pushes; see `watch-publisher.ts`. `prefixes` are a `PrefixCover`'s.
   * `watcherCount` is for metrics, and includes the client's watches that begin with this shard.
   */
  subscribe: [43, struct({ address: blob, prefixes: KEYS, watcherCount: appended(u32, 0) })],
  /** Returns no `Page`; see `decodeTtlMs`. It needs cluster version 5. */
  ttl: [44, struct({ key: blob })],
  /** Like `changes`, with whole transactions and `transactionMark`s. It needs cluster version 5. */
  transactions: [45, CHANGES],
  /** The changes after a revision, without their values. It needs cluster version 5. */
  changedKeys: [46, struct({ prefixes: KEYS, history: count, revision: count })],
});
export type EntryOperation = ValueOf<typeof ENTRY_OPERATION>;
export type OperationOf<Type> = Extract<EntryOperation, { type: Type }>;

export type ChangesQuery = OperationOf<'changes' | 'transactions'>;
export type AtomicOperation = OperationOf<'atomic' | 'transaction'>;

export function isAtomic(operation: EntryOperation): operation is AtomicOperation {
  return operation.type === 'atomic' || operation.type === 'transaction';
}

export function isEntryOperation(bytes: Uint8Array): boolean {
  return (bytes[0] ?? 0) >= FIRST_CODE;
}

export function encodeOperation(operation: EntryOperation): Uint8Array {
  const writer = new ByteWriter(briefBytes(256));
  ENTRY_OPERATION.write(writer, operation);
  return writer.finishInPlace();
}

/** The keys that an operation names, which must all belong to its shard. */
export function keysOf(operation: EntryOperation): readonly string[] {
  if (operation.type === 'get') return operation.keys;
  if (!isAtomic(operation)) return 'key' in operation ? [operation.key] : [];
  const { checks, puts, deletes } = operation;
  return [...checks, ...puts].map(({ key }) => key).concat(deletes);
}

/** The locks that an operation checks, which must also belong to its shard. */
export function locksOf(operation: EntryOperation): OperationOf<'transaction'>['locks'] {
  return operation.type === 'transaction' ? operation.locks : [];
}

export function addsData(operation: EntryOperation): boolean {
  return operation.type === 'put' || (isAtomic(operation) && operation.puts.length > 0);
}

/** Decodes the result of `transaction`. Returns undefined if a check has failed. */
export function decodeCommit(result: Uint8Array): Commit | undefined {
  return result[0] === OK ? decode(COMMIT, result.subarray(1)) : undefined;
}

/** Decodes the result of `ttl`: null for a missing key, and Infinity for a key without a TTL. */
export function decodeTtlMs(result: Uint8Array): number | null {
  if (result[0] === NO_KEY) return null;
  return Math.ceil(new ByteReader(result.subarray(1)).number() / 1000);
}

/** Decodes the revision in the result of `put`. `decodeWrite` decodes the version before it. */
export function decodePutRevision(result: Uint8Array): number {
  return new ByteReader(result.subarray(9)).count();
}

/**
 * `put` and `delete` are changes, and `entry` is a key's current state. Watchers do not see the
 * other types: a `barePut` lacks its value, and a `sharedPut` refers to it (`logged-values.ts`).
 */
const RECORD_TYPE = oneOf('put', 'delete', 'entry', 'barePut', 'sharedPut');

export interface KeyRecord {
  readonly type: ValueOf<typeof RECORD_TYPE>;
  readonly key: string;
  readonly revision: number;
  /** A view. It is empty for a delete. */
  readonly value: Uint8Array;
}

export const NO_VALUE: Uint8Array = new Uint8Array();

export function withoutValue({ key, revision }: KeyRecord): KeyRecord {
  return { type: 'barePut', key, revision, value: NO_VALUE };
}

/** It starts like the key of a lock but is none, so it collides with no other key. */
export const TRANSACTION_KEY = '\xff';

/**
 * In a page or a push, this record precedes each change that is not the first of its transaction.
 * `start` is the revision of that first change, which the watcher may not see.
 */
export function transactionMark(start: number): KeyRecord {
  return { type: 'entry', key: TRANSACTION_KEY, revision: start, value: NO_VALUE };
}

/** Every write encodes a record, so this avoids the overhead of `struct`. */
export const KEY_RECORD: Schema<KeyRecord> = {
  write: (writer, { type, key, revision, value }) => {
    RECORD_TYPE.write(writer, type);
    writer.byteString(key).number(revision).bytes(value);
  },
  read: (reader) => ({
    type: RECORD_TYPE.read(reader),
    key: reader.byteString(),
    revision: reader.count(),
    value: reader.bytes(),
  }),
};
export const KEY_RECORDS = remaining(KEY_RECORD);

export function recordBytes({ key, value }: KeyRecord): number {
  return 17 + key.length + value.length;
}

/** The result of a query, after the status `OK`. Its changes come before its entries. */
export const PAGE = struct({
  history: count,
  /** The page has the changes up to this revision, and the entries as they were then. */
  revision: count,
  /** False if the page ends early because of its size. */
  isComplete: flag,
  records: KEY_RECORDS,
});
export type Page = ValueOf<typeof PAGE>;
