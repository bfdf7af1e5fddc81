/**
 * The idempotency keys of a driver's calls. Each key is a row of its own, so the cost of a step
 * does not depend on their number, and a key outlasts its member. A row's value is:
 *
 *     the Unix time of the first call | the digest of its event | the reply of an `ask`, if any
 */
import { BinaryHeap } from '../../../../actors/binary-heap.js';
import { assert } from '../../../../machines/assert.js';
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
/** One cleanup deletes at most this many keys, so that its turn and its write stay short. */
const EXPIRIES_PER_WRITE = 4096;
const REPLY_AT = 16;

export interface UsedKey extends CallKey {
  readonly createdMs: number;
  value: Uint8Array;
}

interface KeyStore {
  setRow(key: RowKey, value: Uint8Array | undefined): void;
  unixMs(): number;
}

export class IdempotencyKeys {
  readonly #store: KeyStore;
  readonly #ttlMs: number;
  readonly #keys = new Map<string, UsedKey>();
  /** After a wrong clock, the order of the keys' times differs from the order of their calls. */
  readonly #byAge = new BinaryHeap<UsedKey>((a, b) => a.createdMs < b.createdMs);
  #bytes = 0;

  constructor(store: KeyStore, rows: readonly Row[], ttlMs = TTL_MS_DEFAULT) {
    this.#store = store;
    this.#ttlMs = ttlMs;
    for (const { name: token, value } of rowsOf(ROW.key, rows)) {
      this.#insert({ token, digest: numberAt(value, 1), createdMs: numberAt(value), value });
    }
  }

  /**
   * The time until the next key expires, or Infinity. A key from the future counts as a new one, so
   * that no key which is added later expires before this time.
   */
  msToExpiry(): number {
    const oldest = this.#byAge.peek();
    if (oldest === undefined) return Infinity;
    return this.#ttlMs - Math.max(0, this.#store.unixMs() - oldest.createdMs);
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
    return { token, digest, createdMs, value: encodeNumbers(createdMs, digest) };
  }

  add(key: UsedKey): void {
    const earlier = this.#keys.get(key.token);
    assert(earlier !== key, 'a draft of a key is added once');
    this.#forget(earlier);
    this.#insert(key);
    this.#store.setRow(rowKey(ROW.key, key.token), key.value);
  }

  replyOf({ value }: UsedKey): Uint8Array | undefined {
    return value.length > REPLY_AT ? value.subarray(REPLY_AT) : undefined;
  }

  setReply(key: UsedKey, reply: Uint8Array): void {
    assert(key.value.length === REPLY_AT, 'a key gets only one reply');
    const value = new Uint8Array(REPLY_AT + reply.length);
    value.set(key.value);
    value.set(reply, REPLY_AT);
    key.value = value;
    if (this.#keys.get(key.token) !== key) return;
    this.#bytes += reply.length;
    this.#store.setRow(rowKey(ROW.key, key.token), value);
  }

  expireSome(): void {
    let left = EXPIRIES_PER_WRITE;
    while (left > 0 && this.#expireOldest()) left--;
  }

  #isExpired({ createdMs }: UsedKey): boolean {
    return this.#store.unixMs() - createdMs > this.#ttlMs;
  }

  #expireOldest(): boolean {
    const key = this.#byAge.peek();
    if (key === undefined || !this.#isExpired(key)) return false;
    this.#byAge.pop();
    // A later call may have used the key again.
    if (this.#keys.get(key.token) !== key) return true;
    this.#forget(key);
    this.#store.setRow(rowKey(ROW.key, key.token), undefined);
    return true;
  }

  #insert(key: UsedKey): void {
    this.#keys.set(key.token, key);
    this.#bytes += key.value.length + ROW_OVERHEAD_BYTES;
    this.#byAge.push(key);
  }

  #forget(key: UsedKey | undefined): void {
    if (key === undefined) return;
    this.#keys.delete(key.token);
    this.#bytes -= key.value.length + ROW_OVERHEAD_BYTES;
  }
}
