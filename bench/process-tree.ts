/**
 * Runs a program and measures its elapsed time, and the CPU time and memory of its process tree.
 */
import { spawn } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';

const SAMPLE_MILLIS = 20;
/** The process tree is rebuilt once per this many samples, because that scans all processes. */
const SAMPLES_PER_SEARCH = 8;
/** Linux reports CPU time in hundredths of a second. */
const TICK_MS = 10;

export interface ProcessUsage {
  readonly seconds: number;
  /** The user and system time of the program and its descendants, up to the last sample. */
  readonly cpuSeconds: number;
  /** The highest sampled total of resident memory over the program and its descendants. */
  readonly peakMB: number;
}

/** Runs and measures a program. Rejects if it fails. */
export function measureProcess(
  command: string,
  args: readonly string[],
  signal: AbortSignal,
): Promise<ProcessUsage> {
  return new Promise((resolve, reject) => {
    const started = performance.now();
    const child = spawn(command, args, { stdio: ['ignore', 'ignore', 'inherit'], signal });
    let peakKB = 0;
    let ticks = 0;
    let samples = 0;
    let tree: readonly number[] = [];
    const timer = setInterval(() => {
      if (child.pid === undefined) return;
      // Scan rarely, so that the sampling takes little CPU time from the measured program.
      if (samples++ % SAMPLES_PER_SEARCH === 0) tree = findTree(child.pid);
      const sample = sampleOf(tree);
      peakKB = Math.max(peakKB, sample.residentKB);
      ticks = Math.max(ticks, sample.ticks);
    }, SAMPLE_MILLIS);
    child.once('error', (error) => {
      clearInterval(timer);
      reject(error);
    });
    child.once('exit', (code) => {
      clearInterval(timer);
      const seconds = (performance.now() - started) / 1000;
      const cpuSeconds = (ticks * TICK_MS) / 1000;
      if (code === 0) resolve({ seconds, cpuSeconds, peakMB: (peakKB * 1024) / 1e6 });
      else reject(new Error(`${command} ${args.join(' ')} exited with code ${code}`));
    });
  });
}

/** One reading of running processes. All values are 0 on other systems than Linux. */
export interface UsageReading {
  readonly processCount: number;
  readonly residentMB: number;
  /** The CPU time in steps of 10 ms. It includes the threads that have ended. */
  readonly cpuMs: number;
  /** The CPU time of each live thread by its path, with a resolution of nanoseconds. */
  readonly threadMs: ReadonlyMap<string, number>;
}

export function usageOf(pids: readonly number[]): UsageReading {
  const folders = pids.map((pid) => `/proc/${pid}/task`).filter((it) => existsSync(it));
  const threadMs = new Map<string, number>();
  for (const path of folders.flatMap((it) => readdirSync(it).map((id) => `${it}/${id}`))) {
    const [nanos] = read(`${path}/schedstat`).split(' ');
    // The thread may have ended since the folder was listed.
    if (nanos !== '') threadMs.set(path, Number(nanos) / 1e6);
  }
  const { residentKB, ticks } = sampleOf(pids);
  const residentMB = (residentKB * 1024) / 1e6;
  return { processCount: folders.length, residentMB, cpuMs: ticks * TICK_MS, threadMs };
}

/**
 * Returns the CPU time between two readings of the same processes. The live threads give the exact
 * time, unless a thread has ended. The coarse total then shows the time that they lack.
 */
export function cpuMsBetween(before: UsageReading, after: UsageReading): number {
  let liveMs = 0;
  for (const [path, ms] of after.threadMs) liveMs += ms - (before.threadMs.get(path) ?? 0);
  // The kernel rounds the user time and the system time of each process down to a tick.
  const roundingMs = 2 * TICK_MS * after.processCount;
  return Math.max(liveMs, after.cpuMs - before.cpuMs - roundingMs);
}

/** Returns the CPU time of a process in steps of 10 ms, including that of its exited threads. */
export function processCpuMs(pid: number): number {
  return sampleOf([pid]).ticks * TICK_MS;
}

/** Returns the ids of a process and all its descendants. */
function findTree(root: number): readonly number[] {
  const children = new Map<number, number[]>();
  for (const name of readdirSync('/proc')) {
    const parent = /^\d+$/.test(name) ? fieldsOf(name)[1] : undefined;
    if (parent !== undefined) children.set(parent, [...(children.get(parent) ?? []), Number(name)]);
  }
  const tree = [root];
  for (const pid of tree) tree.push(...(children.get(pid) ?? []));
  return tree;
}

/** Sums memory and CPU time. The time of exited children is included in their parent's. */
function sampleOf(tree: readonly number[]): { residentKB: number; ticks: number } {
  let residentKB = 0;
  let ticks = 0;
  for (const pid of tree) {
    residentKB += Number(/^VmRSS:\s+(\d+)/m.exec(read(`/proc/${pid}/status`))?.[1] ?? 0);
    // utime, stime, cutime, cstime: proc(5).
    for (const time of fieldsOf(String(pid)).slice(11, 15)) ticks += time;
  }
  return { residentKB, ticks };
}

/** Returns the fields of `/proc/<pid>/stat` after the name, or [] if the process is gone. */
function fieldsOf(pid: string): number[] {
  const stat = read(`/proc/${pid}/stat`);
  return stat === ''
    ? []
    : stat
        .replace(/^.*\)\s*/s, '')
        .split(' ')
        .map(Number);
}

function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
