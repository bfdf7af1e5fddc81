/** Reads how long the current thread has been ready to run without getting a CPU. */
import { readFileSync } from 'node:fs';

/** The total since the thread started, in microseconds. Only Linux reports it; otherwise NaN. */
export function cpuWaitMicros(): number {
  try {
    return Number(readFileSync('/proc/thread-self/schedstat', 'latin1').split(' ')[1]) / 1000;
  } catch {
    return Number.NaN;
  }
}
