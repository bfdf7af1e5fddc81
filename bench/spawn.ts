/**
 * Measures the cost of an idle actor: the time from `spawn` until it has booted, its thread's
 * memory, and the time to kill and restart it. It compares one thread per actor with a shared
 * thread.
 *
 *     conclave bench spawn --option actors=16
 */
import { ActorSystem } from '../src/runtime/system/actor-system.js';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';

const PEER = {
  module: new URL('./peers/router-peer.js', import.meta.url),
  exportName: 'peer',
} as const;
const MEGABYTE = 1e6;

/** The total time and memory for starting a set of actors. */
interface Cost {
  readonly millis: number;
  readonly residentBytes: number;
  readonly heapBytes: number;
}

async function costOf(
  system: ActorSystem,
  names: readonly string[],
  start: () => Promise<void>,
): Promise<Cost> {
  const before = process.memoryUsage.rss();
  const started = performance.now();
  await start();
  const millis = performance.now() - started;
  const residentBytes = process.memoryUsage.rss() - before;
  const perThread = await Promise.all(names.map((name) => system.stats(name)));
  const heapBytes = perThread.reduce((sum, { heapUsedBytes }) => sum + heapUsedBytes, 0);
  return { millis, residentBytes, heapBytes };
}

function costRows(what: string, actors: number, cost: Cost): Row[] {
  const { millis, residentBytes, heapBytes } = cost;
  return [
    {
      name: `start, ${what}`,
      cell: { case: what, column: 'start' },
      unit: 'ms an actor',
      value: millis / actors,
    },
    {
      name: `resident, ${what}`,
      cell: { case: what, column: 'resident' },
      unit: 'MB an actor',
      value: residentBytes / actors / MEGABYTE,
    },
    {
      name: `heap in use, ${what}`,
      cell: { case: what, column: 'heap' },
      unit: 'MB an actor',
      value: heapBytes / actors / MEGABYTE,
    },
  ];
}

async function measure(context: RunContext): Promise<Row[]> {
  const count = context.option('actors');
  const own = Array.from({ length: count }, (_, index) => `own-${index}`);
  const shared = Array.from({ length: count }, (_, index) => `shared-${index}`);
  const system = await ActorSystem.start({ network: { seed: context.seed } });
  try {
    const apart = await costOf(system, own, async () => {
      for (const name of own) await system.spawn({ name, ...PEER });
    });
    const specs = shared.map((name) => ({ name, ...PEER }));
    const together = await costOf(system, shared.slice(0, 1), () => system.spawnTogether(specs));
    const [victim = ''] = own;
    const begun = performance.now();
    await system.kill(victim);
    const dead = performance.now();
    await system.restart(victim);
    const restarted = performance.now();
    return [
      ...costRows('a thread each', count, apart),
      ...costRows(`${count} a thread`, count, together),
      { name: 'kill to dead', unit: 'ms', value: dead - begun },
      { name: 'kill to booted again', unit: 'ms', value: restarted - begun },
    ];
  } finally {
    await system.close();
  }
}

export const spawn: Benchmark = {
  name: 'spawn',
  description:
    "an actor's start, kill and restart time and its memory, on its own or a shared thread",
  options: [
    {
      name: 'actors',
      unit: 'actors',
      value: 8,
      quick: 4,
      description: 'actors per threading mode',
    },
  ],
  runs: { full: 7, quick: 3 },
  run: measure,
};
