/** The clerk's operations on several keys of one shard: `atomic` and `getEntries`. */
import {
  type AtomicOperation,
  type Commit,
  KEYS_MAX,
  keysOf,
  locksOf,
} from '../../../actors/kv/entry-commands.js';
import { interrupted, onAbort, signalOf } from '../../runtime/support/aborted.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import { BOOLEAN, checkOptions } from '../../runtime/support/misspelt.js';
import type { RequestOptions } from '../../store/clients/base-client.js';
import { bytesOf, checkedKey, expiryOf, type Value } from './arguments.js';
import { hashTagOf, keyTextOf, shardOfKey } from './entries/keys.js';
import { type Entry, entryIn, type ReadValue, type ValueOptions } from './entries/listing.js';
import { type QueryPorts, queryPage } from './entries/query.js';

/** The key must have this revision. Null requires a missing key. An `Entry` is a valid check. */
export interface KeyCheck {
  readonly key: string;
  readonly revision: number | null;
}

/** The lock must be held with this token. A `HeldLock` and a `Leadership` are valid checks. */
export interface LockCheck {
  readonly lock: string;
  readonly token: number;
}

/**
 * The argument of `Clerk.atomic`. Each list has at most 1,000 elements. A transaction that also
 * checks locks has the type `Transaction<KeyCheck | LockCheck>`.
 */
export interface Transaction<Check extends KeyCheck | LockCheck = KeyCheck> {
  readonly checks?: readonly Check[];
  /** `ttlMs` and `keepTtl` work as in `Clerk.put`. */
  readonly puts?: readonly {
    readonly key: string;
    readonly value: Value;
    readonly ttlMs?: number;
    readonly keepTtl?: boolean;
  }[];
  readonly deletes?: readonly string[];
}

/** The options of `Clerk.atomic`. */
export interface AtomicOptions extends RequestOptions {
  /** Resolves with a `RevisionResult` instead of `{ ok }`; default false. */
  readonly returnRevision?: boolean | undefined;
}

/** The result of `Clerk.atomic` with `returnRevision`. */
export type RevisionResult =
  | {
      readonly ok: true;
      /** The revision of the transaction's last change, or null if it has changed nothing. */
      readonly revision: number | null;
      /** The keys of the puts and then of the deletes, as checks for the next transaction. */
      readonly written: readonly KeyCheck[];
    }
  | { readonly ok: false; readonly revision?: undefined; readonly written?: undefined };

/** The options of `Clerk.getEntry` and `Clerk.getEntries`. */
export interface EntryOptions<Bytes extends boolean = false>
  extends RequestOptions,
    ValueOptions<Bytes> {}

const NOT_A_CHECK =
  'is not an entry, a held lock or a leadership; for a missing key, use { key, revision: null }';
const PUT_ADVICE =
  'put the condition into the checks of atomic, as { key, revision }, with null for a missing ' +
  'key; to write without a condition, pass only { key, value }';
const PUT_FIELDS = { key: 0, value: 0, ttlMs: 0, keepTtl: BOOLEAN };
const ENTRY_FIELDS = { ...PUT_FIELDS, revision: 0 };

/** Returns the smaller command `atomic` if that is enough. Throws `USAGE` or `LIMIT`. */
export function atomicOperation(
  transaction: Transaction<KeyCheck | LockCheck>,
  { returnRevision }: AtomicOptions,
): AtomicOperation {
  checkOptions('atomic', transaction, { checks: 0, puts: 0, deletes: 0 });
  const { checks = [], puts = [], deletes = [], ...others } = transaction;
  // A misnamed list is refused even if it is undefined, because the next call may fill it.
  for (const name of Object.keys(others)) throw usage(`a transaction has no list '${name}'`);
  const keyChecks = checkedList('checks', checks).filter(isKeyCheck);
  const operation = {
    locks: checks.filter(isLockCheck).map(({ lock, token }) => {
      return { name: checkedKey(lock), token: checkedToken(token) };
    }),
    checks: keyChecks.map((check) => {
      if (check?.key === undefined) throw usage(`checks[${checks.indexOf(check)}] ${NOT_A_CHECK}`);
      return { key: checkedKey(check.key), revision: checkedRevision(check.revision) };
    }),
    puts: checkedList('puts', puts).map((it) => {
      const expiry = expiryOf(it?.ttlMs, it?.keepTtl);
      return { key: checkedKey(it?.key), value: bytesOf(it.value), ...expiry };
    }),
    deletes: checkedList('deletes', deletes).map(checkedKey),
  } as const;
  const written = new Set<string>();
  for (const key of [...puts.map((it) => it.key), ...deletes]) {
    if (written.has(key)) throw usage(`a transaction may write '${key}' only once`);
    written.add(key);
  }
  checkPutFields(puts, keyChecks);
  const isExtended =
    returnRevision || operation.locks.length > 0 || operation.puts.some((put) => put.keepsTtl);
  return { type: isExtended ? 'transaction' : 'atomic', ...operation };
}

export function revisionResult(
  { puts, deletes }: AtomicOperation,
  commit: Commit | undefined,
): RevisionResult {
  if (commit === undefined) return { ok: false };
  const written = [...puts.map(({ key }) => key), ...deletes].map((key, at) => {
    return { key: keyTextOf(key), revision: commit.puts[at]?.revision ?? null };
  });
  return { ok: true, revision: commit.revision || null, written };
}

function isLockCheck(check: KeyCheck | LockCheck): check is LockCheck {
  return 'lock' in Object(check) && 'token' in check;
}

/** An object with the fields of both kinds is both checks, so that no condition is lost. */
function isKeyCheck(check: KeyCheck | LockCheck): check is KeyCheck {
  return !isLockCheck(check) || 'key' in check;
}

/**
 * A put may be a changed `Entry`, also under another key, if `checks` has its revision. Every
 * missing key has the revision null, so that revision needs a check of the same key.
 */
function checkPutFields(puts: Required<Transaction>['puts'], checks: readonly KeyCheck[]): void {
  for (const put of puts) {
    const isChecked =
      'revision' in put &&
      checks.some(
        (it) => it.revision === put.revision && (it.revision !== null || it.key === put.key),
      );
    if ('revision' in put && put.revision !== undefined && !isChecked) {
      throw usage(`a put of atomic has no option 'revision': ${PUT_ADVICE}`);
    }
    checkOptions('a put of atomic', put, isChecked ? ENTRY_FIELDS : PUT_FIELDS);
  }
}

/** The shard of a transaction. A lock's name selects its shard in the same way as a key. */
export function shardOfAtomic(operation: AtomicOperation, shards: number): number {
  const keys = keysOf(operation);
  const shard = commonShard(keys, shards);
  const names = locksOf(operation).map(({ name }) => name);
  const [key] = keys;
  if (shards === 1 || key === undefined) return commonShard(names, shards);
  const name = names.find((it) => (hashTagOf(it) ?? it) !== (hashTagOf(key) ?? key));
  if (name === undefined) return shard;
  const tag = hashTagOf(key);
  const advice =
    tag === undefined
      ? `name it '{app}${name}', and the key '{app}${key}'`
      : `name it '{${tag}}${name}'`;
  const problem = `in a sharded store, the lock or election '${name}' needs the keys' hash tag`;
  throw usage(keyTextOf(`${problem}: ${advice}`));
}

/** Also refuses keys that share a shard by chance, because the next pair of keys might not. */
function commonShard(keys: readonly string[], shards: number): number {
  const [first] = keys;
  if (shards === 1 || first === undefined) return 0;
  const tag = hashTagOf(first) ?? first;
  const other = keys.find((key) => (hashTagOf(key) ?? key) !== tag);
  if (other === undefined) return shardOfKey(first, shards);
  throw usage(
    `'${keyTextOf(first)}' and '${keyTextOf(other)}' cannot be used together in a sharded store: ` +
      "give them the same hash tag, as in '{bank}a' and '{bank}b'",
  );
}

export function readEntries<Bytes extends boolean>(
  ports: QueryPorts,
  names: readonly string[],
  options: EntryOptions<Bytes> | undefined,
): Promise<(Entry<ReadValue<Bytes>> | null)[]> {
  const signal = signalOf(options);
  const format = { bytes: options?.bytes };
  const keys = checkedList('keys', names).map(checkedKey);
  const shard = commonShard(keys, ports.router.shards);
  const aborted = () => interrupted('the request was aborted', signal);
  if (signal?.aborted) throw aborted();
  const client = ports.router.shard(shard);
  return new client.Promise((resolve, reject) => {
    const unsubscribe = onAbort(signal, () => {
      cancel();
      reject(aborted());
    });
    const cancel = queryPage(ports, shard, { type: 'get', keys }, (page) => {
      unsubscribe();
      if (page instanceof ConclaveError) return reject(page);
      const entries = new Map(page.records.map((record) => [record.key, entryIn(record, format)]));
      resolve(keys.map((key) => entries.get(key) ?? null));
    });
  });
}

function checkedList<T>(name: string, list: readonly T[]): readonly T[] {
  if (!Array.isArray(list)) throw usage(`${name} must be an array, not ${typeof list}`);
  if (list.length <= KEYS_MAX) return list;
  throw new ConclaveError(
    'LIMIT',
    `one call takes at most ${KEYS_MAX} ${name}, not ${list.length}`,
  );
}

function checkedRevision(revision: number | null): number {
  if (revision === null || (Number.isSafeInteger(revision) && revision > 0)) return revision ?? 0;
  throw usage(`a check needs an entry's revision, or null for a missing key, not ${revision}`);
}

function checkedToken(token: number): number {
  if (Number.isSafeInteger(token) && token > 0) return token;
  throw usage(`a check of a lock needs the token of its holder, not ${token}`);
}
