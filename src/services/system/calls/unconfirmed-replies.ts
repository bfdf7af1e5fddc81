/**
 * In a cluster, a reply may still be on its way to another server when the active one fails. Its
 * row therefore stays until a later call of that server shows that the answered call has ended.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Outgoing } from '../../../../actors/ports.js';
import { type CallerKey, slotOfCorrelation } from '../messaging/call-header.js';
import { decodeMessage, type Refusal } from '../messaging/messages.js';

/** One long call keeps a caller's floor low, so only this much of its latest replies is kept. */
const CALLER_BYTES_MAX = 2 * 1024 * 1024;
/** A reply takes about this much in the row, in addition to its payload. */
export const REPLY_OVERHEAD_BYTES = 160;

export interface CallerProgress {
  readonly id: number;
  readonly floor: number;
  readonly taken: readonly number[];
}

/** One caller's replies in one row. Their calls have at most the number `last`. */
interface Hold<Row> {
  readonly row: Row;
  readonly caller: number;
  readonly last: number;
  readonly bytes: number;
}

export class UnconfirmedReplies<Row> {
  readonly #callers: ReadonlyMap<CallerKey, CallerProgress>;
  /** By the caller's slot, oldest first. */
  readonly #queues = new Map<number, { readonly holds: Set<Hold<Row>>; bytes: number }>();

  constructor(callers: ReadonlyMap<CallerKey, CallerProgress>) {
    this.#callers = callers;
  }

  /** Returns how many callers need the row. `takeConfirmed` returns it once for each of them. */
  add(row: Row, replies: readonly Outgoing[]): number {
    const bytesBySlot = new Map<number, number>();
    for (const reply of replies) {
      const slot = slotOfCorrelation(correlationOf(reply));
      const bytes = reply.payload.length + REPLY_OVERHEAD_BYTES;
      if (this.#callers.has(slot)) bytesBySlot.set(slot, bytes + (bytesBySlot.get(slot) ?? 0));
    }
    for (const [slot, bytes] of bytesBySlot) {
      const { id, taken } = this.#callers.get(slot) as CallerProgress;
      const queue = getOrAdd(this.#queues, slot, () => ({ holds: new Set<Hold<Row>>(), bytes: 0 }));
      queue.holds.add({ row, caller: id, last: taken.at(-1) ?? 0, bytes });
      queue.bytes += bytes;
    }
    return bytesBySlot.size;
  }

  *takeConfirmed(): Generator<Row> {
    for (const [slot, queue] of this.#queues) {
      const { id, floor } = this.#callers.get(slot) as CallerProgress;
      for (const hold of queue.holds) {
        if (hold.caller === id && hold.last >= floor && queue.bytes <= CALLER_BYTES_MAX) break;
        queue.holds.delete(hold);
        queue.bytes -= hold.bytes;
        yield hold.row;
      }
    }
  }
}

/** A refusal has the correlation number in its payload. */
function correlationOf({ correlation, payload }: Outgoing): number {
  if (correlation !== undefined) return correlation;
  return (decodeMessage(payload as Uint8Array)?.event as Refusal | undefined)?.correlation ?? 0;
}
