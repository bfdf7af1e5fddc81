/** The thread that writes status lines for Hadoop Streaming. See external/hadoop-status.ts. */
// biome-ignore lint/style/noRestrictedImports: a pipe takes a short line whole or not at all.
import { writeSync } from 'node:fs';
import { workerData } from 'node:worker_threads';
import { performance, setInterval } from '../../../runtime/support/timers.js';
import { ProgressReader } from '../attempt/attempt-progress.js';
import type { StatusThreadData } from './hadoop-status.js';

const STANDARD_ERROR = 2;

const { progress, prefix, intervalMs, stalledMs } = workerData as StatusThreadData;
const reader = new ProgressReader(progress);
let lastTotal = -1;
let progressedAtMs = 0;

setInterval(() => {
  const { bytes, records, pairs } = reader.read();
  const status = `${bytes} bytes, ${records} records, ${reader.emittedPairs} pairs`;
  const total = bytes + records + pairs;
  if (total !== lastTotal) progressedAtMs = performance.now();
  lastTotal = total;
  if (performance.now() - progressedAtMs > stalledMs) return;
  try {
    // A worker's `process.stderr` goes through the main thread, which may be blocked.
    writeSync(STANDARD_ERROR, `${prefix}status:${status}\n`);
  } catch {
    // The pipe is full or closed. The next report tries again.
  }
}, intervalMs);
