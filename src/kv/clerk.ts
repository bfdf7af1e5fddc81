/**
 * A clerk: the store as its users see it. It finds and remembers the leader, and asks until it is
 * answered; each write takes effect once, however often it was sent. What it cannot know it says:
 * a time-out is never a failure.
 */
import {
  decodeDeleted,
  decodeFetched,
  decodeGot,
  decodeWrite,
  encodeAppend,
  encodeDelete,
  encodeGet,
  encodePut,
  encodePutIf,
} from '../../actors/kv/commands.js';
import type { RequestKind } from '../../actors/rsm/requests.js';
import { usage } from '../errors.js';
import { warnOfUnknownOptions } from '../misspelt.js';
import { type Asker, failure, limitsOf, type RequestOptions } from '../rsm/asker.js';
import { bytesOf, checkedName, checkedVersion, type Value } from './arguments.js';
import { Election } from './election.js';
import { Lock, type LockContext } from './lock.js';
import { LockHub, LockSession } from './lock-session.js';
import { SharedRouter } from './shared-router.js';

export interface ClerkOptions {
  /** An operation rejects with `TIMEOUT` after this long; default: it waits as long as it takes. */
  readonly timeoutMs?: number;
  /**
   * How reads are made linearizable; default `index`: the leader makes sure that it leads, by a
   * round of heartbeats or by its lease. With `log` each read is an entry of the log, and costs
   * what a write costs; for comparison.
   */
  readonly reads?: 'index' | 'log';
}

export type PutIfResult =
  | { readonly ok: true; readonly version: number }
  /**
   * `version`: the key has another one. `nokey`: there is no such key. `maybe`: it is not known
   * whether the value was put.
   */
  | { readonly ok: false; readonly error: 'version' | 'nokey' | 'maybe' };

/** Whom a clerk asks. */
export interface KeyRouter {
  /** Who has the key, or the lock of that name. */
  of(key: string): Asker;
  close(): void;
}

/** What a clerk uses of its store. */
export interface ClerkHost {
  /** Throws while the store refuses writes that add data. */
  readonly assertCapacity?: () => void;
  readonly locks?: LockHub;
}

export class Clerk {
  /** The clerk closes this router after it has released its locks. */
  readonly #storeRouter: KeyRouter;
  /** The clerk's view of it, which closes first. */
  readonly #router: KeyRouter;
  readonly #options: ClerkOptions;
  readonly #assertCapacity: () => void;
  readonly #locks: LockSession;

  constructor(router: KeyRouter, options: ClerkOptions = {}, host: ClerkHost = {}) {
    const { timeoutMs = Number.POSITIVE_INFINITY } = options;
    if (!(timeoutMs > 0)) throw usage(`timeoutMs must be above 0, not ${timeoutMs}`);
    this.#storeRouter = router;
    this.#router = new SharedRouter(router);
    this.#options = options;
    this.#assertCapacity = host.assertCapacity ?? (() => {});
    this.#locks = new LockSession(host.locks ?? new LockHub(), () => this.#router.close());
  }

  /** The value as a text, or null. */
  get(key: string, options?: RequestOptions): Promise<string | null> {
    return this.#read('get', key, options, (result) => {
      const got = decodeGot(result);
      return got && textOf(got.value);
    });
  }

  getBytes(key: string, options?: RequestOptions): Promise<Uint8Array | null> {
    return this.#read('getBytes', key, options, (result) => decodeGot(result)?.value ?? null);
  }

  /** The value with its version: how often the key was written since there is one. */
  getVersioned(
    key: string,
    options?: RequestOptions,
  ): Promise<{ value: string; version: number } | null> {
    return this.#read('getVersioned', key, options, (result) => {
      const got = decodeGot(result);
      return got && { value: textOf(got.value), version: got.version };
    });
  }

  /** Resolves with the key's new version. */
  put(key: string, value: Value, options?: RequestOptions): Promise<number> {
    const command = () => encodePut(checkedName(key), bytesOf(value));
    return this.#grow('put', key, options, command, versionIn);
  }

  /** A missing key is created. Resolves with the key's new version. */
  append(key: string, value: Value, options?: RequestOptions): Promise<number> {
    const command = () => encodeAppend(checkedName(key), bytesOf(value), false);
    return this.#grow('append', key, options, command, versionIn);
  }

  /** Appends, and resolves with the value before, as a text; empty when there was none. */
  fetchAppend(key: string, value: Value, options?: RequestOptions): Promise<string> {
    const command = () => encodeAppend(checkedName(key), bytesOf(value), true);
    return this.#grow('fetchAppend', key, options, command, (it) => textOf(decodeFetched(it)));
  }

  /** Puts if the key's version is that one; 0: if there is no such key. */
  async putIf(
    key: string,
    value: Value,
    version: number,
    options?: RequestOptions,
  ): Promise<PutIfResult> {
    this.#assertCapacity();
    const bytes = encodePutIf(checkedName(key), bytesOf(value), checkedVersion(version));
    const limits = limitsOf('putIf', options, this.#options.timeoutMs);
    const outcome = await this.#router.of(key).ask('once', bytes, ...limits);
    if (outcome.ok) return decodeWrite(outcome.result);
    if (outcome.isUnknown) return { ok: false, error: 'maybe' };
    throw failure(outcome, 'once');
  }

  /** Whether there was such a key. */
  delete(key: string, options?: RequestOptions): Promise<boolean> {
    const command = () => encodeDelete(checkedName(key));
    return this.#ask('delete', key, options, 'once', command, decodeDeleted);
  }

  /** A lock of that name, with fencing tokens and an end. */
  lock(name: string): Lock;
  lock(name: string, misplaced?: object): Lock {
    warnOfUnknownOptions('lock', misplaced, {});
    return new Lock(checkedName(name), this.#lockContext(name));
  }

  /** Who leads, among those who campaign under that name. */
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

  /** A write that adds data. */
  #grow<T>(
    method: string,
    key: string,
    options: RequestOptions | undefined,
    command: () => Uint8Array,
    decode: (result: Uint8Array) => T,
  ): Promise<T> {
    const encode = (): Uint8Array => {
      this.#assertCapacity();
      return command();
    };
    return this.#ask(method, key, options, 'once', encode, decode);
  }

  #read<T>(
    method: string,
    key: string,
    options: RequestOptions | undefined,
    decode: (result: Uint8Array) => T,
  ): Promise<T> {
    // A second copy of it in the log changes nothing, so it needs no session.
    const kind = this.#options.reads === 'log' ? 'plain' : 'read';
    return this.#ask(method, key, options, kind, () => encodeGet(checkedName(key)), decode);
  }

  /** Invalid arguments reject too. An async function would allocate one more promise. */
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

/** All of it: a mark of the byte order that was put is got, too. */
function textOf(bytes: Uint8Array): string {
  return new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
}

function versionIn(result: Uint8Array): number {
  const written = decodeWrite(result);
  if (!written.ok) throw new Error(`a write was answered '${written.error}'`);
  return written.version;
}
