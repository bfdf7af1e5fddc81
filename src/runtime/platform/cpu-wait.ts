/** Reads the current thread's totals since it started. */
import { readFileSync } from 'node:fs';

/** How long the thread has run on a CPU. */
export function threadCpuMicros(): number {
  const { user, system } = process.threadCpuUsage();
  return user + system;
}

/** How long the thread has been ready to run without getting a CPU. NaN, except on Linux. */
export function cpuWaitMicros(): number {
  try {
    return Number(readFileSync('/proc/thread-self/schedstat', 'latin1').split(' ')[1]) / 1000;
  } catch {
    return Number.NaN;
  }
}
