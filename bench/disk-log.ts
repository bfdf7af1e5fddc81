/**
 * Measures the overhead of the disk log. It writes batches of 300-byte records and compares them
 * with bare `pwrite` and `fdatasync` calls for the same bytes in a preallocated file. The bare file
 * is overwritten in a loop, while the log also has to zero-fill new segments.
 */
import {
  closeSync,
  fdatasyncSync,
  fsyncSync,
  mkdtempSync,
  openSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextTick, setTimeout as sleep } from 'node:timers/promises';
import { openDiskLog } from '../src/runtime/storage/disk/disk-log.js';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { localDirectory } from './framework/leftovers.js';

const RECORD_BYTES = 300;
const BATCHES = [1, 64, 1000];
const BARE_FILE_BYTES = 16 * 1024 * 1024;
/** Like an actor's host, return to the event loop every few turns. */
const TURNS_PER_TICK = 8;

interface LogResult {
  readonly seconds: number;
  readonly bytesPerBatch: number;
  readonly syncMicrosMax: number;
}

async function measureLog(parent: string, size: number, turns: number): Promise<LogResult> {
  const log = openDiskLog({ directory: mkdtempSync(join(parent, 'log-')) });
  const record = new Uint8Array(RECORD_BYTES).fill(7);
  let token = 0;
  log.append(record, ++token);
  log.sync();
  await sleep(50);
  const before = log.stats();
  const started = performance.now();
  for (let turn = 0; turn < turns; turn++) {
    for (let n = 0; n < size; n++) log.append(record, ++token);
    log.sync();
    if (turn % TURNS_PER_TICK === 0) await nextTick();
  }
  const seconds = (performance.now() - started) / 1000;
  const { writtenBytes, syncMicrosMax } = log.stats();
  log.close();
  const bytesPerBatch = Math.round((writtenBytes - before.writtenBytes) / turns);
  return { seconds, bytesPerBatch, syncMicrosMax };
}

/** Returns the seconds taken by the same number of bare writes, each followed by a sync. */
function measureBare(parent: string, bytesPerBatch: number, turns: number): number {
  const fd = openSync(join(parent, 'bare'), 'w+');
  writeSync(fd, new Uint8Array(BARE_FILE_BYTES), 0, BARE_FILE_BYTES, 0);
  fsyncSync(fd);
  const bytes = new Uint8Array(bytesPerBatch).fill(7);
  const started = performance.now();
  let offset = 0;
  for (let turn = 0; turn < turns; turn++) {
    if (offset + bytesPerBatch > BARE_FILE_BYTES) offset = 0;
    writeSync(fd, bytes, 0, bytesPerBatch, offset);
    fdatasyncSync(fd);
    offset += bytesPerBatch;
  }
  const seconds = (performance.now() - started) / 1000;
  closeSync(fd);
  return seconds;
}

async function measure({ option, signal }: RunContext): Promise<readonly Row[]> {
  const parent = localDirectory();
  const rows: Row[] = [];
  try {
    for (const size of BATCHES) {
      signal.throwIfAborted();
      const turns = Math.ceil(option('turns') / (size >= 1000 ? 4 : 1));
      const log = await measureLog(parent, size, turns);
      const bareSeconds = measureBare(parent, log.bytesPerBatch, turns);
      const add = (column: string, unit: string, value: number): void => {
        const cell = { case: `batches of ${size}`, column };
        rows.push({ name: `${column}, ${cell.case}`, unit, value, cell });
      };
      add('log', 'records/s', (size * turns) / log.seconds);
      add('bare', 'records/s', (size * turns) / bareSeconds);
      add('longest sync', 'µs', log.syncMicrosMax);
    }
  } finally {
    rmSync(parent, { recursive: true, force: true });
  }
  return rows;
}

export const diskLog: Benchmark = {
  name: 'disk-log',
  description: 'disk log throughput, compared with bare pwrite and fdatasync of the same bytes',
  options: [
    {
      name: 'turns',
      unit: 'batches',
      description: 'batches written and synced; a quarter as many for batches of 1,000 records',
      value: 3000,
      quick: 800,
    },
  ],
  runs: { full: 5, quick: 2 },
  comparisons: BATCHES.map((size) => ({
    of: `log, batches of ${size}`,
    to: `bare, batches of ${size}`,
  })),
  configuration: () => ({ recordBytes: RECORD_BYTES, fsync: 'always' }),
  run: measure,
};
