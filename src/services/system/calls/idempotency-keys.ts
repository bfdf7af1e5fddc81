/**
 * The idempotency keys of a driver's calls. Each key is a row of its own, so the cost of a step
 * does not depend on their number, and a key outlasts its member. The rows are the only copy of the
 * keys, so a start reads none of them. A row's value is:
 *
 *     the Unix time of the first call | the digest of its event | the reply of an `ask`, if any
 */
import { assert } from '../../../../machines/assert.js';
import { type CallKey, TOKEN_LENGTH } from '../messaging/call-header.js';
import { encodeNumbers, numberAt, ROW, ROW_OVERHEAD_BYTES, rowKey } from '../storage/link-rows.js';
import type { RowLog } from '../storage/row-log.js';
import type { RowKey } from '../storage/rows.js';

const TTL_MS_DEFAULT = 3_600_000;
/** With this much in keys and replies, an actor or a partition refuses calls with new keys. */
export const KEYS_BYTES_MAX = 256 * 1024 * 1024;
/** One cleanup deletes at most this many keys, so that its turn and its write stay short. */
const EXPIRIES_PER_WRITE = 4096;
/** A sweep reads the times of all keys, so the calls of a full driver start one only this often. */
const SWEEP_INTERVAL_MS = 100;
const REPLY_AT = 16;
/** The part of a key's record before its value: a header of three bytes, `k0 ` and the token. */
const RECORD_HEAD_BYTES = 6 + TOKEN_LENGTH;

export interface UsedKey extends CallKey {
  readonly createdMs: number;
  value: Uint8Array;
  /** False for a draft. */
  isStored: boolean;
}

interface KeyStore {
  readonly log: Pick<RowLog, 'get' | 'keys' | 'stored'>;
  setRow(key: RowKey, value: Uint8Array | undefined): void;
  unixMs(): number;
}

export class IdempotencyKeys {
  readonly #store: KeyStore;
  readonly #ttlMs: number;
  #bytes: number;
  /** No key is older than this, apart from those that the running sweep has yet to reach. */
  #oldestMs: number;
  /** Yields the keys that had expired when it began. */
  #sweep: Iterator<RowKey, number> | undefined;
  #sweptAtMs = -Infinity;

  constructor(store: KeyStore, ttlMs = TTL_MS_DEFAULT) {
    const { size = 0, recordBytes = 0 } = store.log.stored?.tables.key ?? {};
    this.#store = store;
    this.#ttlMs = ttlMs;
    this.#bytes = recordBytes + size * (ROW_OVERHEAD_BYTES - RECORD_HEAD_BYTES);
    this.#oldestMs = size > 0 ? -Infinity : Infinity;
  }

  /**
   * The time until the next key may expire, or Infinity. A key from the future counts as a new one,
   * so that no key which is added later expires before this time.
   */
  msToExpiry(): number {
    if (this.#sweep !== undefined) return -Infinity;
    if (this.#oldestMs === Infinity) return Infinity;
    return this.#ttlMs - Math.max(0, this.#store.unixMs() - this.#oldestMs);
  }

  /** Deletes expired keys until there is space. No key is forgotten early. */
  hasSpace(): boolean {
    while (this.#bytes >= KEYS_BYTES_MAX) {
      const isRecent = Math.abs(this.#store.unixMs() - this.#sweptAtMs) < SWEEP_INTERVAL_MS;
      if ((this.#sweep === undefined && isRecent) || !this.#expireNext()) return false;
    }
    return true;
  }

  find(token: string): UsedKey | undefined {
    const [, value] = this.#store.log.get(rowKey(ROW.key, token)) ?? [];
    if (value === undefined || this.#isExpired(numberAt(value))) return undefined;
    return { token, digest: numberAt(value, 1), createdMs: numberAt(value), value, isStored: true };
  }

  /** Returns a key for a call that is about to run. It counts as used only after `add`. */
  draft({ token, digest }: CallKey): UsedKey {
    const createdMs = Math.floor(this.#store.unixMs());
    return { token, digest, createdMs, value: encodeNumbers(createdMs, digest), isStored: false };
  }

  add(key: UsedKey): void {
    assert(!key.isStored, 'a draft of a key is added once');
    key.isStored = true;
    this.#oldestMs = Math.min(this.#oldestMs, key.createdMs);
    this.#set(rowKey(ROW.key, key.token), key.value);
  }

  replyOf({ value }: UsedKey): Uint8Array | undefined {
    return value.length > REPLY_AT ? value.subarray(REPLY_AT) : undefined;
  }

  /** The key is a draft, or the result of a `find` in this step. */
  setReply(key: UsedKey, reply: Uint8Array): void {
    assert(key.value.length === REPLY_AT, 'a key gets only one reply');
    const value = new Uint8Array(REPLY_AT + reply.length);
    value.set(key.value);
    value.set(reply, REPLY_AT);
    key.value = value;
    if (key.isStored) this.#set(rowKey(ROW.key, key.token), value);
  }

  expireSome(): void {
    let left = EXPIRIES_PER_WRITE;
    while (left > 0 && this.#expireNext()) left--;
  }

  #isExpired(createdMs: number): boolean {
    return this.#store.unixMs() - createdMs > this.#ttlMs;
  }

  /** Returns false at the end of a sweep, and if no sweep is due. */
  #expireNext(): boolean {
    const { log } = this.#store;
    if (this.#sweep === undefined) {
      if (!this.#isExpired(this.#oldestMs)) return false;
      this.#sweptAtMs = this.#store.unixMs();
      this.#sweep = log.keys('key', { upTo: this.#sweptAtMs - this.#ttlMs });
      this.#oldestMs = Infinity;
    }
    const step = this.#sweep.next();
    if (step.done) {
      this.#oldestMs = Math.min(this.#oldestMs, step.value);
      this.#sweep = undefined;
      return false;
    }
    // A later call may have used the key again, or the clock may have been set back.
    const [, value] = log.get(step.value) ?? [];
    const createdMs = value === undefined ? Infinity : numberAt(value);
    if (this.#isExpired(createdMs)) this.#set(step.value, undefined);
    else this.#oldestMs = Math.min(this.#oldestMs, createdMs);
    return true;
  }

  #set(key: RowKey, value: Uint8Array | undefined): void {
    this.#bytes += sizeOf(value) - sizeOf(this.#store.log.get(key)?.[1]);
    this.#store.setRow(key, value);
  }
}

function sizeOf(value: Uint8Array | undefined): number {
  return value === undefined ? 0 : value.length + ROW_OVERHEAD_BYTES;
}
