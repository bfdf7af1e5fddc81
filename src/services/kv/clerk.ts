/**
 * The clerk, which is the client of the key/value store. It finds and caches the leader, and
 * retries each request until it gets a reply. A write takes effect once, however often it is sent.
 * A timeout does not mean that the write failed: its outcome may be unknown.
 */

import {
  decodeDeleted,
  decodeFetched,
  decodeGot,
  decodeShortageResult,
  decodeWrite,
  encodeAppend,
  encodeDelete,
  encodeGet,
  encodeLimitedAppend,
  encodePut,
  encodePutIf,
  NOT_A_COMMAND,
  OK,
  VALUE_BYTES_MAX,
  VALUE_TOO_LARGE,
} from '../../../actors/kv/commands.js';
import { decodeCommit, decodeTtlMs, encodeOperation } from '../../../actors/kv/entry-commands.js';
import type { RequestKind } from '../../../actors/rsm/requests.js';
import { signalOf } from '../../runtime/support/aborted.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import {
  BOOLEAN,
  checkCallOptions,
  checkOptions,
  type NamesOf,
  NUMBER,
  ValueRule,
} from '../../runtime/support/misspelt.js';
import { runAsync, tryAsync } from '../../runtime/support/promises.js';
import {
  failure,
  limitsOf,
  REQUEST_OPTIONS,
  type RequestOptions,
  withCloseReason,
} from '../../store/clients/base-client.js';
import { type CapacityCheck, shortageError } from '../../store/replicas/shortage.js';
import {
  bytesOf,
  checkedKey,
  checkedName,
  checkedVersion,
  expiryOf,
  unlessIterated,
  type Value,
} from './arguments.js';
import type { ClerkRuntime } from './clerk-runtime.js';
import { Election } from './election.js';
import { type MonitorOptions, ON_SILENCE } from './entries/contact-monitor.js';
import { shardOfKey, valueTextOf } from './entries/keys.js';
import { type Entry, type KeyListOptions, Listing, type ReadValue } from './entries/listing.js';
import type { Change, OpenWatch, WatchOptions } from './entries/watcher.js';
import { type ClaimOptions, type KeepAliveOptions, type KeptKey, keepKey } from './kept-key.js';
import type { KeyRouter } from './key-router.js';
import { Lock, type LockContext } from './lock.js';
import { type LockHub, LockSession } from './lock-session.js';
import { SharedRouter } from './shared-router.js';
import { SourceIterator } from './source-iterator.js';
import {
  type AtomicOptions,
  atomicOperation,
  type EntryOptions,
  type KeyCheck,
  type LockCheck,
  type RevisionResult,
  readEntries,
  revisionResult,
  shardOfAtomic,
  type Transaction,
} from './transaction.js';

const ENTRY_OPTIONS = { bytes: BOOLEAN, ...REQUEST_OPTIONS };
const PUT_OPTIONS = { ttlMs: 0, keepTtl: BOOLEAN, ...REQUEST_OPTIONS };
const ATOMIC_OPTIONS = { returnRevision: BOOLEAN, ...REQUEST_OPTIONS };
const WATCH_OPTIONS = {
  prefix: 0,
  cursor: 0,
  bytes: BOOLEAN,
  transactions: BOOLEAN,
  contactTimeoutMs: 0,
  signal: 0,
};
const APPEND_REFUSED =
  `the append had no effect, because the value would exceed ${VALUE_BYTES_MAX} bytes and could ` +
  'not be read from every server; continue under another key';

/** The options of a clerk. */
export interface ClerkOptions {
  /** An operation rejects with `TIMEOUT` after this many milliseconds; default: no timeout. */
  readonly timeoutMs?: number;
  /**
   * How reads are made linearizable; default `index`. With `index` the leader confirms its
   * leadership by a heartbeat round or its lease. With `log` each read is a log entry and costs as
   * much as a write, which is useful in benchmarks.
   */
  readonly reads?: 'index' | 'log';
}

export const CLERK_OPTIONS: NamesOf<ClerkOptions> = {
  timeoutMs: NUMBER,
  reads: new ValueRule("'index' or 'log'", (it) => it === 'index' || it === 'log'),
};

/** The options of `Clerk.put`. */
export interface PutOptions extends RequestOptions {
  /** The key is deleted after at least this many milliseconds; default: it does not expire. */
  readonly ttlMs?: number | undefined;
  /** The key keeps the TTL that it has, if any; default false. Do not pass `ttlMs` too. */
  readonly keepTtl?: boolean | undefined;
}

/** The result of `putIf`. On success, `version` is the key's new version. */
export type PutIfResult =
  | { readonly ok: true; readonly version: number }
  /**
   * `version`: the key has a different version. `nokey`: the key does not exist. `maybe`: the
   * outcome is unknown, and the value may have been written.
   */
  | { readonly ok: false; readonly error: 'version' | 'nokey' | 'maybe' };

/** The services that a store provides to its clerks. */
export interface ClerkHost {
  readonly runtime: ClerkRuntime;
  /** Throws while the store refuses writes that add data. */
  readonly assertCapacity?: CapacityCheck;
  /** See `StoreAccess.lastShortage`. */
  readonly lastShortage?: (() => Error | undefined) | undefined;
  /** Whether appends must keep values within `VALUE_BYTES_MAX`. */
  readonly limitsValues?: boolean;
  readonly locks: LockHub;
  readonly watch?: OpenWatch;
}

/**
 * A client of the key/value store. Reads are linearizable, and each write takes effect once, also
 * across a failover. After a `TIMEOUT`, a write may or may not have taken effect.
 *
 * @example
 * const clerk = store.clerk({ timeoutMs: 5000 });
 * const version = await clerk.put('k', 'v');
 * await clerk.putIf('k', 'w', version); // { ok: true, version: version + 1 }
 */
export class Clerk {
  /** The clerk closes this router after it has released its locks. */
  readonly #storeRouter: KeyRouter;
  /** This clerk's view of `#storeRouter`. It is closed first. */
  readonly #router: KeyRouter;
  readonly #options: ClerkOptions;
  readonly #host: ClerkHost;
  readonly #locks: LockSession;
  readonly #Promise: PromiseConstructor;

  constructor(router: KeyRouter, options: ClerkOptions, host: ClerkHost) {
    const { timeoutMs = Number.POSITIVE_INFINITY } = options;
    if (!(timeoutMs > 0)) throw usage(`timeoutMs must be above 0, not ${timeoutMs}`);
    this.#storeRouter = router;
    this.#router = new SharedRouter(router);
    this.#options = options;
    this.#host = host;
    this.#Promise = host.runtime.Promise;
    this.#locks = new LockSession(host.locks, () => this.#router.close());
  }

  /**
   * Reads a value as a string. Resolves with null if the key does not exist. Invalid UTF-8 becomes
   * lone surrogates, so writing it back rejects with `USAGE`.
   */
  get(key: string, options?: RequestOptions): Promise<string | null> {
    return this.#read('get', key, options, (result) => {
      const got = decodeGot(result);
      return got && valueTextOf(got.value);
    });
  }

  /** Reads a value as bytes. Resolves with null if the key does not exist. */
  getBytes(key: string, options?: RequestOptions): Promise<Uint8Array | null> {
    return this.#read('getBytes', key, options, (result) => decodeGot(result)?.value ?? null);
  }

  /** Reads a value and its version, which increases by 1 with each write and never repeats. */
  getVersioned(
    key: string,
    options?: RequestOptions,
  ): Promise<{ value: string; version: number } | null> {
    return this.#read('getVersioned', key, options, (result) => {
      const got = decodeGot(result);
      return got && { value: valueTextOf(got.value), version: got.version };
    });
  }

  /**
   * Sets a value, and replaces, removes or keeps the key's TTL. Resolves with the new version.
   *
   * @example
   * await clerk.put('cache/x', 'v', { ttlMs: 60_000 });
   */
  put(key: string, value: Value, options?: PutOptions): Promise<number>;
  put(key: string, value: Value, given?: PutOptions, collection?: unknown): Promise<number> {
    const options = unlessIterated(given, collection);
    const limits = options && { timeoutMs: options.timeoutMs, signal: options.signal };
    const command = () => this.#putCommand(key, value, options);
    const decode = options?.keepTtl ? this.#committedVersionIn : this.#versionIn;
    return this.#ask('put', key, limits as RequestOptions, 'once', command, decode);
  }

  /**
   * Appends to a value, creating the key if necessary. Resolves with the key's new version. In a
   * cluster, rejects with `LIMIT` if the value would become too large to read: about 64 MiB.
   */
  append(key: string, value: Value, options?: RequestOptions): Promise<number> {
    const command = () => this.#appendCommand(key, value, { isFetching: false });
    return this.#ask('append', key, options, 'once', command, this.#versionIn);
  }

  /** Appends to a value. Resolves with the previous value, which is empty for a new key. */
  fetchAppend(key: string, value: Value, options?: RequestOptions): Promise<string> {
    const command = () => this.#appendCommand(key, value, { isFetching: true });
    const decode = (result: Uint8Array) => valueTextOf(decodeFetched(this.#accepted(result)));
    return this.#ask('fetchAppend', key, options, 'once', command, decode);
  }

  /**
   * Sets a value if the key has `version`. Version 0 requires that the key does not exist. A key
   * that was deleted and created again has a higher version.
   */
  putIf(
    key: string,
    value: Value,
    version: number,
    options?: RequestOptions,
  ): Promise<PutIfResult> {
    return tryAsync(this.#Promise, () => {
      checkOptions('putIf', options, REQUEST_OPTIONS);
      const bytes = encodePutIf(this.#writable(key), bytesOf(value), checkedVersion(version));
      const limits = limitsOf('putIf', options, this.#options.timeoutMs);
      const client = this.#router.of(key);
      return client.ask('once', bytes, ...limits).then((outcome): PutIfResult => {
        if (outcome.ok) return decodeWrite(this.#accepted(outcome.result));
        const { closeReason } = client;
        if (outcome.isUnknown && closeReason === undefined) return { ok: false, error: 'maybe' };
        throw withCloseReason(failure(outcome, 'once'), closeReason);
      });
    });
  }

  /** Deletes a key. Resolves with whether it existed. */
  delete(key: string, options?: RequestOptions): Promise<boolean>;
  delete(key: string, given?: RequestOptions, collection?: unknown): Promise<boolean> {
    const options = unlessIterated(given, collection);
    const command = () => encodeDelete(checkedName(key));
    return this.#ask('delete', key, options, 'once', command, decodeDeleted);
  }

  /**
   * Reads a value with its revision. Resolves with null if the key does not exist.
   *
   * @example
   * const entry = await clerk.getEntry('config/db'); // { key, value, revision } or null
   * const image = await clerk.getEntry('logo', { bytes: true }); // the value is a Uint8Array
   */
  getEntry<Bytes extends boolean = false>(
    key: string,
    options?: EntryOptions<Bytes>,
  ): Promise<Entry<ReadValue<Bytes>> | null> {
    return this.#entries('getEntry', [key], options).then((entries) => entries[0] ?? null);
  }

  /**
   * Reads the milliseconds until a key expires. Resolves with Infinity if the key has no TTL, and
   * with null if the key does not exist.
   *
   * @example
   * const leftMs = await clerk.getTtl('cache/x');
   */
  getTtl(key: string, options?: RequestOptions): Promise<number | null> {
    const query = () => encodeOperation({ type: 'ttl', key: checkedKey(key) });
    return this.#ask('getTtl', key, options, 'read', query, decodeTtlMs);
  }

  /**
   * Reads up to 1,000 keys at one point in time. In a sharded store they must share a hash tag.
   *
   * @example
   * const [a, b] = await clerk.getEntries(['{bank}a', '{bank}b']);
   */
  getEntries<Bytes extends boolean = false>(
    keys: readonly string[],
    options?: EntryOptions<Bytes>,
  ): Promise<(Entry<ReadValue<Bytes>> | null)[]> {
    return this.#entries('getEntries', keys, options);
  }

  /**
   * Applies all puts and deletes if every check holds, and otherwise none. A check is an entry, a
   * held lock or a leadership. In a sharded store the keys and the names of locks must share a hash
   * tag. With `returnRevision`, a success also has the new revisions.
   *
   * @example
   * const { ok } = await clerk.atomic({
   *   checks: [{ key: 'name/sam', revision: null }],
   *   puts: [{ key: 'name/sam', value: 'user 1' }],
   * });
   */
  atomic(
    transaction: Transaction<KeyCheck | LockCheck>,
    options: AtomicOptions & { readonly returnRevision: true },
  ): Promise<RevisionResult>;
  atomic(
    transaction: Transaction<KeyCheck | LockCheck>,
    options?: AtomicOptions,
  ): Promise<{ ok: boolean }>;
  atomic(
    transaction: Transaction<KeyCheck | LockCheck>,
    options?: AtomicOptions,
  ): Promise<{ ok: boolean }> {
    return tryAsync(this.#Promise, () => {
      checkOptions('atomic', options, ATOMIC_OPTIONS);
      const { returnRevision, timeoutMs } = options ?? {};
      const operation = atomicOperation(transaction, { returnRevision });
      const shard = shardOfAtomic(operation, this.#router.shards);
      const client = this.#router.shard(shard);
      if (operation.puts.length > 0) this.#host.assertCapacity?.(() => shard);
      const decode = (result: Uint8Array) => {
        const ok = this.#accepted(result)[0] === OK;
        return returnRevision ? revisionResult(operation, decodeCommit(result)) : { ok };
      };
      const limits = [timeoutMs ?? this.#options.timeoutMs, signalOf(options)] as const;
      return client.result('once', encodeOperation(operation), decode, ...limits);
    });
  }

  /**
   * Yields entries in the order of their keys' UTF-8 bytes, and fetches them in pages. The list is
   * not a snapshot, but a key that exists throughout appears exactly once.
   *
   * @example
   * for await (const { key, value } of clerk.list({ prefix: 'users/' })) console.log(key, value);
   */
  list<Bytes extends boolean = false>(
    options: KeyListOptions<Bytes> = {},
  ): AsyncIterableIterator<Entry<ReadValue<Bytes>>> & AsyncDisposable {
    return new SourceIterator(this.#router.shard(0), signalOf(options), (onReady) => {
      checkOptions('list', options, { prefix: 0, after: 0, limit: 0, ...ENTRY_OPTIONS });
      const { prefix = '', limit, bytes, timeoutMs = this.#options.timeoutMs } = options;
      const after = options.after === undefined ? undefined : checkedKey(options.after);
      const ports = { router: this.#router, loop: this.#host.runtime.loop, timeoutMs };
      return new Listing(ports, { prefix: checkedKey(prefix), after, limit, bytes }, onReady);
    });
  }

  /**
   * Yields the current entries as puts, then `synced`, and then every change, once and in order for
   * each shard. With a cursor, the missed changes replace the entries. Rejects with
   * `CURSOR_EXPIRED` if those are lost, and with `UNREACHABLE`, `INTERRUPTED` or `CLOSED`.
   *
   * @example
   * for await (const change of clerk.watch({ prefix: 'services/' })) {
   *   if (change.type !== 'synced') console.log(change.type, change.key, change.value);
   * }
   */
  watch<Bytes extends boolean = false>(
    options: WatchOptions<Bytes> = {},
  ): AsyncIterableIterator<Change<ReadValue<Bytes>>> & AsyncDisposable {
    return new SourceIterator(this.#router.shard(0), signalOf(options), (onReady) => {
      checkOptions('watch', options, WATCH_OPTIONS);
      const { prefix = '', cursor, bytes, transactions, contactTimeoutMs } = options;
      const contact = { contactTimeoutMs, [ON_SILENCE]: (options as MonitorOptions)[ON_SILENCE] };
      const range = { prefix: checkedKey(prefix), cursor };
      return this.#watch({ ...range, bytes, transactions, ...contact }, onReady);
    });
  }

  /**
   * Puts a key with a TTL, and renews it until the result, the clerk or the store is closed. With
   * `ifMissing`, it resolves with undefined and writes nothing if the key exists. Otherwise it
   * also puts the key again after an outage, unless another client has written the key.
   *
   * @example
   * const me = await clerk.keepAlive('services/web/1', '10.0.0.1:80', { ttlMs: 5000 });
   * me.signal.addEventListener('abort', () => console.log('the key was not renewed'));
   * await me.close();
   */
  keepAlive(key: string, value: Value, options: ClaimOptions): Promise<KeptKey | undefined>;
  keepAlive(key: string, value: Value, options?: KeepAliveOptions): Promise<KeptKey>;
  keepAlive(
    key: string,
    value: Value,
    options: Partial<ClaimOptions> = {},
  ): Promise<KeptKey | undefined> {
    return tryAsync(this.#Promise, () => {
      const context = this.#lockContext(this.#writable(key));
      const accepted = (result: Uint8Array) => this.#accepted(result);
      return runAsync(this.#Promise, keepKey({ key, value, options }, context, accepted));
    });
  }

  /** Returns a handle to the named lock, without acquiring it. */
  lock(name: string): Lock;
  lock(name: string, misplaced?: object): Lock {
    checkCallOptions('lock', misplaced, {});
    return new Lock(checkedName(name), this.#lockContext(name));
  }

  /** Returns a handle to the named election, without campaigning. */
  election(name: string): Election;
  election(name: string, misplaced?: object): Election {
    checkCallOptions('election', misplaced, {});
    return new Election(checkedName(name), this.#lockContext(name));
  }

  /**
   * Ends the clerk. Pending operations reject with `CLOSED` at once. Resolves when its locks
   * and leaderships are released, or after 2 s if the store does not answer. Never rejects.
   */
  close(): Promise<void> {
    return this.#locks.close().then(() => this.#storeRouter.close());
  }

  [Symbol.dispose](): void {
    void this.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #lockContext(name: string): LockContext {
    return {
      client: this.#router.of(name),
      storeClient: this.#storeRouter.of(name),
      session: this.#locks,
      runtime: this.#host.runtime,
      watch: this.#watch,
      assertCapacity: () => this.#host.assertCapacity?.((shards) => shardOfKey(name, shards)),
      timeoutMs: this.#options.timeoutMs,
    };
  }

  readonly #watch: OpenWatch = (options, onReady) => {
    if (this.#host.watch === undefined) throw usage('only the clerk of a store can watch');
    return this.#host.watch(options, onReady);
  };

  #entries<Bytes extends boolean>(
    method: string,
    keys: readonly string[],
    options: EntryOptions<Bytes> | undefined,
  ): Promise<(Entry<ReadValue<Bytes>> | null)[]> {
    return tryAsync(this.#Promise, () => {
      checkCallOptions(method, options, ENTRY_OPTIONS);
      const timeoutMs = options?.timeoutMs ?? this.#options.timeoutMs;
      return readEntries(
        { router: this.#router, loop: this.#host.runtime.loop, timeoutMs },
        keys,
        options,
      );
    });
  }

  #putCommand(key: string, value: Value, options: PutOptions | undefined): Uint8Array {
    checkOptions('put', options, PUT_OPTIONS);
    const ttlMs = options?.ttlMs ?? undefined;
    const keepTtl = options?.keepTtl;
    if (ttlMs === undefined && !keepTtl) return encodePut(this.#writable(key), bytesOf(value));
    const expiry = expiryOf(ttlMs, keepTtl);
    const put = { key: checkedKey(this.#writable(key)), value: bytesOf(value), ...expiry };
    if (!keepTtl) return encodeOperation({ type: 'put', ...put });
    const transaction = { checks: [], locks: [], puts: [put], deletes: [] };
    return encodeOperation({ type: 'transaction', ...transaction });
  }

  /** Returns the key of a write that adds data. Throws while the disk or memory is nearly full. */
  #writable(key: string): string {
    this.#host.assertCapacity?.((shards) => shardOfKey(checkedName(key), shards));
    return checkedName(key);
  }

  #appendCommand(key: string, value: Value, { isFetching }: { isFetching: boolean }): Uint8Array {
    const name = this.#writable(key);
    const bytes = bytesOf(value);
    if (!this.#host.limitsValues) return encodeAppend(name, bytes, isFetching);
    return encodeLimitedAppend(name, bytes, { isFetching, bytesMax: VALUE_BYTES_MAX });
  }

  /** Throws if the group, or the server of a remote client, has refused the write. */
  #accepted(result: Uint8Array): Uint8Array {
    if (result[0] === VALUE_TOO_LARGE) throw new ConclaveError('LIMIT', APPEND_REFUSED);
    if (result[0] !== NOT_A_COMMAND) return result;
    const resource = decodeShortageResult(result);
    // If the full server is this one, its own error has the details.
    this.#host.assertCapacity?.();
    if (resource !== undefined) throw shortageError(resource);
    const message = "a server rejected the write: check the servers' memory and disk space";
    throw this.#host.lastShortage?.() ?? new ConclaveError('REFUSED', message);
  }

  readonly #versionIn = (result: Uint8Array): number => versionIn(this.#accepted(result));

  /** Decodes the result of a transaction that has one put and no checks. */
  readonly #committedVersionIn = (result: Uint8Array): number =>
    decodeCommit(this.#accepted(result))?.puts[0]?.version as number;

  #read<T>(
    method: string,
    key: string,
    options: RequestOptions | undefined,
    decode: (result: Uint8Array) => T,
  ): Promise<T> {
    // A read in the log needs no session, because a duplicate changes nothing.
    const kind = this.#options.reads === 'log' ? 'plain' : 'read';
    return this.#ask(method, key, options, kind, () => encodeGet(checkedName(key)), decode);
  }

  /**
   * Sends a request. Invalid arguments cause a rejection, not an exception. The method does not
   * use `tryAsync`, because that would allocate one more closure.
   */
  #ask<T>(
    method: string,
    key: string,
    options: RequestOptions | undefined,
    kind: RequestKind,
    encode: () => Uint8Array,
    decode: (result: Uint8Array) => T,
  ): Promise<T> {
    try {
      // A write refuses a number too, which the caller may mean as a TTL or a version.
      if (kind === 'once') checkOptions(method, options, REQUEST_OPTIONS);
      const bytes = encode();
      const limits = limitsOf(method, options, this.#options.timeoutMs);
      return this.#router.of(key).result(kind, bytes, decode, limits[0], limits[1]);
    } catch (error) {
      return this.#Promise.reject<T>(error);
    }
  }
}

function versionIn(result: Uint8Array): number {
  const written = decodeWrite(result);
  if (!written.ok) throw new Error(`unexpected result of a write: '${written.error}'`);
  return written.version;
}
