/** Measures the resource usage of all Node.js processes that inherit an environment. */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const AT_EXIT = fileURLToPath(new URL('./usage-at-exit.cjs', import.meta.url));

/** Returns the environment variables that make each process append its usage to `file`. */
export function notingUsage(file: string): NodeJS.ProcessEnv {
  return { USAGE_FILE: file, NODE_OPTIONS: `--require ${JSON.stringify(AT_EXIT)}` };
}

/** Returns the total CPU time of all processes and the peak memory of the largest. */
export function usageIn(file: string): { cpuSeconds: number; peakMB: number } {
  const usage = { cpuSeconds: 0, peakMB: 0 };
  for (const line of readFileSync(file, 'utf8').trim().split('\n')) {
    const [seconds = 0, megabytes = 0] = line.split(' ').map(Number);
    usage.cpuSeconds += seconds;
    usage.peakMB = Math.max(usage.peakMB, megabytes);
  }
  return usage;
}
