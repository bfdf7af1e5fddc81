/** The published results of the Raft paper's election experiment (Figure 16), in milliseconds. */

export interface PaperResults {
  readonly min: number;
  readonly median: number;
  readonly mean: number;
  readonly p90: number;
  readonly p99?: number;
  readonly max: number;
}

/** An election timeout range, in milliseconds. */
export interface TimeoutRange {
  readonly minMs: number;
  readonly maxMs: number;
}

export interface PaperRange extends TimeoutRange {
  /** The fraction of `trials` to run. It is lower for narrow ranges, whose trials take long. */
  readonly share: number;
  readonly paper: PaperResults;
}

type Values = readonly [number, number, number, number, number | undefined, number];

function range(minMs: number, maxMs: number, share: number, values: Values): PaperRange {
  const [min, median, mean, p90, p99, max] = values;
  const paper = { min, median, mean, p90, ...(p99 !== undefined && { p99 }), max };
  return { minMs, maxMs, share, paper };
}

export const PAPER_NODES = 5;

/** The range that the paper recommends. */
export const RECOMMENDED = range(150, 300, 1, [93, 171, 180.7, 244, 415, 603]);

export const PAPER_RANGES: readonly PaperRange[] = [
  range(12, 24, 1, [15, 30, 34.7, 53, 87, 152]),
  range(25, 50, 1, [24, 43, 47.9, 74, 119, 276]),
  range(50, 100, 1, [37, 67, 71.3, 96, 169, 253]),
  range(100, 200, 1, [66, 120, 125.4, 166, 277, 335]),
  RECOMMENDED,
  range(150, 200, 1, [87, 147, 156, 194, 352, 513]),
  range(150, 175, 1, [84, 141, 164, 291, 467, 610]),
  range(150, 155, 1, [85, 287, 345, 609, 1242, 2143]),
  range(150, 151, 0.1, [86, 1199, 1536, 3132, 6013, 8231]),
  range(150, 150, 0.02, [9865, 41_104, 54_600, 84_900, undefined, 528_000]),
];
