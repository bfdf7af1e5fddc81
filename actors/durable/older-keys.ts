/**
 * The idempotency keys that have left the lists of their instances. A shard keeps each for another
 * hour, so that a retry is recognized however busy its instance is. Views omit these keys.
 */
import { limit } from '../../machines/limits.js';
import { amount, struct, text, type ValueOf } from '../codec/schema.js';
import type { ClosingIterator } from '../rsm/closing.js';
import { FrozenTable } from '../rsm/frozen-table.js';
import type { Row } from './instance-table.js';
import { ANY_EVENT, type UsedKey } from './protocol.js';

const KEY_RETENTION_MICROS = 3_600_000_000;
/** Expiry times are multiples of this, so that an idle shard writes few entries to free memory. */
const EXPIRY_STEP_MICROS = 60_000_000;
/** The most keys that one entry deletes. */
const EXPIRIES_MAX = limit('durable.keyExpiries', 2_000, [1, 4]);
/** The approximate heap size of an `OlderKey`, without its name. */
const KEY_BYTES = 80;

export const OLDER_KEY = struct({
  /** `Row.created`, a space, and the key. A later instance with the same id has other names. */
  name: text,
  eventDigest: amount,
  untilMicros: amount,
});
export type OlderKey = ValueOf<typeof OLDER_KEY>;

type KeyList = Pick<Row, 'created' | 'idempotencyKeys' | 'eventDigests'>;

export class OlderKeys {
  /** In the order of insertion, which is also the order of expiry. */
  readonly #keys = new FrozenTable<OlderKey>();
  /** When the first key expires. */
  dueMicros = Infinity;

  get size(): number {
    return this.#keys.size;
  }

  get heapBytes(): number {
    return this.#keys.heapBytes + KEY_BYTES * this.size;
  }

  has(row: KeyList, key: string): boolean {
    return this.size > 0 && this.#keys.get(nameOf(row, key)) !== undefined;
  }

  /** Finds a key in the row's list, or else among the older keys. */
  find(row: KeyList, key: string): UsedKey | undefined {
    const at = row.idempotencyKeys.lastIndexOf(key);
    if (at >= 0) return { key, eventDigest: digestAt(row, at) };
    const older = this.#keys.get(nameOf(row, key));
    return older && { key, eventDigest: older.eventDigest };
  }

  /** Takes over the first `count` keys of the row's list. */
  takeFrom(row: KeyList, count: number, nowMicros: number): void {
    const steps = Math.ceil((nowMicros + KEY_RETENTION_MICROS) / EXPIRY_STEP_MICROS);
    const untilMicros = steps * EXPIRY_STEP_MICROS;
    for (let at = 0; at < count; at++) {
      const name = nameOf(row, row.idempotencyKeys[at] as string);
      // A host of cluster version 6 may use a key again. That key moves to the end of the order.
      if (this.#keys.delete(name)) this.#expire(-Infinity);
      this.add({ name, eventDigest: digestAt(row, at), untilMicros });
    }
  }

  add(key: OlderKey): void {
    if (this.size === 0) this.dueMicros = key.untilMicros;
    this.#keys.set(key.name, key);
  }

  advance(nowMicros: number): void {
    if (this.dueMicros <= nowMicros) this.#expire(nowMicros);
  }

  freeze(): ClosingIterator<readonly [name: string, key: OlderKey]> {
    return this.#keys.freeze();
  }

  /** Deletes the keys that have expired by this time, and updates `dueMicros`. */
  #expire(nowMicros: number): void {
    const expired: string[] = [];
    this.dueMicros = Infinity;
    for (const [name, { untilMicros }] of this.#keys.freeze()) {
      if (untilMicros > nowMicros || expired.length === EXPIRIES_MAX()) {
        this.dueMicros = untilMicros;
        break;
      }
      expired.push(name);
    }
    for (const name of expired) this.#keys.delete(name);
  }
}

/** `join` makes a flat string. A concatenation would keep its parts, and take more memory. */
function nameOf({ created }: KeyList, key: string): string {
  return [created, key].join(' ');
}

function digestAt({ idempotencyKeys, eventDigests }: KeyList, at: number): number {
  return eventDigests.at(at - idempotencyKeys.length) ?? ANY_EVENT;
}
