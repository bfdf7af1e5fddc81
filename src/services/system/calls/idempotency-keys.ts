/**
 * The idempotency keys of a driver's calls. Each key is a row of its own, so the cost of a step
 * does not depend on their number, and a key outlasts its member. A row's value is:
 *
 *     the Unix time of the first call | the digest of its event | the reply of an `ask`, if any
 */
import type { CallKey } from '../messaging/call-header.js';
import {
  encodeNumbers,
  numberAt,
  ROW,
  ROW_OVERHEAD_BYTES,
  rowKey,
  rowsOf,
} from '../storage/link-rows.js';
import type { Row, RowKey } from '../storage/rows.js';

const TTL_MS_DEFAULT = 3_600_000;
/** With this much in keys and replies, an actor or a partition refuses calls with new keys. */
export const KEYS_BYTES_MAX = 256 * 1024 * 1024;
/** A write deletes at most this many expired keys, plus two for each key that it adds. */
const EXPIRIES_PER_WRITE = 64;
const REPLY_AT = 16;

export interface UsedKey extends CallKey {
  readonly createdMs: number;
  value: Uint8Array;
  /** The next younger key. */
  next: UsedKey | undefined;
}

interface KeyStore {
  setRow(key: RowKey, value: Uint8Array | undefined): void;
  unixMs(): number;
}

export class IdempotencyKeys {
  readonly #store: KeyStore;
  readonly #ttlMs: number;
  readonly #keys = new Map<string, UsedKey>();
  #oldest: UsedKey | undefined;
  #newest: UsedKey | undefined;
  #bytes = 0;
  /** The number of keys that this turn has added. */
  #added = 0;

  constructor(store: KeyStore, rows: readonly Row[], ttlMs = TTL_MS_DEFAULT) {
    this.#store = store;
    this.#ttlMs = ttlMs;
    const keys = rowsOf(ROW.key, rows).map(({ name: token, value }): UsedKey => {
      const createdMs = numberAt(value);
      return { token, digest: numberAt(value, 1), createdMs, value, next: undefined };
    });
    for (const key of keys.sort((a, b) => a.createdMs - b.createdMs)) this.#append(key);
  }

  /** Deletes expired keys until there is space. No key is forgotten early. */
  hasSpace(): boolean {
    while (this.#bytes >= KEYS_BYTES_MAX) if (!this.#expireOldest()) return false;
    return true;
  }

  find(token: string): UsedKey | undefined {
    const key = this.#keys.get(token);
    return key === undefined || this.#isExpired(key) ? undefined : key;
  }

  /** Returns a key for a call that is about to run. It counts as used only after `add`. */
  draft({ token, digest }: CallKey): UsedKey {
    const createdMs = Math.floor(this.#store.unixMs());
    return { token, digest, createdMs, value: encodeNumbers(createdMs, digest), next: undefined };
  }

  add(key: UsedKey): void {
    this.#forget(this.#keys.get(key.token));
    this.#append(key);
    this.#added++;
    this.#store.setRow(rowKey(ROW.key, key.token), key.value);
  }

  replyOf({ value }: UsedKey): Uint8Array | undefined {
    return value.length > REPLY_AT ? value.subarray(REPLY_AT) : undefined;
  }

  setReply(key: UsedKey, reply: Uint8Array): void {
    const value = new Uint8Array(REPLY_AT + reply.length);
    value.set(key.value);
    value.set(reply, REPLY_AT);
    key.value = value;
    if (this.#keys.get(key.token) !== key) return;
    this.#bytes += reply.length;
    this.#store.setRow(rowKey(ROW.key, key.token), value);
  }

  /** Call this in each turn that writes anyway. */
  expireSome(): void {
    let left = EXPIRIES_PER_WRITE + 2 * this.#added;
    this.#added = 0;
    while (left > 0 && this.#expireOldest()) left--;
  }

  #isExpired({ createdMs }: UsedKey): boolean {
    return this.#store.unixMs() - createdMs > this.#ttlMs;
  }

  #expireOldest(): boolean {
    const key = this.#oldest;
    if (key === undefined || !this.#isExpired(key)) return false;
    this.#oldest = key.next;
    if (key === this.#newest) this.#newest = undefined;
    // A later call may have used the key again.
    if (this.#keys.get(key.token) !== key) return true;
    this.#forget(key);
    this.#store.setRow(rowKey(ROW.key, key.token), undefined);
    return true;
  }

  #append(key: UsedKey): void {
    this.#keys.set(key.token, key);
    this.#bytes += key.value.length + ROW_OVERHEAD_BYTES;
    if (this.#newest !== undefined) this.#newest.next = key;
    this.#newest = key;
    this.#oldest ??= key;
  }

  #forget(key: UsedKey | undefined): void {
    if (key === undefined) return;
    this.#keys.delete(key.token);
    this.#bytes -= key.value.length + ROW_OVERHEAD_BYTES;
  }
}
