/**
 * Scales a client's default timeout to the disk latency. A command is acknowledged only once it is
 * durable, so slow disks need a longer timeout.
 */
import type { Micros } from '../../../actors/ports.js';

/**
 * The time that a request may take, in fsyncs of the slowest disk. In the worst case the election
 * timeout takes eight and the votes take four. The rest is for the command itself, which may have
 * to wait for an fsync in progress on each replica.
 */
const SYNCS = 20;
const STRETCHED_MS_MAX = 60_000;

/**
 * Returns `usualMs`, or more if fsync is slow. With a slow disk, it therefore also takes longer to
 * report that a group is unavailable.
 */
export function timeWithDisk(usualMs: number, syncMicros: Micros): number {
  const neededMs = Math.ceil((SYNCS * syncMicros) / 1000);
  return Math.max(usualMs, Math.min(neededMs, STRETCHED_MS_MAX));
}
