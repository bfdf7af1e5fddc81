/**
 * In a cluster, a reply may still be on its way to another server when the active one fails. Its
 * row therefore stays until that server has acknowledged the reply to the relay. The numbers of
 * calls cannot show that, because the driver that replies may not be the one that was called.
 * The same holds for a reply to a remote caller, also on a single server.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Outgoing } from '../../../../actors/ports.js';
import { slotOfCorrelation } from '../messaging/call-header.js';
import type { CallerTable } from '../messaging/caller-table.js';
import { decodeMessage, type Refusal } from '../messaging/messages.js';

/** A server may never return, so a driver keeps only this much of its latest replies. */
const CALLER_BYTES_MAX = 16 * 1024 * 1024;
/** A reply takes about this much in the row, in addition to its payload. */
export const REPLY_OVERHEAD_BYTES = 160;

/** The relay's progress. Both times are those of `EventLoop.elapsedMs`. */
export interface ReplyReceipts {
  elapsedMs(): number;
  /** The server of this slot has all replies that had reached the relay before this time. */
  confirmedMs(slot: number): number;
}

/** One server's replies in one row. They had reached the relay at `relayedMs`. */
interface Hold<Row> {
  readonly row: Row;
  readonly relayedMs: number;
  readonly bytes: number;
}

export class UnconfirmedReplies<Row> {
  readonly #servers: ReplyReceipts | undefined;
  readonly #callers: CallerTable | undefined;
  /** By the caller's slot, oldest first. */
  readonly #queues = new Map<number, { readonly holds: Set<Hold<Row>>; bytes: number }>();

  constructor(servers: ReplyReceipts | undefined, callers: CallerTable | undefined) {
    this.#servers = servers;
    this.#callers = callers;
  }

  /**
   * Call this once the row's replies have reached the relay. Returns how many callers need the row.
   * `takeConfirmed` returns it once for each of them.
   */
  add(row: Row, replies: readonly Outgoing[]): number {
    const bytesBySlot = new Map<number, number>();
    for (const reply of replies) {
      const slot = slotOfCorrelation(correlationOf(reply));
      const bytes = reply.payload.length + REPLY_OVERHEAD_BYTES;
      // The slot 0 belongs to the single server from which the cluster has taken its data.
      if (slot === 0 || this.#receiptsOf(slot) === undefined) continue;
      bytesBySlot.set(slot, bytes + (bytesBySlot.get(slot) ?? 0));
    }
    const relayedMs = (this.#servers ?? this.#callers)?.elapsedMs() ?? 0;
    for (const [slot, bytes] of bytesBySlot) {
      const queue = getOrAdd(this.#queues, slot, () => ({ holds: new Set<Hold<Row>>(), bytes: 0 }));
      queue.holds.add({ row, relayedMs, bytes });
      queue.bytes += bytes;
    }
    return bytesBySlot.size;
  }

  *takeConfirmed(): Generator<Row> {
    for (const [slot, queue] of this.#queues) {
      const confirmedMs = (this.#receiptsOf(slot) as ReplyReceipts).confirmedMs(slot);
      for (const hold of queue.holds) {
        const isNeeded = queue.bytes <= CALLER_BYTES_MAX || queue.holds.size === 1;
        if (hold.relayedMs >= confirmedMs && isNeeded) break;
        queue.holds.delete(hold);
        queue.bytes -= hold.bytes;
        yield hold.row;
      }
      if (queue.holds.size === 0) this.#queues.delete(slot);
    }
  }

  #receiptsOf(slot: number): ReplyReceipts | undefined {
    return slot < 0 ? this.#callers : this.#servers;
  }
}

export function isForRemoteCaller(reply: Outgoing): boolean {
  return correlationOf(reply) < 0;
}

/** A refusal has the correlation number in its payload. */
function correlationOf({ correlation, payload }: Outgoing): number {
  if (correlation !== undefined) return correlation;
  return (decodeMessage(payload as Uint8Array)?.event as Refusal | undefined)?.correlation ?? 0;
}
