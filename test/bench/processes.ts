/** Finds the processes that a benchmark has started. Linux only. */
import { readdirSync, readFileSync } from 'node:fs';

/** Returns the command lines of all processes that mention the directory. */
export function processesIn(directory: string): string[] {
  return readdirSync('/proc').flatMap((pid) => {
    try {
      const line = /^\d+$/.test(pid) ? readFileSync(`/proc/${pid}/cmdline`, 'utf8') : '';
      return line.includes(directory) ? [line] : [];
    } catch {
      return [];
    }
  });
}

/** Like `processesIn`, but without the process of the benchmark itself. */
export function serversIn(directory: string): string[] {
  return processesIn(directory).filter((line) => !line.includes('supervised.js'));
}
