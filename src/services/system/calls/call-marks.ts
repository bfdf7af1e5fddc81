/**
 * Finds a call whose step ends its thread, so that the next incarnation rejects it. The driver
 * marks the running step in shared memory, and the application's thread reads the mark after each
 * exit. A call is known by its correlation number.
 */

const IN_STEP = 0;
/** The other cells list the calls of the last exits, newest first. */
export const CALL_MARK_CELLS = 33;
/**
 * A crash during a step makes its call fatal. A `kill` may hit any step, so it counts half, and
 * only a step that hangs is likely to be hit twice.
 */
const STRIKES = { failed: 2, killed: 1, fatal: 2 };

/** 0 ends the mark. */
export function markCall(marks: Float64Array, correlation: number): void {
  marks[IN_STEP] = correlation;
}

export function noteExit(marks: Float64Array, cause: 'failed' | 'killed'): void {
  const call = marks[IN_STEP] as number;
  if (call === 0) return;
  marks.copyWithin(1 + STRIKES[cause], 1).fill(call, 1, 1 + STRIKES[cause]);
  marks[IN_STEP] = 0;
}

export function fatalCallsIn(marks: Float64Array): Set<number> {
  const strikes = [...marks.subarray(1)].filter((it) => it !== 0);
  const isFatal = (call: number) => strikes.filter((it) => it === call).length >= STRIKES.fatal;
  return new Set(strikes.filter(isFatal));
}
