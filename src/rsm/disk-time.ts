/**
 * Scales a client's default timeout to the disk latency. A command is acknowledged only once it is
 * durable, so slow disks need a longer timeout.
 */
import type { Micros } from '../../actors/ports.js';

/**
 * How many fsyncs of the slowest disk a request may take. In the worst case that is eight for the
 * election timeout and four for the votes, followed by the command itself, which may have to wait
 * for an fsync in progress on each replica.
 */
const SYNCS = 20;
const STRETCHED_MS_MAX = 60_000;

/** Returns `usualMs`, or more if fsync is slow. This also delays the error for a dead group. */
export function timeWithDisk(usualMs: number, syncMicros: Micros): number {
  const neededMs = Math.ceil((SYNCS * syncMicros) / 1000);
  return Math.max(usualMs, Math.min(neededMs, STRETCHED_MS_MAX));
}
