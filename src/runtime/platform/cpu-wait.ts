/** Reads the current thread's totals since it started. Only Linux reports them; otherwise NaN. */
import { readFileSync } from 'node:fs';

/** How long the thread has run on a CPU. */
export const threadCpuMicros = (): number => schedulerMicros(0);

/** How long the thread has been ready to run without getting a CPU. */
export const cpuWaitMicros = (): number => schedulerMicros(1);

function schedulerMicros(field: number): number {
  try {
    return Number(readFileSync('/proc/thread-self/schedstat', 'latin1').split(' ')[field]) / 1000;
  } catch {
    return Number.NaN;
  }
}
