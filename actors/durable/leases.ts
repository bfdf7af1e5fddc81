/** The hosts that run jobs or watch instances in one shard, with their leases and notices. */
import { amount, list, struct, text, type ValueOf } from '../codec/schema.js';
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
  /** The notices that the host has not confirmed. */
  notices: Notice[];
  noticeBytes: number;
}

/** Above this size, a host's notices are replaced by one notice that reports the loss. */
const NOTICES_BYTES_MAX = 4 * 1024 * 1024;
const VIEW_BYTES = 256;
const HELD_EVENTS = '#held';

export class Leases {
  readonly #leases = new Map<string, Lease>();
  readonly #nextNumber: () => number;

  constructor(nextNumber: () => number, stored: readonly StoredLease[] = []) {
    this.#nextNumber = nextNumber;
    for (const { host, untilMicros, watched, notices } of stored) {
      const lease = { host, untilMicros, watched: new Set(watched), notices: [], noticeBytes: 0 };
      this.#leases.set(host, lease);
      keep(lease, notices);
    }
  }

  get stored(): readonly StoredLease[] {
    return [...this.all()].map((lease) => ({ ...lease, watched: [...lease.watched] }));
  }

  all(): Iterable<Lease> {
    return this.#leases.values();
  }

  /** A new lease starts with a report of lost notices, because the host may have had a lease. */
  renew(host: string, untilMicros: number): Lease {
    let lease = this.#leases.get(host);
    if (lease === undefined) {
      lease = { host, untilMicros, watched: new Set(), notices: [], noticeBytes: 0 };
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
    if (lease.noticeBytes > NOTICES_BYTES_MAX) this.#loseNotices(lease);
    const notice = { number: this.#nextNumber(), views: [view], events };
    lease.notices.push(notice);
    lease.noticeBytes += bytesOfNotice(notice);
  }

  /** Keeps the events for jobs that await a worker, as the notices of a lease that never ends. */
  holdEvents(view: View, events: readonly string[]): void {
    const onlyKey = { ...view, record: '', inbox: [], idempotencyKeys: [] };
    this.addNotice(this.renew(HELD_EVENTS, Infinity), onlyKey, events);
  }

  /** Removes and returns the events that are held for an instance. */
  takeEvents(key: string): readonly string[] {
    const lease = this.#leases.get(HELD_EVENTS);
    const isTaken = ({ views }: Notice): boolean => views[0]?.key === key;
    const taken = lease?.notices.filter(isTaken) ?? [];
    if (lease && taken.length > 0)
      keep(
        lease,
        lease.notices.filter((it) => !isTaken(it)),
      );
    return taken.flatMap(({ events }) => events);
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
