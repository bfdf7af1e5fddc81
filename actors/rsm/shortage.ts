/**
 * How a group refuses writes while one of its voters is short of memory or disk space.
 *
 * A server that is short reports that to every replica of its groups, and repeats the report. The
 * leader marks each entry that it proposes while a report is valid. State machines refuse the
 * commands of a marked entry that add data. The mark is in the log, so all replicas refuse the same
 * commands, and a session still returns the result of an earlier copy that was executed.
 */
import type { Address, Micros } from '../ports.js';

/** The resources that can run out. The index is stored in the log, so keep the order. */
export const SCARCE_RESOURCES = ['memory', 'disk'] as const;
export type ScarceResource = (typeof SCARCE_RESOURCES)[number];

export interface Shortage {
  readonly resource: ScarceResource;
  /** The limit is far exceeded, so even a command that may both delete and add data is refused. */
  readonly isSevere: boolean;
}

/** The index is stored in the log, so keep the order. A later shortage outranks an earlier one. */
export const SHORTAGES: readonly Shortage[] = [
  { resource: 'disk', isSevere: false },
  { resource: 'memory', isSevere: false },
  { resource: 'disk', isSevere: true },
  { resource: 'memory', isSevere: true },
];

/**
 * A report expires, so that a full server which has stopped or was removed does not block writes
 * that the other voters can store.
 */
export const REPORT_VALID_MICROS: Micros = 10_000_000;

export function shortageIndex({ resource, isSevere }: Shortage): number {
  return SHORTAGES.findIndex((it) => it.resource === resource && it.isSevere === isSevere);
}

/** An empty report says that the server has enough space again. */
export function encodeShortageReport(shortage: Shortage | undefined): Uint8Array {
  return shortage === undefined ? new Uint8Array(0) : Uint8Array.of(shortageIndex(shortage));
}

/** The valid reports at one replica. Followers keep them too, so a failover leaves no gap. */
export class ShortageReports {
  readonly #bySender = new Map<Address, { readonly index: number; readonly until: Micros }>();

  /** Returns the shortage if the sender had not reported one before. */
  receive(from: Address, [index]: Uint8Array, now: Micros): Shortage | undefined {
    const wasShort = (this.#bySender.get(from)?.until ?? 0) > now;
    if (index === undefined) this.#bySender.delete(from);
    else if (index < SHORTAGES.length)
      this.#bySender.set(from, { index, until: now + REPORT_VALID_MICROS });
    return wasShort ? undefined : SHORTAGES[index ?? -1];
  }

  /** The worst shortage of any voter. */
  worstAt(now: Micros): Shortage | undefined {
    if (this.#bySender.size === 0) return undefined;
    let worst = -1;
    for (const [from, { index, until }] of this.#bySender) {
      if (until <= now) this.#bySender.delete(from);
      else worst = Math.max(worst, index);
    }
    return SHORTAGES[worst];
  }
}
