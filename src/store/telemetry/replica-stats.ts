/**
 * A replica's gauges and histograms, in memory that its thread shares with the main thread. Only
 * the replica writes them while it runs. A scrape therefore needs no message and no answer from
 * the thread, and the histograms survive a restart of the replica.
 */
import { HISTOGRAM_LENGTH } from './buckets.js';

/** The index of each gauge. */
export const GAUGE = {
  term: 0,
  isLeader: 1,
  hasLeader: 2,
  commitIndex: 3,
  appliedIndex: 4,
  logBytes: 5,
} as const;

const GAUGES = Object.keys(GAUGE).length;
const BYTES = (GAUGES + 2 * HISTOGRAM_LENGTH) * Float64Array.BYTES_PER_ELEMENT;

export class ReplicaStats {
  readonly buffer: SharedArrayBuffer;
  readonly gauges: Float64Array;
  readonly commits: Float64Array;
  readonly fsyncs: Float64Array;

  constructor(buffer = new SharedArrayBuffer(BYTES)) {
    const all = new Float64Array(buffer);
    this.buffer = buffer;
    this.gauges = all.subarray(0, GAUGES);
    this.commits = all.subarray(GAUGES, GAUGES + HISTOGRAM_LENGTH);
    this.fsyncs = all.subarray(GAUGES + HISTOGRAM_LENGTH);
  }

  get(gauge: keyof typeof GAUGE): number {
    return this.gauges[GAUGE[gauge]] as number;
  }
}
