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
  VALUE_BYTES_MAX,
  VALUE_TOO_LARGE,
} from '../../../actors/kv/commands.js';
import type { RequestKind } from '../../../actors/rsm/requests.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import { warnOfUnknownOptions } from '../../runtime/support/misspelt.js';
import {
  failure,
  limitsOf,
  type RequestOptions,
  withCloseReason,
} from '../../store/clients/base-client.js';
import { shortageError } from '../../store/replicas/shortage.js';
import { bytesOf, checkedName, checkedVersion, type Value } from './arguments.js';
import { Election } from './election.js';
import type { KeyRouter } from './key-router.js';
import { Lock, type LockContext } from './lock.js';
import { LockHub, LockSession } from './lock-session.js';
import { SharedRouter } from './shared-router.js';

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
  /** Throws while the store refuses writes that add data. */
  readonly assertCapacity?: () => void;
  /** See `StoreAccess.lastShortage`. */
  readonly lastShortage?: (() => Error | undefined) | undefined;
  /** Whether appends must keep values within `VALUE_BYTES_MAX`. */
  readonly limitsValues?: () => boolean;
  readonly locks?: LockHub;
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

  constructor(router: KeyRouter, options: ClerkOptions = {}, host: ClerkHost = {}) {
    const { timeoutMs = Number.POSITIVE_INFINITY } = options;
    if (!(timeoutMs > 0)) throw usage(`timeoutMs must be above 0, not ${timeoutMs}`);
    this.#storeRouter = router;
    this.#router = new SharedRouter(router);
    this.#options = options;
    this.#host = host;
    this.#locks = new LockSession(host.locks ?? new LockHub(), () => this.#router.close());
  }

  /** Reads a value as a string. Resolves with null if the key does not exist. */
  get(key: string, options?: RequestOptions): Promise<string | null> {
    return this.#read('get', key, options, (result) => {
      const got = decodeGot(result);
      return got && textOf(got.value);
    });
  }

  /** Reads a value as bytes. Resolves with null if the key does not exist. */
  getBytes(key: string, options?: RequestOptions): Promise<Uint8Array | null> {
    return this.#read('getBytes', key, options, (result) => decodeGot(result)?.value ?? null);
  }

  /** Reads a value and its version, which is the number of writes since the key was created. */
  getVersioned(
    key: string,
    options?: RequestOptions,
  ): Promise<{ value: string; version: number } | null> {
    return this.#read('getVersioned', key, options, (result) => {
      const got = decodeGot(result);
      return got && { value: textOf(got.value), version: got.version };
    });
  }

  /** Sets a value. Resolves with the key's new version. */
  put(key: string, value: Value, options?: RequestOptions): Promise<number> {
    const command = () => encodePut(this.#writable(key), bytesOf(value));
    return this.#ask('put', key, options, 'once', command, this.#versionIn);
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
    const decode = (result: Uint8Array) => textOf(decodeFetched(this.#accepted(result)));
    return this.#ask('fetchAppend', key, options, 'once', command, decode);
  }

  /** Sets a value if the key has `version`. Version 0 requires that the key does not exist. */
  async putIf(
    key: string,
    value: Value,
    version: number,
    options?: RequestOptions,
  ): Promise<PutIfResult> {
    const bytes = encodePutIf(this.#writable(key), bytesOf(value), checkedVersion(version));
    const limits = limitsOf('putIf', options, this.#options.timeoutMs);
    const client = this.#router.of(key);
    const outcome = await client.ask('once', bytes, ...limits);
    if (outcome.ok) return decodeWrite(this.#accepted(outcome.result));
    const { closeReason } = client;
    if (outcome.isUnknown && closeReason === undefined) return { ok: false, error: 'maybe' };
    throw withCloseReason(failure(outcome, 'once'), closeReason);
  }

  /** Deletes a key. Resolves with whether it existed. */
  delete(key: string, options?: RequestOptions): Promise<boolean> {
    const command = () => encodeDelete(checkedName(key));
    return this.#ask('delete', key, options, 'once', command, decodeDeleted);
  }

  /** Returns a handle to the named lock, without acquiring it. */
  lock(name: string): Lock;
  lock(name: string, misplaced?: object): Lock {
    warnOfUnknownOptions('lock', misplaced, {});
    return new Lock(checkedName(name), this.#lockContext(name));
  }

  /** Returns a handle to the named election, without campaigning. */
  election(name: string): Election;
  election(name: string, misplaced?: object): Election {
    warnOfUnknownOptions('election', misplaced, {});
    return new Election(checkedName(name), this.#lockContext(name));
  }

  /**
   * Ends the clerk. Pending operations reject with `CLOSED` at once. Resolves when its locks
   * and leaderships are released, or after 2 s if the store does not answer. Never rejects.
   */
  async close(): Promise<void> {
    await this.#locks.close();
    this.#storeRouter.close();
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
      timeoutMs: this.#options.timeoutMs,
    };
  }

  /** Returns the key of a write that adds data. Throws while the disk or memory is nearly full. */
  #writable(key: string): string {
    this.#host.assertCapacity?.();
    return checkedName(key);
  }

  #appendCommand(key: string, value: Value, { isFetching }: { isFetching: boolean }): Uint8Array {
    const name = this.#writable(key);
    const bytes = bytesOf(value);
    if (this.#host.limitsValues?.() !== true) return encodeAppend(name, bytes, isFetching);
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
   * Sends a request. Invalid arguments cause a rejection, not an exception. The method is not
   * `async`, because that would allocate one more promise.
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
      const bytes = encode();
      const limits = limitsOf(method, options, this.#options.timeoutMs);
      return this.#router.of(key).result(kind, bytes, decode, limits[0], limits[1]);
    } catch (error) {
      return Promise.reject<T>(error);
    }
  }
}

/** Decodes UTF-8 and keeps a leading byte order mark, so that `get` returns what was put. */
function textOf(bytes: Uint8Array): string {
  return new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
}

function versionIn(result: Uint8Array): number {
  const written = decodeWrite(result);
  if (!written.ok) throw new Error(`unexpected result of a write: '${written.error}'`);
  return written.version;
}
