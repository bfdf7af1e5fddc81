/**
 * Measures the resident memory of `conclave serve` with default settings (three replicas of each
 * key), after writing the keys and after a restart. A single Redis server is measured for
 * comparison.
 */
import type { ChildProcess } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { VALUE_SIZE_OPTION } from './framework/options.js';
import { fillKeys } from './peers/fill-keys.js';
import { ask } from './peers/resp-ask.js';
import { startRedis, startServe } from './systems/deployments.js';
import { isInstalled } from './systems/installed.js';
import { Sandbox, stop } from './systems/sandbox.js';

const MB = 1e6;
/**
 * The interval between memory samples. A follower restores its state in slices with pauses, at a
 * few megabytes per second, so a shorter interval could show no growth during a restore.
 */
const SETTLED_MS = 5_000;
/** Memory is steady if it grows by less than this share between two samples. */
const SETTLED_GROWTH = 0.01;

async function measure(context: RunContext): Promise<Row[]> {
  // Most of the time is idle waiting, and CPU contention does not change the results.
  const rows = await Promise.all([
    measureSystem('conclave', startServe, context),
    isInstalled('redis-server') ? measureSystem('redis alone', startRedis, context) : [],
  ]);
  return rows.flat();
}

function measureSystem(
  name: string,
  start: typeof startServe,
  context: RunContext,
): Promise<Row[]> {
  const { option, progress, signal } = context;
  const [keys, sizeBytes] = [option('keys'), option('size')];
  return Sandbox.run(signal, async (sandbox) => {
    const system = await start(sandbox, { replicas: 3 });
    const port = system.ports[0] as number;
    const row = async (when: string): Promise<Row> => {
      progress(`${name}: ${when}, until its memory is steady`);
      const value = await residentMb(port, signal);
      return { name: `${name}: ${when}`, unit: 'MB', value, cell: { case: when, column: name } };
    };
    const empty = await row('no keys');
    progress(`${name}: writing ${keys} keys`);
    await fillKeys({ port, keys, sizeBytes, signal });
    const full = await row('all keys');
    await stop(system.processes[0] as ChildProcess, 'SIGTERM');
    system.restart(0);
    await system.ready();
    return [empty, full, await row('after a restart')];
  });
}

/** Waits until memory stops growing. Followers keep restoring after the leader starts serving. */
async function residentMb(port: number, signal: AbortSignal): Promise<number> {
  for (let before = await presentMb(port); ;) {
    await sleep(SETTLED_MS, undefined, { signal });
    const now = await presentMb(port);
    if (now < before * (1 + SETTLED_GROWTH)) return now;
    before = now;
  }
}

async function presentMb(port: number): Promise<number> {
  const info = await ask(port, ['INFO', 'memory']);
  const [, bytes] = /used_memory_rss:(\d+)/.exec(info) ?? [];
  if (bytes === undefined) throw new Error(`INFO did not report used_memory_rss: ${info}`);
  return Number(bytes) / MB;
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
    VALUE_SIZE_OPTION,
  ],
  runs: { full: 1, quick: 1 },
  warmUp: false,
  rivalries: [{ ours: 'conclave', rivals: ['redis alone'], better: { MB: 'lower' } }],
  comparisons: () =>
    isInstalled('redis-server') ? [{ of: 'conclave: all keys', to: 'redis alone: all keys' }] : [],
  run: measure,
};
