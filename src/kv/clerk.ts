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
import { type Asker, failure } from '../rsm/asker.js';
import { bytesOf, checkedName, checkedVersion, type Value } from './arguments.js';
import { Election } from './election.js';
import { Lock } from './lock.js';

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

export class Clerk {
  readonly #router: KeyRouter;
  readonly #options: ClerkOptions;
  readonly #assertRoom: () => void;

  /** `assertRoom` throws while nothing may be added. */
  constructor(router: KeyRouter, options: ClerkOptions = {}, assertRoom: () => void = () => {}) {
    const { timeoutMs = Number.POSITIVE_INFINITY } = options;
    if (!(timeoutMs > 0)) throw usage(`timeoutMs must be above 0, not ${timeoutMs}`);
    this.#router = router;
    this.#options = options;
    this.#assertRoom = assertRoom;
  }

  /** The value as a text, or null. */
  get(key: string): Promise<string | null> {
    return this.#read(key, (result) => {
      const got = decodeGot(result);
      return got && textOf(got.value);
    });
  }

  getBytes(key: string): Promise<Uint8Array | null> {
    return this.#read(key, (result) => decodeGot(result)?.value ?? null);
  }

  /** The value with its version: how often the key was written since there is one. */
  getVersioned(key: string): Promise<{ value: string; version: number } | null> {
    return this.#read(key, (result) => {
      const got = decodeGot(result);
      return got && { value: textOf(got.value), version: got.version };
    });
  }

  /** Resolves with the key's new version. */
  put(key: string, value: Value): Promise<number> {
    return this.#grow(key, () => encodePut(checkedName(key), bytesOf(value)), versionIn);
  }

  /** A missing key is created. Resolves with the key's new version. */
  append(key: string, value: Value): Promise<number> {
    const command = () => encodeAppend(checkedName(key), bytesOf(value), false);
    return this.#grow(key, command, versionIn);
  }

  /** Appends, and resolves with the value before, as a text; empty when there was none. */
  fetchAppend(key: string, value: Value): Promise<string> {
    const command = () => encodeAppend(checkedName(key), bytesOf(value), true);
    return this.#grow(key, command, (result) => textOf(decodeFetched(result)));
  }

  /** Puts if the key's version is that one; 0: if there is no such key. */
  async putIf(key: string, value: Value, version: number): Promise<PutIfResult> {
    this.#assertRoom();
    const bytes = encodePutIf(checkedName(key), bytesOf(value), checkedVersion(version));
    const outcome = await this.#router.of(key).ask('once', bytes, this.#options.timeoutMs);
    if (outcome.ok) return decodeWrite(outcome.result);
    if (outcome.isUnknown) return { ok: false, error: 'maybe' };
    throw failure(outcome, 'once');
  }

  /** Whether there was such a key. */
  delete(key: string): Promise<boolean> {
    return this.#write(key, () => encodeDelete(checkedName(key)), decodeDeleted);
  }

  /** A lock of that name, with fencing tokens and an end. */
  lock(name: string): Lock {
    return new Lock(checkedName(name), this.#router.of(name), this.#options.timeoutMs);
  }

  /** Who leads, among those who campaign under that name. */
  election(name: string): Election {
    return new Election(checkedName(name), this.#router.of(name), this.#options.timeoutMs);
  }

  /** Ends the clerk; operations under way reject with `CLOSED`. */
  close(): void {
    this.#router.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** A write that adds data. */
  #grow<T>(key: string, command: () => Uint8Array, decode: (result: Uint8Array) => T): Promise<T> {
    const encode = (): Uint8Array => {
      this.#assertRoom();
      return command();
    };
    return this.#write(key, encode, decode);
  }

  #write<T>(key: string, command: () => Uint8Array, decode: (result: Uint8Array) => T): Promise<T> {
    return this.#ask(key, 'once', command, decode);
  }

  #read<T>(key: string, decode: (result: Uint8Array) => T): Promise<T> {
    // A second copy of it in the log changes nothing, so it needs no session.
    const kind = this.#options.reads === 'log' ? 'plain' : 'read';
    return this.#ask(key, kind, () => encodeGet(checkedName(key)), decode);
  }

  /** Nonsense rejects, as all else that fails; an async function would cost a promise more. */
  #ask<T>(
    key: string,
    kind: RequestKind,
    encode: () => Uint8Array,
    decode: (result: Uint8Array) => T,
  ): Promise<T> {
    try {
      const bytes = encode();
      return this.#router.of(key).result(kind, bytes, decode, this.#options.timeoutMs);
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
