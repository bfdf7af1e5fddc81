/**
 * Measures the resident memory of `conclave serve` with default settings (three replicas of each
 * key), after writing the keys and after a restart. A single Redis server is measured for
 * comparison.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { fillKeys } from './peers/fill-keys.js';
import { isInstalled } from './peers/measure-port.js';
import { type StartSystem, type System, startRedis, startServe } from './peers/port-systems.js';
import { ask } from './peers/resp-ask.js';

const MB = 2 ** 20;
/**
 * The interval between memory samples. A follower restores its state in slices with pauses, at a
 * few megabytes per second, so a shorter interval could show no growth during a restore.
 */
const SETTLED_MS = 5_000;
const SETTLED_MB = 1;

async function measure(context: RunContext): Promise<Row[]> {
  const rows = await measureSystem(startServe, context);
  if (isInstalled('redis-server')) rows.push(...(await measureSystem(startRedis, context)));
  return rows;
}

async function measureSystem(start: StartSystem, context: RunContext): Promise<Row[]> {
  const directory = mkdtempSync(join(tmpdir(), 'conclave-bench-'));
  const [keys, sizeBytes] = [context.option('keys'), context.option('size')];
  const settings = { directory, replicas: 3, fsync: true, sizeBytes };
  const rows: Row[] = [];
  try {
    let system = await start(settings);
    const row = async (when: string): Promise<void> => {
      context.progress(`${system.name}: ${when}, until its memory is steady`);
      rows.push({ name: `${system.name}: ${when}`, unit: 'MB', value: await residentMb(system) });
    };
    try {
      await row('no keys');
      context.progress(`${system.name}: writing ${keys} keys`);
      await fillKeys({ port: system.port, keys, sizeBytes, signal: context.signal });
      await row('all keys');
      await system.close();
      system = await start(settings);
      await row('after a restart');
    } finally {
      await system.close();
    }
    return rows;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Waits until memory stops growing. Followers keep restoring after the leader starts serving. */
async function residentMb(system: System): Promise<number> {
  for (let before = await presentMb(system); ; ) {
    await sleep(SETTLED_MS);
    const now = await presentMb(system);
    if (now < before + SETTLED_MB) return now;
    before = now;
  }
}

async function presentMb({ port }: System): Promise<number> {
  const info = await ask(port, ['INFO', 'memory']);
  return Number(/used_memory_rss:(\d+)/.exec(info)?.[1]) / MB;
}

export const memory: Benchmark = {
  name: 'memory',
  description:
    'resident memory of a million keys in three replicas, compared with one Redis server',
  options: [
    {
      name: 'keys',
      unit: 'keys',
      value: 1_000_000,
      quick: 50_000,
      description: 'keys, each written once',
    },
    { name: 'size', unit: 'bytes', value: 256, description: 'value size' },
  ],
  runs: { full: 1, quick: 1 },
  warmUp: false,
  comparisons: () =>
    isInstalled('redis-server') ? [{ of: 'conclave: all keys', to: 'redis alone: all keys' }] : [],
  run: measure,
};
