/** The hosts that run jobs or watch instances in one shard, with their leases and notices. */

import { limit } from '../../machines/limits.js';
import { amount, list, struct, text, type ValueOf } from '../codec/schema.js';
import { getOrAdd } from '../get-or-add.js';
import { bytesOfAll } from './instance-table.js';
import { NOTICE, type Notice, type View } from './protocol.js';

export const LEASE = struct({
  host: text,
  untilMicros: amount,
  watched: list(text),
  notices: list(NOTICE),
});
type StoredLease = ValueOf<typeof LEASE>;

export interface Lease {
  readonly host: string;
  untilMicros: number;
  readonly watched: Set<string>;
  watchedBytes: number;
  /** The notices that the host has not confirmed. */
  notices: Notice[];
  noticeBytes: number;
}

/** Above this size, a host's notices are replaced by one notice that reports the loss. */
const NOTICES_BYTES_MAX = limit('durable.noticesBytes', 4 * 1024 * 1024, [256, 2048]);
const VIEW_BYTES = 256;
/** A snapshot stores held events as a lease, whose name is this prefix and the instance's key. */
const HELD = '#held ';
/** When an instance's held events have this size, calls that may add to them are refused. */
export const HELD_BYTES_MAX = limit('durable.heldBytes', 1024 * 1024, [1, 1024]);

export class Leases {
  readonly #leases = new Map<string, Lease>();
  readonly #held = new Map<string, Lease>();
  readonly #nextNumber: () => number;
  #heldBytes = 0;

  constructor(nextNumber: () => number, stored: readonly StoredLease[] = []) {
    this.#nextNumber = nextNumber;
    for (const { host, untilMicros, watched, notices } of stored) {
      if (host.startsWith(HELD)) {
        for (const { events } of notices) this.holdEvents(host.slice(HELD.length), events);
        continue;
      }
      const lease = emptyLease(host, untilMicros);
      for (const key of watched) this.setWatched(lease, key, true);
      this.#leases.set(host, lease);
      keep(lease, notices);
    }
  }

  get stored(): readonly StoredLease[] {
    const leases = [...this.all(), ...this.#held.values()];
    return leases.map((lease) => ({ ...lease, watched: [...lease.watched] }));
  }

  all(): Iterable<Lease> {
    return this.#leases.values();
  }

  /** A new lease starts with a report of lost notices, because the host may have had a lease. */
  renew(host: string, untilMicros: number): Lease {
    let lease = this.#leases.get(host);
    if (lease === undefined) {
      lease = emptyLease(host, untilMicros);
      this.#leases.set(host, lease);
      this.#loseNotices(lease);
    }
    lease.untilMicros = untilMicros;
    return lease;
  }

  end(host: string): void {
    this.#leases.delete(host);
  }

  addNotice(lease: Lease, view: View, events: readonly string[]): void {
    if (lease.noticeBytes > NOTICES_BYTES_MAX()) this.#loseNotices(lease);
    const notice = { number: this.#nextNumber(), views: [view], events };
    lease.notices.push(notice);
    lease.noticeBytes += bytesOfNotice(notice);
  }

  /** The size of all notices, watches and held events. */
  get heapBytes(): number {
    let bytes = this.#heldBytes;
    for (const { noticeBytes, watchedBytes } of this.all()) bytes += noticeBytes + watchedBytes;
    return bytes;
  }

  setWatched(lease: Lease, key: string, isOn: boolean): void {
    if (lease.watched.has(key) === isOn) return;
    if (isOn) lease.watched.add(key);
    else lease.watched.delete(key);
    lease.watchedBytes += (isOn ? 1 : -1) * bytesOfAll([key]);
  }

  canHoldEvents(key: string): boolean {
    return (this.#held.get(HELD + key)?.noticeBytes ?? 0) < HELD_BYTES_MAX();
  }

  /** Keeps the events for an instance's jobs until a worker claims them. */
  holdEvents(key: string, events: readonly string[]): void {
    const held = getOrAdd(this.#held, HELD + key, () => emptyLease(HELD + key, Infinity));
    const bytes = VIEW_BYTES + bytesOfAll(events);
    held.notices.push({ number: 0, views: [], events });
    held.noticeBytes += bytes;
    this.#heldBytes += bytes;
  }

  /** Removes and returns the events that are held for an instance. */
  takeEvents(key: string): readonly string[] {
    const { notices = [], noticeBytes = 0 } = this.#held.get(HELD + key) ?? {};
    this.#held.delete(HELD + key);
    this.#heldBytes -= noticeBytes;
    return notices.flatMap(({ events }) => events);
  }

  confirmNotices(lease: Lease, last: number): void {
    keep(
      lease,
      lease.notices.filter(({ number }) => number > last),
    );
  }

  #loseNotices(lease: Lease): void {
    keep(lease, [{ number: this.#nextNumber(), views: [], events: [] }]);
  }
}

function emptyLease(host: string, untilMicros: number): Lease {
  return { host, untilMicros, watched: new Set(), watchedBytes: 0, notices: [], noticeBytes: 0 };
}

function keep(lease: Lease, notices: readonly Notice[]): void {
  lease.notices = [...notices];
  lease.noticeBytes = notices.reduce((sum, notice) => sum + bytesOfNotice(notice), 0);
}

function bytesOfNotice({ views, events }: Notice): number {
  return views.reduce((sum, view) => sum + bytesOfView(view), bytesOfAll(events));
}

export function bytesOfView({ record, inbox, idempotencyKeys }: View): number {
  return VIEW_BYTES + record.length + bytesOfAll(inbox) + bytesOfAll(idempotencyKeys);
}
