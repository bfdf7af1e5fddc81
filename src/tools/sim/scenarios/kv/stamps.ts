/**
 * S46: once a leader has applied all of its proposals, it knows the log time. From then on its
 * timestamps must advance with its own clock, so that TTLs keep running.
 */
import { ByteReader } from '../../../../../actors/codec/bytes.js';
import { PACKED_HEAD_BYTES } from '../../../../../actors/rsm/proposals.js';

/** The machine's clock may pull it back by a thousandth of the time since it was last set. */
const PACE = 0.99;
const SLACK_MICROS = 300_000;

/** Judges one office. */
export class StampChecker {
  #admitted = Number.POSITIVE_INFINITY;
  #first: { readonly stamp: number; readonly now: number } | undefined;

  admitted(lastIndex: number): void {
    this.#admitted = lastIndex;
  }

  /** What is wrong with the stamp of these entries, or undefined. */
  proposed(
    { entries, now }: { readonly entries: Uint8Array; readonly now: number },
    lastApplied: number,
  ): string | undefined {
    if (this.#first === undefined && lastApplied < this.#admitted) return undefined;
    // Behind the kind of the first entry.
    const stamp = new ByteReader(entries.subarray(PACKED_HEAD_BYTES + 1)).number();
    this.#first ??= { stamp, now };
    const [stamped, passed] = [stamp - this.#first.stamp, now - this.#first.now];
    if (stamped >= PACE * passed - SLACK_MICROS) return undefined;
    return `has let ${stamped} µs of the log's time pass in ${passed} of its own`;
  }
}
