import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { test } from 'tap';
import { cpuMsBetween, type UsageReading, usageOf } from '../../bench/process-tree.js';

const skip = process.platform !== 'linux' && "needs Linux's /proc";

/** Uses 100 ms of CPU time on its own thread, and then stays alive. */
const WORK = `const { readFileSync } = require('node:fs');
  while (parseInt(readFileSync('/proc/thread-self/schedstat', 'utf8')) < 100e6);
  require('node:worker_threads').parentPort.postMessage('worked');
  setInterval(() => {}, 1000);`;

test('bench: the CPU time of a process includes its ended threads', { skip }, async (t) => {
  const start = usageOf([process.pid]);
  const worker = new Worker(WORK, { eval: true, execArgv: [] });
  t.teardown(() => worker.terminate());
  await once(worker, 'message');
  const worked = usageOf([process.pid]);
  await worker.terminate();
  const end = usageOf([process.pid]);
  t.ok(end.cpuMs >= worked.cpuMs, 'a reading never decreases');
  t.ok(cpuMsBetween(worked, end) > 0, "the thread's earlier time is not subtracted");
  const totalMs = end.cpuMs - start.cpuMs;
  t.ok(totalMs >= 80 && cpuMsBetween(start, end) >= totalMs - 20, 'the thread counts');
});

test('bench: a CPU time below one tick is exact, even if the tick count rises', async (t) => {
  const reading = (cpuMs: number, threads: Record<string, number>): UsageReading => {
    return { processCount: 1, residentMB: 0, cpuMs, threadMs: new Map(Object.entries(threads)) };
  };
  const before = reading(500, { main: 409.75, ended: 100 });
  t.equal(cpuMsBetween(before, reading(510, { main: 410.25, started: 0.125 })), 0.625);
});
