/**
 * S46: once a leader has applied all of its proposals, it knows the log time. From then on its
 * timestamps must advance with its own clock, so that TTLs keep running.
 */
import { ByteReader } from '../../../../actors/codec/bytes.js';
import { PACKED_HEAD_BYTES } from '../../../../actors/rsm/proposals.js';

/** Log time may run slightly slow while it converges on the wall clock. */
const PACE = 0.99;
const SLACK_MICROS = 300_000;

/** Checks the timestamps of one leader in one term. */
export class StampChecker {
  #admitted = Number.POSITIVE_INFINITY;
  #first: { readonly stamp: number; readonly now: number } | undefined;

  admitted(lastIndex: number): void {
    this.#admitted = lastIndex;
  }

  /** Returns a description of the problem if these entries' timestamp is too low. */
  proposed(
    { entries, now }: { readonly entries: Uint8Array; readonly now: number },
    lastApplied: number,
  ): string | undefined {
    if (this.#first === undefined && lastApplied < this.#admitted) return undefined;
    // The timestamp follows the first entry's kind.
    const stamp = new ByteReader(entries.subarray(PACKED_HEAD_BYTES + 1)).number();
    this.#first ??= { stamp, now };
    const [stamped, passed] = [stamp - this.#first.stamp, now - this.#first.now];
    if (stamped >= PACE * passed - SLACK_MICROS) return undefined;
    return `advanced log time by ${stamped} µs while its clock advanced by ${passed} µs`;
  }
}
